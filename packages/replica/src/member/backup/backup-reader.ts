/**
 * Lets a starting member restore from the continuous backup. The code that reads a bucket is loaded only when an empty
 * member needs it.
 */

import type { Tracer } from '@quorate/io';
import type { MemberSettings } from '../arguments/options.js';
import type { StartOptions } from '../start/start.js';
import type { LatestBackupReader } from './latest-backup.js';

/** Returns undefined unless the member restores. `foundNothing` is called if the member goes on without a backup. */
export function backupReader(
  settings: Partial<Pick<MemberSettings, 'backup' | 'restore' | 'signal' | 'trace'>>,
  trace: Tracer,
  foundNothing?: () => void,
): StartOptions['readBackup'] {
  const { backup, restore = 'never', signal } = settings;
  if (restore === 'never' || backup === undefined) return undefined;

  // Without a trace listener, open() would otherwise wait silently.
  const warn = (reason: string): void => {
    if (settings.trace === undefined) {
      process.emitWarning(`open() is waiting to restore: ${reason}`, { code: 'QUORATE_BACKUP' });
    }
  };

  let latest: LatestBackupReader | undefined;
  return async (shouldRebuild) => {
    const isRequired = restore === 'required';
    latest ??= new (await import('./latest-backup.js')).LatestBackupReader({
      backup,
      isRequired,
      trace,
      warn,
      signal,
    });

    const result = await latest.read(shouldRebuild);
    if (result.kind === 'empty') foundNothing?.();
    return result;
  };
}
