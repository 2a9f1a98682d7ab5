/** Defines `quorate backup`, the commands for a continuous backup. Their implementations are loaded on demand. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { envFileOption } from '../common/env-file-option.js';
import type { CliIo } from '../common/io.js';
import { atOption, TIME_HELP } from '../common/time-option.js';
import { addExamples } from '../connection/client-command.js';
import type { ListFlags, PruneFlags, VerifyFlags } from './bucket-commands.js';
import type { BucketRestoreFlags } from './bucket-restore.js';

const TIMELINE_HELP = 'the timeline, if the prefix holds several (default: the one without children)';

export function addBucketCommands(program: Command, io: CliIo): void {
  const backup = program
    .command('backup')
    .description('List, restore, verify and prune the continuous backup in a bucket. No member needs to run.');
  addExamples(
    bucketCommand(backup, 'list', 'Show the times and revisions that can be restored.')
      .option('--fulls', 'also show each full backup')
      .action(async (flags: ListFlags) => (await import('./bucket-commands.js')).list(io, flags)),
    'quorate backup list --env-file node1.env',
  );

  addRestore(backup, io);

  addExamples(
    bucketCommand(backup, 'verify', "Test a restore in memory, and compare the state's hashes.")
      .option(
        '--all',
        'replay from the oldest full backup, also in earlier timelines (default: from the second newest)',
      )
      .option('--timeline <id>', TIMELINE_HELP)
      .action(async (flags: VerifyFlags) => (await import('./bucket-commands.js')).verifyBackup(io, flags)),
    'quorate backup verify --env-file node1.env',
  );

  addExamples(
    bucketCommand(backup, 'prune', 'Delete the timelines that a restore replaced more than QUORATE_BACKUP_KEEP ago.')
      .option('--timeline <id>', 'delete this timeline instead, whatever its age; needs --yes')
      .option('--yes', 'confirm --timeline')
      .option('--dry-run', 'only show what would be deleted')
      .action(async (flags: PruneFlags) => (await import('./bucket-commands.js')).prune(io, flags)),
    'quorate backup prune --env-file node1.env --dry-run',
  );
}

function addRestore(backup: Command, io: CliIo): void {
  const command = bucketCommand(backup, 'restore', 'Create the data directory of the first member of a new cluster.')
    .addOption(atOption('restore the last uploaded state at or before this time').conflicts(['revision', 'latest']))
    .addOption(new Option('--revision <n>', 'restore this revision').argParser(parseRevision).conflicts('latest'))
    .option('--latest', 'restore everything that the bucket has')
    .option('--dry-run', 'rebuild the state and report it, but write nothing')
    .option('--data-dir <directory>', 'directory to create; an existing one must be empty (default: QUORATE_DATA_DIR)')
    .option('--name <name>', 'name under which the member will start (default: QUORATE_NAME, or default)')
    .option('--peer-address <host:port>', "the member's address for other members (default: from its settings)")
    .option('--timeline <id>', TIMELINE_HELP)
    .option('--writer <id...>', 'the writer to follow where the timeline has a fork')
    .option('--full <name>', 'start from this full backup, if a newer one is damaged')
    .addHelpText('after', TIME_HELP)
    .action(async (flags: BucketRestoreFlags) => (await import('./bucket-restore.js')).restoreBackup(io, flags));
  addExamples(
    command,
    'quorate backup restore --env-file node1.env --latest',
    'quorate backup restore --env-file node1.env --at "yesterday 14:03" --dry-run',
    'quorate backup restore --url file:///mnt/backups/app --revision 5120 --data-dir ./data',
  );
}

function bucketCommand(backup: Command, name: string, description: string): Command {
  return backup
    .command(name)
    .description(description)
    .addOption(envFileOption("read a member's settings from this file (default: .env, if it exists)"))
    .option('--url <url>', 's3://bucket/prefix or file:///directory (default: QUORATE_BACKUP_URL)')
    .option('--key-file <path>', "file with the backup's keys, or none (default: QUORATE_BACKUP_KEY_FILE)")
    .option('--json', 'print JSON');
}

function parseRevision(text: string): number {
  if (!/^[1-9]\d*$/.test(text) || !Number.isSafeInteger(Number(text))) {
    throw new InvalidArgumentError('A whole number, at least 1.');
  }
  return Number(text);
}
