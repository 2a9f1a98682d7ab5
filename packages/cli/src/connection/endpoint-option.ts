/** The `--endpoint` option: after the subcommand, or before it, where etcdctl users tend to put it. */
import { type Command, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { devAddress } from './dev-address.js';
import { DEFAULT_ENDPOINT } from './endpoints.js';

export function endpointOption(description = 'This option may be repeated'): Option {
  return new Option(
    '-e, --endpoint <host:port>',
    `address of a member, or path to a shared data directory. ${description} [QUORATE_ENDPOINTS]`,
  )
    .argParser((value: string, previous: readonly string[]) => [...previous, value])
    .default([], DEFAULT_ENDPOINT);
}

/** Lets --endpoint precede any subcommand that supports the option. */
export function allowEndpointBeforeCommand(program: Command): void {
  program
    .enablePositionalOptions()
    .addOption(endpointOption('This option can appear before or after the command name'))
    .hook('preAction', (_program, command) => {
      const before = endpointsOf(program) ?? [];
      if (before.length === 0) return;
      const after = endpointsOf(command);
      if (after === undefined) throw new CliFailure(EXIT.usage, `${command.name()} does not accept --endpoint`);
      command.setOptionValue('endpoint', [...before, ...after]);
    });
}

/** Sends a command without an endpoint to a running `quorate dev`, if no member listens at the default endpoint. */
export function fallBackToDev(program: Command, io: CliIo): void {
  program.hook('preAction', async (_program, command) => {
    if (endpointsOf(command)?.length !== 0 || (io.env['QUORATE_ENDPOINTS'] ?? '') !== '') return;
    if (command.getOptionValue('copy') !== undefined) return;
    // No fallback for snapshots: a backup of `quorate dev` could be mistaken for the real member's, and overwrite it.
    if (command.parent?.name() === 'snapshot') return;
    const address = await devAddress();
    if (address === undefined) return;
    io.err(`quorate: using \`quorate dev\` at ${address}\n`);
    command.setOptionValue('endpoint', [address]);
  });
}

/** The command's --endpoint values, or undefined if it has no such option. */
function endpointsOf(command: Command): readonly string[] | undefined {
  return command.opts<{ readonly endpoint?: readonly string[] }>().endpoint;
}
