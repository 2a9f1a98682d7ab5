/** Accepts `--endpoint` both after the subcommand and before it, where etcdctl users tend to put it. */
import { type Command, Option } from 'commander';
import { DEFAULT_ENDPOINT } from './endpoints.js';
import { CliFailure, EXIT } from './io.js';

export function endpointOption(description = 'member to ask; may be repeated'): Option {
  return new Option('-e, --endpoint <host:port>', `${description} [QUORATE_ENDPOINTS]`)
    .argParser((value: string, previous: readonly string[]) => [...previous, value])
    .default([], DEFAULT_ENDPOINT);
}

/** Lets --endpoint precede any subcommand that supports the option. */
export function takeEndpointsInFront(program: Command): void {
  program
    .enablePositionalOptions()
    .addOption(endpointOption('member to ask, before or after the command'))
    .hook('preAction', (_program, command) => {
      const inFront = endpointsOf(program) ?? [];
      if (inFront.length === 0) return;
      const behind = endpointsOf(command);
      if (behind === undefined) throw new CliFailure(EXIT.usage, `${command.name()} takes no --endpoint`);
      command.setOptionValue('endpoint', [...inFront, ...behind]);
    });
}

/** The command's --endpoint values, or undefined if it has no such option. */
function endpointsOf(command: Command): readonly string[] | undefined {
  return command.opts<{ readonly endpoint?: readonly string[] }>().endpoint;
}
