/** Defines `quorate backup`, the commands for a continuous backup. Their implementations are loaded on demand. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { envFileOption } from '../common/env-file-option.js';
import type { CliIo } from '../common/io.js';
import { atOption, TIME_HELP } from '../common/time-option.js';
import { addExamples } from '../connection/client-command.js';
import type { ListFlags, PruneFlags, VerifyFlags } from './bucket-commands.js';
import type { BucketRestoreFlags } from './bucket-restore.js';

const TIMELINE_HELP = 'ID of the backup timeline to use (default: the current timeline)';

export function addBucketCommands(program: Command, io: CliIo): void {
  const backup = program
    .command('backup')
    .description('List, restore, verify and prune continuous backups in a bucket. Does not require a running member.');
  addExamples(
    bucketCommand(backup, 'list', 'Show the times and revisions that a backup can be restored to.')
      .option('--fulls', 'also show each full backup')
      .action(async (flags: ListFlags) => (await import('./bucket-commands.js')).list(io, flags)),
    'quorate backup list --env-file node1.env',
  );

  addRestore(backup, io);

  addExamples(
    bucketCommand(backup, 'verify', 'Verify a backup by restoring it in memory and comparing state hashes.')
      .option(
        '--all',
        'verify the entire backup history, including earlier timelines. By default, verification starts at the second-newest full backup',
      )
      .option('--timeline <id>', TIMELINE_HELP)
      .action(async (flags: VerifyFlags) => (await import('./bucket-commands.js')).verifyBackup(io, flags)),
    'quorate backup verify --env-file node1.env',
  );

  addExamples(
    bucketCommand(
      backup,
      'prune',
      'Delete superseded backup timelines once the retention period (QUORATE_BACKUP_KEEP) has passed.',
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
    .addOption(
      atOption('restore the most recent state that was backed up as of this time').conflicts(['revision', 'latest']),
    )
    .addOption(
      new Option('--revision <n>', 'restore the state at this revision').argParser(parseRevision).conflicts('latest'),
    )
    .option('--latest', 'restore the latest state in the bucket')
    .option('--dry-run', 'rebuild the state and print a summary without writing anything')
    .option(
      '--data-dir <directory>',
      'data directory to create; must be empty if it exists (default: QUORATE_DATA_DIR)',
    )
    .option('--name <name>', 'name of the restored member (default: QUORATE_NAME if set, otherwise "default")')
    .option(
      '--peer-address <host:port>',
      "peer address of the restored member (default: the address in the member's settings)",
    )
    .option('--timeline <id>', TIMELINE_HELP)
    .option(
      '--writer <id...>',
      'if the backup contains conflicting histories, restore the history uploaded by the writer with this ID',
    )
    .option('--full <name>', 'name of the full backup to restore from (useful if a newer full backup is damaged)')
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
      'file containing the backup encryption keys, or "none" if the backup is unencrypted (default: QUORATE_BACKUP_KEY_FILE)',
    )
    .option('--json', 'print the output as JSON');
}

function parseRevision(text: string): number {
  if (!/^[1-9]\d*$/.test(text) || !Number.isSafeInteger(Number(text))) {
    throw new InvalidArgumentError('Expected a positive integer.');
  }
  return Number(text);
}
