/** The settings of a continuous backup into a temporary directory. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { removeFolderOnExit } from '@quorate/testkit/processes/process-member';

export function backupSettings(): { readonly url: string; readonly env: Readonly<Record<string, string>> } {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-page-backup-'));
  removeFolderOnExit(folder);
  const url = pathToFileURL(folder).href;
  return { url, env: { QUORATE_BACKUP_URL: url, QUORATE_BACKUP_KEY_FILE: 'none' } };
}
