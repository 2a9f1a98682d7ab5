/** Notices that a member starts without the backup settings that it had before, as after a deploy that lost a file. */
import { BACKUP_PROGRESS_FILE } from '@quorate/backup/options';
import type { Disk, Tracer } from '@quorate/io';

/** Call this for a member without backup settings. Warns and returns true if the member has had a backup. */
export function reportEndedBackup(
  { disk, path }: { readonly disk: Disk; readonly path: string },
  trace: Tracer,
): boolean {
  if (!disk.list('').includes(BACKUP_PROGRESS_FILE)) return false;

  const problem = 'this member had a continuous backup, but has started without backup settings, so it uploads nothing';
  const advice =
    `if this is intended, or the member is a copy for staging or tests, delete ${path}/${BACKUP_PROGRESS_FILE}. ` +
    'Otherwise, start it with those settings again';
  trace.event('backup-warning', { warning: `${problem}: ${advice}` });
  return true;
}
