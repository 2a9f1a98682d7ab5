/**
 * Defines the options and help text for the commands in listing.ts, import.ts, removal.ts, lock-commands.ts and
 * transaction.ts.
 */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand, parseDuration } from '../connection/client-command.js';
import type { ListOptions, WatchCommandOptions } from './listing.js';
import type { ElectOptions, LockFlags } from './lock-commands.js';
import { addPointInTimeOptions, type PointInTimeOptions } from './past-options.js';
import type { TxnOptions } from './transaction.js';

type SetExitCode = (code: number) => void;

export function addStoreCommands(program: Command, io: CliIo, exit: SetExitCode): void {
  addListing(program, io);
  addCompact(program, io);
  addLockCommands(program, io, exit);
  addTxn(program, io, exit);
  addCompletion(program, io);
}

function addListing(program: Command, io: CliIo): void {
  const list = clientCommand(program, 'ls', 'List keys.')
    .argument('[prefix]', 'beginning of the keys', '')
    .action(async (prefix: string, options: ListOptions) => {
      const listing = await import('./listing.js');
      await listing.list(io, prefix, options);
    });
  addPointInTimeOptions(list, 'read the state');
  addExamples(list, 'quorate ls', 'quorate ls users/', 'quorate ls users/ --at "10m ago"');

  const watch = clientCommand(program, 'watch', 'Print the changes of a key, until Ctrl-C.')
    .argument('<key>')
    .option('--prefix', 'all keys that begin with it')
    .option('--revision <number>', 'begin with the changes of this revision', parseRevision)
    .action(async (key: string, options: WatchCommandOptions) => {
      const listing = await import('./listing.js');
      await listing.watch(io, key, options);
    });
  addExamples(watch, 'quorate watch colour', 'quorate watch --prefix users/ --json');

  const exported = clientCommand(program, 'export', 'Print keys and values as lines of JSON, all of one revision.')
    .argument('[prefix]', 'beginning of the keys', '')
    .action(async (prefix: string, options: ListOptions) => {
      const listing = await import('./listing.js');
      await listing.exportKeys(io, prefix, options);
    });
  addPointInTimeOptions(exported, 'read the state');
  addExamples(exported, 'quorate export > everything.jsonl', 'quorate export users/ | gzip > users.jsonl.gz');
  exported.addHelpText(
    'after',
    '\nA key that expires has "ttlMs": its remaining time, rounded up to seconds and counted from the import.\nA key of a granted or shared lease also has "lease".',
  );

  const imported = clientCommand(program, 'import', 'Write the keys that quorate, etcdctl or Consul has exported.')
    .argument('[file]', 'default, and for -: standard input')
    .action(async (file: string | undefined, options: ClientFlags) => {
      const { importKeys } = await import('./import.js');
      await importKeys(io, file, options);
    });
  addExamples(
    imported,
    'quorate import everything.jsonl',
    'quorate export -e old:2379 | quorate import -e new:2379',
    "etcdctl get --prefix '' -w json | quorate import",
    'consul kv export | quorate import',
  );
  imported.addHelpText(
    'after',
    "\nThe input is JSON in UTF-8 or UTF-16. Keys of etcd's leases and Consul's sessions are left out.",
  );
}

function addCompact(program: Command, io: CliIo): void {
  const command = clientCommand(
    program,
    'compact',
    'Discard the history, to free its memory. Current values are kept.',
  ).action(async (options: ClientFlags & PointInTimeOptions) => {
    const { compact } = await import('./removal.js');
    await compact(io, options);
  });

  addPointInTimeOptions(command, 'keep the history from the state');
  addExamples(command, 'quorate compact', 'quorate compact --at "10m ago"');
  command.addHelpText(
    'after',
    '\nAfterwards only a backup can undo earlier changes, and watches that are behind fail.',
  );
}

function parseRevision(value: string): number {
  if (!/^\d{1,15}$/.test(value)) throw new InvalidArgumentError('A whole number.');
  return Number(value);
}

function ttlOption(): Option {
  return new Option('--ttl <duration>', 'time until the lock or leadership is released if this process dies')
    .argParser((value: string) => parseDuration(value, 1))
    .default(10_000, '10s');
}

const PROCESSES_HELP = `
When the lock is lost or quorate is stopped, all processes of the command get SIGTERM, and SIGKILL after 5s.
If quorate itself gets SIGKILL or crashes, the command goes on beside the next holder.
Processes that a finished command leaves in the background go on without the lock.`;

function addLockCommands(program: Command, io: CliIo, exit: SetExitCode): void {
  const lock = clientCommand(
    program,
    'lock',
    'Run a command while holding a lock. Without a command: hold it until Ctrl-C.',
  )
    .argument('<name>')
    .argument('[command...]', 'command and its arguments, after --')
    .addOption(ttlOption())
    .option('--wait <duration>', 'longest time to wait for others (default: no limit)', (value) => parseDuration(value))
    .action(async (name: string, command: readonly string[], options: LockFlags) => {
      const lockCommands = await import('./lock-commands.js');
      exit(await lockCommands.lock(io, name, command, options));
    });
  addExamples(lock, 'quorate lock nightly-report -- ./report.sh --all', 'quorate lock --wait 0s deploy -- make deploy');
  lock.addHelpText(
    'after',
    "\nThe exit code is that of the command. etcdctl and programs with etcd's package `concurrency` share the lock.",
  );

  const elect = clientCommand(
    program,
    'elect',
    'Run a command while this process leads. Without a command: lead until Ctrl-C.',
  )
    .argument('<name>')
    .argument('[command...]', 'command and its arguments, after --')
    .addOption(ttlOption())
    .option('--as <name>', 'name by which others see this process (default: host and process id)')
    .option('--listen', 'print who leads, and each change')
    .action(async (name: string, command: readonly string[], options: ElectOptions) => {
      const lockCommands = await import('./lock-commands.js');
      exit(await lockCommands.elect(io, name, command, options));
    });
  addExamples(elect, 'quorate elect scheduler -- ./scheduler.sh', 'quorate elect --listen scheduler');

  for (const command of [lock, elect]) command.addHelpText('after', PROCESSES_HELP);
}

/** An option that may be repeated. */
function listOption(flags: string, description: string): Option {
  return new Option(flags, description)
    .argParser((value: string, before: readonly string[]) => [...before, value])
    .default([], 'none');
}

function addTxn(program: Command, io: CliIo, exit: SetExitCode): void {
  const txn = clientCommand(program, 'txn', 'Change several keys at once, if conditions are true.')
    .addOption(listOption('--if <condition>', 'such as "key = value"; may be repeated'))
    .addOption(listOption('--then <operation>', 'runs if all conditions are true; may be repeated'))
    .addOption(listOption('--else <operation>', 'runs if a condition is false; may be repeated'))
    .action(async (options: TxnOptions) => {
      const transaction = await import('./transaction.js');
      exit(await transaction.txn(io, options));
    });

  addExamples(
    txn,
    'quorate txn --if "colour = blue" --then "put colour green" --else "get colour"',
    'quorate txn --if "absent owner" --then "put owner me" --then "put since today"',
    'quorate txn --then "increment visits" --then "append log line"',
  );
  txn.addHelpText(
    'after',
    `
Conditions: "key = value", also with != < >; "version key = 1", "created key > 5" and "changed key < 9" compare
revisions; "exists key", "absent key". Operations: "put key value", "get key", "del key"; "increment key" or
"increment key by", "append key value" and "merge key json" change the present value and print the new one.
A condition may be spelled as in etcdctl, 'mod("key") > "0"'; put, get and del then take its quotes too.
The exit code is 1 if a condition was false.`,
  );
}

function addCompletion(program: Command, io: CliIo): void {
  const completion = program
    .command('completion')
    .description('Print a script that completes commands and options.')
    .argument('<shell>', 'bash, zsh or fish')
    .action(async (shell: string, _options: unknown, self: Command) => {
      const { completionFor, SHELLS } = await import('../common/completion.js');
      const known = SHELLS.find((one) => one === shell);
      if (known === undefined) self.error(`error: unknown shell '${shell}': there are ${SHELLS.join(', ')}`);
      io.out(completionFor(program, known));
    });
  addExamples(completion, 'source <(quorate completion bash)', 'quorate completion fish | source');
}
