/** Defines the backup and migration commands. Their implementations are loaded on demand. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { addBucketCommands } from './backup/bucket-program.js';
import type { CliIo } from './common/io.js';
import { type ClientFlags, type ConnectionSettings, contextOf, timeoutOption } from './connection/client-command.js';
import { addUserOption, credentialsOf } from './connection/credentials.js';
import { endpointOption } from './connection/endpoint-option.js';
import { endpointsFrom } from './connection/endpoints.js';
import { addTlsOptions, commandTls, type TlsFlags } from './connection/tls-options.js';

const SOURCE_HELP = 'a backup, a snapshot of etcd, or the data directory of a stopped etcd';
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
  readonly bumpRevision: number;
  readonly markCompacted?: boolean;
}

export function addBackups(program: Command, io: CliIo): void {
  const snapshot = program.command('snapshot').description('Save, verify, restore and convert a backup in one file.');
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
      'Copy the keys and leases of a running etcd, follow its changes, and cut over on an interrupt (Ctrl-C).',
    )
    .requiredOption('--from <list>', 'host:port,... of the etcd')
    .requiredOption('--to <list>', 'host:port,... of the Quorate cluster')
    .option('--from-user <name:password>', 'user root of the etcd')
    .option('--to-user <name:password>', 'user root of the Quorate cluster')
    .option('--users <file>', 'copy users and roles too, and write the new passwords of the users to this file')
    .option('--until-synced', 'cut over as soon as everything is copied, without waiting for an interrupt')
    .addOption(
      new Option(
        '--replace-target [keys]',
        'delete keys that only the target has, at most this many (default: as many as the source has keys)',
      ).argParser(parseCount),
    )
    .option(
      '--allow-lower-revisions',
      "copy even if the target cannot raise its revision above the source's; all clients must restart then",
    )
    .addOption(new Option('--rate <n>', 'keys copied per second (0: no limit)').argParser(parseCount).default(0))
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nAfter an interruption, the same command continues. At the end, both clusters are compared.\n' +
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
    .argument('<file>', '- is standard output; pipes and devices are written directly')
    .addOption(endpointOption('member to connect to; may be repeated: the first up-to-date one is used'))
    .addOption(timeoutOption('time limit', SAVE_TIMEOUT_MS, '1h'))
    .option('--overwrite', 'replace an existing file')
    .option(
      '--stale',
      'save what the member has, even without a leader: for a lost majority (docs/operating/emergencies/lost-majority.md)',
    )
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExamples:\n  quorate snapshot save backup.db -e localhost:8888\n  quorate snapshot save - | gzip > backup.db.gz',
    )
    .action(async (file: string, flags: SaveFlags) => {
      const { snapshotSave } = await import('./backup/snapshot.js');
      const choices = { overwrite: flags.overwrite === true, stale: flags.stale === true };
      await snapshotSave(io, file, { ...contextOf(io, flags), ...choices });
    });
}

function addStatus(snapshot: Command, io: CliIo): void {
  addSkipHashCheckOption(snapshot.command('status').description('Verify a whole backup and show what it contains.'))
    .argument('<file>', SOURCE_HELP)
    .option('--json', 'print JSON')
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
    snapshot.command('restore').description('Create the data directory of one member of a new cluster from a backup.'),
  )
    .argument('<file>', SOURCE_HELP)
    .option('--data-dir <directory>', 'directory to create; an existing one must be empty (default: NAME.etcd)')
    .option('--wal-dir <directory>', 'ignored with a warning, because the log is in the data directory')
    .option('--initial-memory-map-size <bytes>', 'ignored, because no file is mapped')
    .addOption(writeOutOption())
    .option('--name <name>', 'name of the member, which must start under this name', 'default')
    .option(
      '--initial-cluster <list>',
      'all members of the new cluster, name=http://host:port,...; use the same list and file for each member (default: this member alone)',
    )
    .option(
      '--initial-cluster-token <token>',
      'distinguishes clusters that are restored from the same file',
      'etcd-cluster',
    )
    .option('--initial-advertise-peer-urls <list>', "this member's peer URLs (default: those in --initial-cluster)")
    .addOption(
      new Option('--bump-revision <n>', 'raise revisions by this number; needs --mark-compacted')
        .argParser(parseCount)
        .default(0),
    )
    .option('--mark-compacted', 'mark all revisions up to the raised one as compacted, so that watches start again')
    .option('--json', 'print JSON')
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
    .description('Write a backup as a snapshot that etcd restores, and name what etcd cannot keep.')
    .argument('<file>', SOURCE_HELP)
    .argument('<output>', 'the snapshot to write')
    .option('--overwrite', 'replace an existing file')
    .option('--json', 'print JSON')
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
  return new Option('-w, --write-out <format>', "etcdutl's flag; json is --json").choices(['simple', 'table', 'json']);
}

function addSkipHashCheckOption(command: Command): Command {
  return command.option('--skip-hash-check', "accept a file without a SHA-256 at its end: a member's own snapshot");
}

function parseCount(value: string): number {
  const count = Number(value);
  if (!/^\d+$/.test(value) || !Number.isSafeInteger(count)) {
    throw new InvalidArgumentError('A whole number, at least 0.');
  }
  return count;
}
