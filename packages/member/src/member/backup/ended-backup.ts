/** Keeps a start that has lost its backup settings, as after a deploy without one file, from ending the backup. */
import { existsSync } from 'node:fs';
import { BACKUP_PROGRESS_FILE } from '@quorate/backup/options';
import type { OpenOptions } from '../arguments/options.js';
import { unusableDirectoryError } from '../interface/data-directory.js';

export function hasHadBackup(dir: string): boolean {
  return existsSync(`${dir}/${BACKUP_PROGRESS_FILE}`);
}

/** `none` leaves the directory's record in place, so a script that passes it once does not lift the rule. */
export function requireBackupSettings({ dir, backup }: Pick<OpenOptions, 'dir' | 'backup'>): void {
  if (backup !== undefined || !hasHadBackup(dir)) return;
  throw unusableDirectoryError(
    new Error(`${dir} has had a continuous backup, but this start has no backup settings`),
    ". Give them again. To run without a backup, as a copy for staging must, set QUORATE_BACKUP_URL=none (in open(), backup: 'none')",
  );
}
