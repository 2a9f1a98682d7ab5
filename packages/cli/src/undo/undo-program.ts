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
    'Revert the keys below a prefix to an earlier state, while the cluster runs.',
  )
    .requiredOption('--prefix <prefix>', "beginning of the keys; '' for all keys")
    .option('--only-missing', 'only bring back deleted keys; leave every key that exists now as it is')
    .option('--dry-run', 'list every difference, and change nothing')
    .option('-y, --yes', 'do not ask')
    .addOption(envFileOption("read the backup's settings from this file (default: .env, if it exists)"))
    .action(async (options: UndoOptions, self: Command) => {
      if (options.at === undefined && options.revision === undefined) self.error('error: give --at or --revision');
      const { undo } = await import('./undo.js');
      await undo(io, options);
    });

  addPointInTimeOptions(command, 'go back to the state');
  addExamples(
    command,
    'quorate undo --prefix config/ --at 14:03',
    'quorate undo --prefix users/ --at "10m ago" --only-missing --dry-run',
    'quorate undo --prefix config/ --revision 1207 --yes',
  );
  command.addHelpText(
    'after',
    `
The old state comes from the cluster's history, or else from the continuous backup that QUORATE_BACKUP_URL names.
Keys with a lease are skipped. A key that somebody changes meanwhile keeps that change; the exit code is then 1.`,
  );
}
