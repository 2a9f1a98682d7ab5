/** Defines `quorate backup`, the commands for a continuous backup. Their implementations are loaded on demand. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { envFileOption } from '../common/env-file-option.js';
import type { CliIo } from '../common/io.js';
import { atOption, TIME_HELP } from '../common/time-option.js';
import { addExamples } from '../connection/client-command.js';
import type { ListFlags, PruneFlags, VerifyFlags } from './bucket-commands.js';
import type { BucketRestoreFlags } from './bucket-restore.js';

const TIMELINE_HELP = 'timeline to use if the backup contains several (default: the timeline with no children)';

export function addBucketCommands(program: Command, io: CliIo): void {
  const backup = program
    .command('backup')
    .description('List, restore, verify and prune continuous backups in a bucket. Does not require a running member.');
  addExamples(
    bucketCommand(backup, 'list', 'Show the times and revisions that can be restored.')
      .option('--fulls', 'also show each full backup')
      .action(async (flags: ListFlags) => (await import('./bucket-commands.js')).list(io, flags)),
    'quorate backup list --env-file node1.env',
  );

  addRestore(backup, io);

  addExamples(
    bucketCommand(backup, 'verify', 'Verify a backup by restoring it in memory and comparing state hashes.')
      .option(
        '--all',
        'replay from the oldest full backup, including earlier timelines (default: from the second-newest full backup)',
      )
      .option('--timeline <id>', TIMELINE_HELP)
      .action(async (flags: VerifyFlags) => (await import('./bucket-commands.js')).verifyBackup(io, flags)),
    'quorate backup verify --env-file node1.env',
  );

  addExamples(
    bucketCommand(
      backup,
      'prune',
      'Delete timelines that were superseded by a restore more than QUORATE_BACKUP_KEEP ago.',
    )
      .option('--timeline <id>', 'delete only this timeline, regardless of its age (requires --yes)')
      .option('--yes', 'confirm deletion of the timeline selected by --timeline')
      .option('--dry-run', 'only show what would be deleted')
      .action(async (flags: PruneFlags) => (await import('./bucket-commands.js')).prune(io, flags)),
    'quorate backup prune --env-file node1.env --dry-run',
  );
}

function addRestore(backup: Command, io: CliIo): void {
  const command = bucketCommand(
    backup,
    'restore',
    'Restore a backup into a data directory for the first member of a new cluster.',
  )
    .addOption(atOption('restore the last uploaded state at or before this time').conflicts(['revision', 'latest']))
    .addOption(new Option('--revision <n>', 'restore this revision').argParser(parseRevision).conflicts('latest'))
    .option('--latest', 'restore the latest state in the bucket')
    .option('--dry-run', 'rebuild the state and print a summary without writing anything')
    .option(
      '--data-dir <directory>',
      'data directory to create; must be empty if it exists (default: QUORATE_DATA_DIR)',
    )
    .option('--name <name>', 'name of the restored member (default: QUORATE_NAME if set, otherwise "default")')
    .option('--peer-address <host:port>', 'peer address of the restored member (default: from its settings)')
    .option('--timeline <id>', TIMELINE_HELP)
    .option('--writer <id...>', 'ID of the backup writer to follow if the timeline has forked')
    .option('--full <name>', 'full backup to start from; use this if a newer one is damaged')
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
    .option('--url <url>', 'backup location: s3://bucket/prefix or file:///directory (default: QUORATE_BACKUP_URL)')
    .option(
      '--key-file <path>',
      'file containing the backup encryption keys, or "none" (default: QUORATE_BACKUP_KEY_FILE)',
    )
    .option('--json', 'print the output as JSON');
}

function parseRevision(text: string): number {
  if (!/^[1-9]\d*$/.test(text) || !Number.isSafeInteger(Number(text))) {
    throw new InvalidArgumentError('Expected a positive integer.');
  }
  return Number(text);
}
