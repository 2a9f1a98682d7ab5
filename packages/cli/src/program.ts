/** Defines the CLI's options and help text. Each command is implemented in a separate file that is loaded on demand. */

import { QUORATE_VERSION } from '@quorate/server/common/version';
import type { ServeModules } from '@quorate/server/running';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { addBackups } from './backup-program.js';
import { addCertificates } from './certificates/certificates-program.js';
import { addTop } from './cluster/top-program.js';
import { textOfFile } from './common/input.js';
import { CliFailure, type CliIo, EXIT } from './common/io.js';
import { addExamples, type ClientFlags, clientCommand, contextOf } from './connection/client-command.js';
import { addLoginHook } from './connection/credentials.js';
import { allowEndpointBeforeCommand, fallBackToDev } from './connection/endpoint-option.js';
import { fallbackEndpoints } from './connection/endpoints.js';
import { addPointInTimeOptions, type PointInTimeOptions } from './keys/past-options.js';
import { addStoreCommands } from './keys/store-program.js';
import { addOfflineHook, addOfflineOption } from './offline/offline-option.js';
import { addPlayground } from './playground/playground-program.js';
import { addQueues } from './queue/queue-program.js';
import { addSchedules } from './schedule/schedule-program.js';
import { addServe } from './serve/serve-program.js';
import { addUi } from './serve/ui-program.js';
import { addUndo } from './undo/undo-program.js';
import { addUsers } from './users/users-program.js';

const EXIT_CODES = `
Exit codes: 0 success; 1 the operation failed; 2 invalid arguments or configuration; 3 not found;
4 no leader, or no endpoint could be reached: nothing was changed; 5 outcome unknown: a change may or may not have been made.`;

const MANUAL = `
The manual comes with the package. A page such as docs/README.md is in node_modules/quorate/,
in "$(npm root -g)/quorate/" after a global install, and in /opt/quorate/ in the container image.`;

/** Printed if no command is given. */
const INTRODUCTION = `Quorate ${QUORATE_VERSION}: a strongly consistent, replicated key-value store compatible with etcd clients.

  quorate dev       try it out: run a temporary member and print example commands
  quorate serve     run a cluster member
  quorate --help    list all commands
`;

/**
 * Runs one command line and resolves with the exit code. `argv` excludes the program's name. `loadServe` loads the
 * functions that a server command needs to open a member.
 */
export async function runCli(
  argv: readonly string[],
  io: CliIo,
  loadServe: () => Promise<ServeModules>,
): Promise<number> {
  if (argv.length === 0) {
    io.err(INTRODUCTION);
    return EXIT.usage;
  }

  let exitCode: number = EXIT.ok;
  const exit = (code: number): void => {
    exitCode = code;
  };

  try {
    await programOf(io, loadServe, exit, argv[0]).parseAsync([...argv], { from: 'user' });
    return exitCode;
  } catch (error) {
    // Print nothing: the argument parser (Commander) has already printed its error. Commander also throws after
    // printing the help or the version, but with exit code 0.
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
    if (!(error instanceof CliFailure)) throw error;
    io.err(`quorate: ${error.message}\n`);
    return error.exitCode;
  }
}

/**
 * Defines all commands. docs/reference/command-line.md is generated from the result. A command calls `exit` to set the
 * exit code. If `first` names an everyday command, most others are left out, which saves a tenth of its time.
 */
export function programOf(
  io: CliIo,
  loadServe: () => Promise<ServeModules>,
  exit: (code: number) => void,
  first?: string,
): Command {
  const program = new Command('quorate')
    .description('Server and command-line client for a strongly consistent, Raft-replicated key-value store.')
    .version(QUORATE_VERSION, '--version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.out(text), writeErr: (text) => io.err(text) })
    .addHelpText('after', EXIT_CODES)
    .addHelpText('after', MANUAL)
    .addHelpText(
      'after',
      '\nExamples:\n  quorate serve --name a --data-dir ./a --listen localhost:8888\n  quorate put colour blue\n  quorate get colour\n  quorate status',
    );

  allowEndpointBeforeCommand(program);
  program.hook('preAction', (_program, command) => requireText(command));
  addOfflineHook(program, io);
  fallBackToDev(program, io);
  addLoginHook(program, io);

  if (first === 'get' || first === 'put') addKeys(program, io);
  else if (first === 'del') addDel(program, io);
  else if (first === 'queue') addQueues(program, io);
  else addCommands(program, io, loadServe, exit);

  addOfflineOption(program);
  addHelp(program);
  addHelpHints(program, program.name());
  return program;
}

function addCommands(
  program: Command,
  io: CliIo,
  loadServe: () => Promise<ServeModules>,
  exit: (code: number) => void,
): void {
  addDev(program, io, loadServe);
  addPlayground(program, io, parsePort);
  addServe(program, io, loadServe);
  addKeys(program, io);
  addDel(program, io);
  addCluster(program, io);
  addTop(program, io);
  addUi(program, io, parsePort);
  addBackups(program, io);
  addCertificates(program, io);
  addUsers(program, io);
  addStoreCommands(program, io, exit);
  addUndo(program, io);
  addQueues(program, io);
  addSchedules(program, io);
  addSimulate(program, io, exit);
}

/** Replaces Commander's help command, which supports neither nested subcommands nor the simulator's own help. */
function addHelp(program: Command): void {
  program
    .helpCommand(false)
    .command('help')
    .description('Show help for a command.')
    .argument('[command...]', 'command name, such as "put" or "member add"')
    .action(async (names: readonly string[]) => {
      let command: Command = program;
      for (const name of names) {
        const next = command.commands.find((one) => one.name() === name);
        if (next === undefined) command.error(`error: unknown command '${name}'`);
        command = next;
      }
      await program.parseAsync([...names, '--help'], { from: 'user' });
    });
}

/**
 * Extra hints in usage errors, by command. People who have a backup file try `quorate backup` first, and people who
 * know another store try its flags.
 */
const HINTS: Readonly<Record<string, string>> = {
  backup: '; for a backup file, see quorate snapshot --help',
  serve:
    '; to form a cluster, use --name, --data-dir, --listen, --peer-listen, ' +
    "--bootstrap-expect and --join A,B,C; for etcd's flags, run quorate-etcd",
};

const DASH_HINT = '(if it is an argument, put -- before it, and all options before the --)\n';

/** Adds a hint about --help to each command's usage errors, and one about `--` where an argument may be meant. */
function addHelpHints(command: Command, path: string): void {
  const hint = HINTS[path.split(' ')[1] ?? ''] ?? '';
  command.showHelpAfterError(`(see ${path} --help${hint})`);
  command.configureOutput({
    outputError: (text, write) => {
      // The value of an unknown option may be a secret, as in etcdctl's --password=….
      write(text.replace(/^(error: unknown option '[^=]*)=.*'/s, "$1'"));
      if (text.startsWith('error: unknown option') && command.registeredArguments.length > 0) write(DASH_HINT);
    },
  });
  for (const one of command.commands) addHelpHints(one, `${path} ${one.name()}`);
}

/**
 * Adds `quorate simulate`, which loads the simulator on demand. The simulator parses its own arguments and prints its
 * own help.
 */
function addSimulate(program: Command, io: CliIo, exit: (code: number) => void): void {
  program
    .command('simulate')
    .description('Simulate clusters with injected faults in virtual time. Each run can be reproduced from its seed.')
    .helpOption(false)
    .allowUnknownOption()
    .argument('[options...]')
    .action(async (args: readonly string[]) => {
      const { main } = await import('@quorate/simulator/cli');
      const streams = { out: (text: string) => io.out(text), err: (text: string) => io.err(text) };
      exit(await main(args, { command: 'quorate simulate', ...streams, readText: textOfFile }));
    });
}

function addDev(program: Command, io: CliIo, loadServe: () => Promise<ServeModules>): void {
  const command = program
    .command('dev')
    .description(
      'Run a member in a temporary directory and print commands to try. Ctrl-C stops it and deletes the directory.',
    )
    .option('--port <number>', 'client port (default: 2379 as in etcd, or any free port if 2379 is in use)', parsePort)
    .action(async ({ port }: { readonly port?: string }) => {
      const { dev } = await import('./serve/dev.js');
      await dev(io, port, loadServe);
    });
  addExamples(command, 'quorate dev', 'quorate dev --port 8888');
}

function parsePort(value: string): string {
  if (!/^\d{1,5}$/.test(value) || Number(value) > 65_535) {
    throw new InvalidArgumentError('Expected a port number from 0 to 65535.');
  }
  return value;
}

interface GetCommandOptions extends ClientFlags, PointInTimeOptions {
  readonly consistency: string;
  readonly raw?: boolean;
  readonly prefix?: boolean;
}

function addKeys(program: Command, io: CliIo): void {
  const put = clientCommand(program, 'put', 'Create or overwrite a key. Values can contain arbitrary bytes.')
    .argument('<key>')
    .argument('[value]', 'value to store, or "-" to read it from standard input (default: standard input)')
    .option('--file <path>', 'read the value from this file')
    .option('--create', 'fail if the key already exists')
    .action(
      async (
        key: string,
        value: string | undefined,
        options: ClientFlags & { readonly create?: boolean; readonly file?: string },
        self: Command,
      ) => {
        const { put: store, valueOfFile } = await import('./keys/keys.js');
        const { file } = options;
        if (file !== undefined && value !== undefined) self.error('error: specify either a value or --file, not both');

        const isInline = value !== undefined && value !== '-';
        const given = file === undefined ? (isInline ? value : await valueFromInput(io, self)) : valueOfFile(file);
        await store(contextOf(io, options), key, given, options.create === true);
      },
    );
  addExamples(
    put,
    'quorate put colour blue',
    'quorate put --create colour blue -e localhost:8889 -e localhost:8890',
    'quorate put logo < logo.png',
    'quorate put logo --file logo.png',
  );

  const get = clientCommand(program, 'get', "Print a key's value.")
    .argument('<key>')
    .addOption(
      new Option(
        '--consistency <kind>',
        'read consistency level; "serializable" reads the member\'s local data, which may be stale',
      )
        .choices(['linearizable', 'serializable'])
        .default('linearizable'),
    )
    .addOption(new Option('--raw', 'print the raw value without a trailing newline').conflicts('prefix'))
    .option('--prefix', 'print all keys that start with <key>, and their values')
    .action(async (key: string, options: GetCommandOptions) => {
      if (options.prefix === true) {
        const { getAll } = await import('./keys/listing.js');
        await getAll(io, key, options);
        return;
      }

      const keys = await import('./keys/keys.js');
      await keys.get(contextOf(io, options), key, { ...options, raw: options.raw === true });
    });
  addPointInTimeOptions(get, 'read the data as of');
  addExamples(
    get,
    'quorate get colour',
    'quorate get colour --at 14:03',
    'quorate get --json --consistency serializable colour',
    'quorate get --raw logo > logo.png',
  );
  get.addHelpText('after', '\nWith --json, a key or value that is not UTF-8 is printed as keyBase64 or valueBase64.');

  const history = clientCommand(program, 'history', 'Show when a key was changed, and by which user.')
    .argument('<key>')
    .action(async (key: string, options: ClientFlags) => {
      const { history: show } = await import('./keys/history.js');
      await show(contextOf(io, options), key);
    });
  addExamples(history, 'quorate history colour');
}

function addDel(program: Command, io: CliIo): void {
  const del = clientCommand(program, 'del', 'Delete a key.')
    .argument('<key>')
    .option('--prefix', 'atomically delete all keys that start with <key>')
    .action(async (key: string, options: ClientFlags & { readonly prefix?: boolean }) => {
      if (options.prefix === true) {
        const { deletePrefix } = await import('./keys/removal.js');
        await deletePrefix(io, key, options);
        return;
      }
      const keys = await import('./keys/keys.js');
      await keys.del(contextOf(io, options), key);
    });
  addExamples(del, 'quorate del colour', 'quorate del --prefix cache/');
}

async function valueFromInput(io: CliIo, command: Command): Promise<Buffer> {
  const input = io.input?.() ?? command.error("error: missing required argument 'value'");
  const { readValueFromStdin: valueFrom } = await import('./keys/keys.js');
  return valueFrom(io, input);
}

/**
 * Rejects arguments that are not valid UTF-8. Node.js replaces the invalid bytes with U+FFFD, so the command could act
 * on the wrong key, file or member. The error omits the argument, which may be a password.
 */
function requireText(command: Command): void {
  const given = [...command.args, ...Object.values(command.opts())].flat();
  if (!given.some((value) => typeof value === 'string' && value.includes('\ufffd'))) return;
  throw new CliFailure(
    EXIT.usage,
    'an argument is not UTF-8: pass a binary value on standard input, and a binary key to `quorate import`',
  );
}

const members = () => import('./cluster/members.js');

function addCluster(program: Command, io: CliIo): void {
  const show = clientCommand(program, 'status', "Show each member's role, term, log indexes, lag and leader.")
    .option(
      '--strict',
      'exit with code 1 if the cluster has a problem, such as a failing backup (configuration warnings do not count)',
    )
    .action(async (options: ClientFlags & { readonly strict?: boolean }) => {
      const { status } = await import('./cluster/status.js');
      const hasExplicitEndpoint = options.endpoint.length > 0 || (io.env['QUORATE_ENDPOINTS'] ?? '') !== '';
      return status(contextOf(io, options), hasExplicitEndpoint ? [] : fallbackEndpoints(io.env), options.strict);
    });
  addExamples(show, 'quorate status', 'quorate status --json -e localhost:8889');

  const check = clientCommand(program, 'check', 'Check that all members have the same data.', '1h').action(
    async (options: ClientFlags) => (await import('./cluster/check.js')).check(contextOf(io, options)),
  );
  check.addHelpText(
    'after',
    '\nExits with 0 if all members have the same data, 1 if they differ, and 4 if a member could not be checked.',
  );
  addExamples(check, 'quorate check', 'quorate check --json');

  const disarm = clientCommand(
    program,
    'disarm',
    'Clear the CORRUPT alarm so that members resume serving requests.',
  ).action(async (options: ClientFlags) => (await import('./cluster/disarm.js')).disarm(contextOf(io, options)));
  disarm.addHelpText(
    'after',
    '\nClearing the alarm does not repair any data. See docs/operating/emergencies/member-differs.md.',
  );
  addExamples(disarm, 'quorate disarm');

  const transfer = clientCommand(program, 'transfer-leadership', 'Transfer leadership to another member.')
    .argument('[target]', 'ID or name of the new leader (default: the member with the longest log)')
    .action(async (target: string | undefined, options: ClientFlags) =>
      (await members()).transferLeadership(contextOf(io, options), target),
    );
  addExamples(transfer, 'quorate transfer-leadership', 'quorate transfer-leadership node2');

  addMember(program.command('member').description('List, add, promote and remove members.'), io);
}

function addMember(member: Command, io: CliIo): void {
  addExamples(
    clientCommand(member, 'list', 'List the members.').action(async (options: ClientFlags) =>
      (await members()).memberList(contextOf(io, options)),
    ),
    'quorate member list',
  );

  const add = clientCommand(
    member,
    'add',
    'Add a member as a learner. The member does not have to be running yet. A server that later joins under ' +
      'this name with `quorate serve` replaces the learner and becomes a voter, even without --promote.',
  )
    .argument('<name>', 'name of the new member; pass the same name to --name when starting the member')
    .argument('<peer-address>', "host:port of the new member's Raft transport")
    .option('--client-address <host:port>', "host:port of the new member's HTTP interface")
    .option('--promote', 'promote the learner to a voter as soon as it has caught up')
    .action(
      async (
        name: string,
        peerAddress: string,
        options: ClientFlags & { readonly clientAddress?: string; readonly promote?: boolean },
      ) => {
        const { clientAddress, promote } = options;
        return (await members()).memberAdd(contextOf(io, options), name, peerAddress, {
          promote: promote === true,
          ...(clientAddress === undefined ? {} : { clientAddress }),
        });
      },
    );
  addExamples(add, 'quorate member add node4 localhost:21004 --promote');

  const promote = clientCommand(member, 'promote', 'Promote a learner to a voter.')
    .argument('<member>', 'member ID or name')
    .action(async (idOrName: string, options: ClientFlags) =>
      (await members()).memberPromote(contextOf(io, options), idOrName),
    );
  addExamples(promote, 'quorate member promote node4');

  const remove = clientCommand(member, 'remove', 'Remove a member from the cluster, whether or not it is running.')
    .argument('<member>', 'member ID or name')
    .option('--rejoin', 'allow the member to rejoin if it is started with QUORATE_REJOIN')
    .action(async (idOrName: string, options: ClientFlags & { readonly rejoin?: boolean }) =>
      (await members()).memberRemove(contextOf(io, options), idOrName, options.rejoin),
    );
  addExamples(remove, 'quorate member remove node3');
}
