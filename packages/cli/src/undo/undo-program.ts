/** Defines the options and help text of `quorate undo`. */

import type { Command } from 'commander';
import { envFileOption } from '../common/env-file-option.js';
import type { CliIo } from '../common/io.js';
import { addExamples, clientCommand } from '../connection/client-command.js';
import { addPointInTimeOptions } from '../keys/past-options.js';
import type { UndoOptions } from './undo.js';

export function addUndo(program: Command, io: CliIo): void {
  const command = clientCommand(
    program,
    'undo',
    'Revert the keys under a prefix to an earlier state while the cluster is running.',
  )
    .requiredOption('--prefix <prefix>', "prefix of the keys to revert; use '' for all keys")
    .option('--from <path>', "read the earlier state from a backup file, a data directory or etcd's snapshot")
    .option('--only-missing', 'restore only deleted keys, leaving existing keys unchanged')
    .option('--dry-run', 'list all differences without changing anything')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(envFileOption("read the backup's settings from this file (default: .env, if it exists)"))
    .action(async (options: UndoOptions, self: Command) => {
      if (options.at === undefined && options.revision === undefined && options.from === undefined) {
        self.error('error: either --at or --revision is required, unless --from names a file');
      }
      const { undo } = await import('./undo.js');
      await undo(io, options);
    });

  addPointInTimeOptions(command, 'revert to the state at');
  addExamples(
    command,
    'quorate undo --prefix config/ --at 14:03',
    'quorate undo --prefix users/ --at "10m ago" --only-missing --dry-run',
    'quorate undo --prefix config/ --revision 1207 --only-missing --yes',
    'quorate undo --prefix config/ --from backup.db --only-missing',
  );
  command.addHelpText(
    'after',
    `
The old state is read from the cluster's history, falling back to the continuous backup at QUORATE_BACKUP_URL.
With --from, it is the latest state in that file, unless --at or --revision selects an earlier one.
The endpoint may then also be a shared directory.
Keys with a lease are skipped. If a key is changed concurrently, it is not reverted and the exit code is 1.`,
  );
}
