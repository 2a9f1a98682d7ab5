/** The option `--offline`, with which a command reads a data directory or a backup instead of a cluster. */
import { type Command, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import type { ClientFlags } from '../connection/client-command.js';

const RECIPE_READERS = ['queue list', 'queue show', 'queue jobs', 'queue get', 'schedule list', 'schedule show'];
const READERS: readonly string[] = ['get', 'ls', 'export', 'history', 'ui', ...RECIPE_READERS];
const DESCRIPTION = "read a data directory, a backup file or etcd's snapshot, without a server and without changing it";
const HOW_TO_WRITE =
  'Other commands need --endpoint with a server, or with a directory that a program has open with `shared: true`. ' +
  'To change a backup, first restore it: quorate snapshot restore --help';

/** Lets every command accept the option, so that those which cannot use it say why. */
export function addOfflineOption(command: Command, name: string = ''): void {
  if (name === 'simulate') return;
  command.addOption(new Option('--offline <path>', DESCRIPTION).hideHelp(!READERS.includes(name)));
  for (const one of command.commands) addOfflineOption(one, `${name} ${one.name()}`.trim());
}

/** Loads the copy before the command runs. This hook must come before those that contact a cluster. */
export function addOfflineHook(program: Command, io: CliIo): void {
  program.hook('preAction', async (_program, command) => {
    const { offline: path } = command.optsWithGlobals<{ readonly offline?: string }>();
    if (path === undefined) return;

    const name = command.parent === program ? command.name() : `${command.parent?.name()} ${command.name()}`;
    if (!READERS.includes(name)) {
      throw new CliFailure(EXIT.usage, `--offline is read-only, and works with ${READERS.join(', ')}. ${HOW_TO_WRITE}`);
    }
    const { endpoint, user } = command.opts<ClientFlags>();
    if (endpoint.length > 0) throw new CliFailure(EXIT.usage, 'specify either --offline or --endpoint, not both');
    if (user !== undefined) {
      throw new CliFailure(
        EXIT.usage,
        '--user cannot be used with --offline: whoever can read the files sees all data',
      );
    }

    const [{ loadCopy }, { serveCopy }] = await Promise.all([import('./load.js'), import('./serve-copy.js')]);
    command.setOptionValue('copy', serveCopy(io, await loadCopy(io, path)));
  });
}
