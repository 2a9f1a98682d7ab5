/** Defines the backup and migration commands. Their implementations are loaded on demand. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { addBucketCommands } from './backup/bucket-program.js';
import type { CliIo } from './common/io.js';
import { type ClientFlags, type ConnectionSettings, contextOf, timeoutOption } from './connection/client-command.js';
import { addUserOption, credentialsOf } from './connection/credentials.js';
import { endpointOption } from './connection/endpoint-option.js';
import { endpointsFrom } from './connection/endpoints.js';
import { addTlsOptions, commandTls, type TlsFlags } from './connection/tls-options.js';

const SOURCE_HELP = 'a Quorate backup, an etcd snapshot, or the data directory of a stopped etcd member';
const SAVE_TIMEOUT_MS = 3_600_000;
/** Time limit for each gRPC call of a migration. */
const MIGRATE_TIMEOUT_MS = 10_000;

interface JsonOption {
  readonly json?: boolean;
}

interface SaveFlags extends ClientFlags {
  readonly overwrite?: boolean;
  readonly stale?: boolean;
}

interface StatusFlags extends JsonOption {
  readonly skipHashCheck?: boolean;
  readonly writeOut?: string;
}

interface RestoreFlags extends StatusFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
  readonly name: string;
  readonly initialCluster?: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls?: string;
  readonly bumpRevision?: number;
  readonly markCompacted?: boolean;
}

export function addBackups(program: Command, io: CliIo): void {
  const snapshot = program.command('snapshot').description('Save, verify, restore and convert backup files.');
  addSave(snapshot, io);
  addStatus(snapshot, io);
  addRestore(snapshot, io);
  addConvert(snapshot, io);
  addBucketCommands(program, io);
  addMigrate(program, io);
}

interface MigrateFlags extends JsonOption, TlsFlags {
  readonly fromUser?: string;
  readonly toUser?: string;
  readonly users?: string;
  readonly from: string;
  readonly to: string;
  readonly untilSynced?: boolean;
  readonly allowLowerRevisions?: boolean;
  readonly replaceTarget?: true | number;
  readonly rate: number;
}

function addMigrate(program: Command, io: CliIo): void {
  addTlsOptions(program.command('migrate'))
    .description(
      'Copy keys and leases from a running etcd cluster and keep them in sync until you press Ctrl-C (SIGINT) to cut over.',
    )
    .requiredOption('--from <list>', 'endpoints of the source etcd cluster (host:port,...)')
    .requiredOption('--to <list>', 'endpoints of the target Quorate cluster (host:port,...)')
    .option('--from-user <name:password>', 'root credentials for the etcd cluster')
    .option('--to-user <name:password>', 'root credentials for the Quorate cluster')
    .option('--users <file>', "also copy users and roles, and write the users' new passwords to this file")
    .option('--until-synced', 'cut over as soon as everything is copied, without waiting for Ctrl-C')
    .addOption(
      new Option(
        '--replace-target [keys]',
        'replace the existing data in the target cluster. The optional value limits how many keys may be deleted (default: the number of keys in the source)',
      ).argParser(parseCount),
    )
    .option(
      '--allow-lower-revisions',
      "migrate even if the target's revision cannot be raised above the source's; all clients must then be restarted",
    )
    .addOption(
      new Option('--rate <n>', 'maximum number of keys to copy per second, or 0 for no limit')
        .argParser(parseCount)
        .default(0),
    )
    .option('--json', 'print the output as JSON')
    .addHelpText(
      'after',
      '\nTo resume an interrupted migration, run the same command again. The two clusters are compared at the end.\n' +
        '\nExample:\n  quorate migrate --from 10.0.0.1:2379,10.0.0.2:2379 --to 10.0.1.1:8888,10.0.1.2:8888',
    )
    .action(
      async ({ from, to, untilSynced, replaceTarget, rate: keysPerSecond, json, users, ...flags }: MigrateFlags) => {
        const { migrate } = await import('./migrate/command.js');
        const connection = (list: string, user = ''): ConnectionSettings => ({
          addresses: endpointsFrom([list], undefined),
          tls: commandTls(flags, io, [list]),
          credentials: credentialsOf({ user }, io),
          timeoutMs: MIGRATE_TIMEOUT_MS,
        });

        await migrate(io, {
          from: connection(from, flags.fromUser),
          to: connection(to, flags.toUser),
          usersFile: users,
          untilSynced: untilSynced === true,
          replaceTarget: replaceTarget ?? false,
          allowLowerRevisions: flags.allowLowerRevisions === true,
          keysPerSecond,
          json: json === true,
        });
      },
    );
}

function addSave(snapshot: Command, io: CliIo): void {
  addUserOption(addTlsOptions(snapshot.command('save')))
    .description('Save the current state of a cluster to a file.')
    .argument('<file>', 'output file, pipe or device, or "-" for standard output')
    .addOption(endpointOption('If several members are given, the first up-to-date member is used'))
    .addOption(timeoutOption('timeout for saving the backup', SAVE_TIMEOUT_MS, '1h'))
    .option('--overwrite', 'replace an existing file')
    .option(
      '--stale',
      "save the member's local data even without a leader; use after losing quorum (see docs/operating/emergencies/lost-majority.md)",
    )
    .option('--json', 'print the output as JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  quorate snapshot save backup.db -e localhost:8888\n  (set -C -o pipefail; quorate snapshot save - | gzip > backup.db.gz)',
    )
    .action(async (file: string, flags: SaveFlags) => {
      const { snapshotSave } = await import('./backup/snapshot.js');
      const choices = { overwrite: flags.overwrite === true, stale: flags.stale === true };
      await snapshotSave(io, file, { ...contextOf(io, flags), ...choices });
    });
}

function addStatus(snapshot: Command, io: CliIo): void {
  addSkipHashCheckOption(snapshot.command('status').description('Verify a backup file and summarize its contents.'))
    .argument('<file>', SOURCE_HELP)
    .option('--json', 'print the output as JSON')
    .addOption(writeOutOption())
    .addHelpText('after', '\nExample:\n  quorate snapshot status backup.db')
    .action(async (file: string, { skipHashCheck, json, writeOut }: StatusFlags) => {
      const { snapshotStatus } = await import('./backup/snapshot.js');
      await snapshotStatus(io, file, {
        skipHashCheck: skipHashCheck === true,
        json: json === true || writeOut === 'json',
      });
    });
}

function addRestore(snapshot: Command, io: CliIo): void {
  addSkipHashCheckOption(
    snapshot.command('restore').description('Restore a backup into a data directory for one member of a new cluster.'),
  )
    .argument('<file>', SOURCE_HELP)
    .option('--data-dir <directory>', 'data directory to create; must be empty if it exists (default: NAME.etcd)')
    .option(
      '--wal-dir <directory>',
      'accepted for etcdutl compatibility, but ignored with a warning (the log is stored in the data directory)',
    )
    .option(
      '--initial-memory-map-size <bytes>',
      'accepted for etcdutl compatibility, but ignored (Quorate does not use memory-mapped files)',
    )
    .addOption(writeOutOption())
    .option('--name <name>', 'name of the restored member; use the same name when starting the member', 'default')
    .option(
      '--initial-cluster <list>',
      'members of the new cluster (name=http://host:port,...); ' +
        'restore every member with the same list and backup file (default: this member only)',
    )
    .option(
      '--initial-cluster-token <token>',
      'token that gives the new cluster a different ID from other clusters restored from the same file',
      'etcd-cluster',
    )
    .option('--initial-advertise-peer-urls <list>', "this member's peer URLs (default: those in --initial-cluster)")
    .option(
      '--bump-revision <n>',
      'increase the restored revision by this amount, which requires --mark-compacted; 0 keeps the history, but gives ' +
        'out revisions again (default: at least a billion, and up to the number of microseconds since 2025; ' +
        '0 for a file that etcd wrote; several members must otherwise be given one amount)',
      parseCount,
    )
    .option(
      '--mark-compacted',
      'mark the history as compacted after applying --bump-revision, so that clients must restart their watches',
    )
    .option('--json', 'print the output as JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  quorate snapshot restore backup.db --data-dir ./node1\n' +
        '  quorate snapshot restore backup.db --data-dir ./a.etcd --name a \\\n' +
        '    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380 \\\n' +
        '    --bump-revision 1000000000 --mark-compacted',
    )
    .action(async (file: string, flags: RestoreFlags) => {
      const { snapshotRestore } = await import('./backup/snapshot.js');
      const { initialCluster, initialAdvertisePeerUrls, skipHashCheck, markCompacted, json, ...given } = flags;
      if (given.walDir) io.err('quorate: warning: --wal-dir is ignored: the log is in the data directory\n');

      await snapshotRestore(io, file, {
        ...given,
        dataDir: given.dataDir ?? `${given.name}.etcd`,
        initialCluster,
        initialAdvertisePeerUrls,
        skipHashCheck: skipHashCheck === true,
        markCompacted: markCompacted === true,
        json: json === true || given.writeOut === 'json',
      });
    });
}

function addConvert(snapshot: Command, io: CliIo): void {
  addSkipHashCheckOption(snapshot.command('convert'))
    .description('Convert a backup to an etcd snapshot, and report anything that etcd cannot preserve.')
    .argument('<file>', SOURCE_HELP)
    .argument('<output>', 'path of the etcd snapshot to write')
    .option('--overwrite', 'replace an existing file')
    .option('--json', 'print the output as JSON')
    .addHelpText(
      'after',
      '\nThe command loads the whole state into memory.\n\nExample:\n  quorate snapshot convert backup.db for-etcd.db',
    )
    .action(async (file: string, output: string, flags: StatusFlags & { readonly overwrite?: boolean }) => {
      const { snapshotConvert } = await import('./backup/convert.js');
      const { skipHashCheck = false, overwrite = false, json = false } = flags;
      await snapshotConvert(io, file, output, { skipHashCheck, overwrite, json });
    });
}

function writeOutOption(): Option {
  return new Option(
    '-w, --write-out <format>',
    'output format, for etcdutl compatibility; "json" is equivalent to --json',
  ).choices(['simple', 'table', 'json']);
}

function addSkipHashCheckOption(command: Command): Command {
  return command.option(
    '--skip-hash-check',
    'accept a file without a trailing SHA-256 checksum, such as a snapshot copied from a data directory',
  );
}

function parseCount(value: string): number {
  const count = Number(value);
  if (!/^\d+$/.test(value) || !Number.isSafeInteger(count)) {
    throw new InvalidArgumentError('Expected a non-negative integer.');
  }
  return count;
}
