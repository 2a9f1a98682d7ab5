/** Options shared by all commands that connect to a cluster. */
import type { Credentials } from '@quorate/client';
import { parseDurationMs } from '@quorate/server/config/duration';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import type { Context } from './commands.js';
import { addUserOption, authorizationOf, credentialsOf, type UserFlag } from './credentials.js';
import { endpointOption } from './endpoint-option.js';
import { DEFAULT_TIMEOUT_MS, Endpoints, endpointsFrom } from './endpoints.js';
import { addTlsOptions, type CommandTls, commandTls, type TlsFlags } from './tls-options.js';

export interface ClientOptions extends TlsFlags, UserFlag {
  readonly endpoint: readonly string[];
  readonly json?: boolean;
  readonly timeout: number;
}

export function clientCommand(parent: Command, name: string, description: string): Command {
  return addUserOption(addTlsOptions(parent.command(name)))
    .description(description)
    .addOption(endpointOption('member to ask; may be repeated: the next one is tried where that is safe'))
    .addOption(
      new Option('--timeout <duration>', 'time limit for each endpoint')
        .argParser(parseTimeout)
        .default(DEFAULT_TIMEOUT_MS, '30s'),
    )
    .option('--json', 'answer as JSON')
    .configureHelp({ showGlobalOptions: false });
}

function parseTimeout(value: string): number {
  return parseDuration(value, 1);
}

/** Returns a duration such as `5s` in milliseconds. */
export function parseDuration(value: string, leastMs: number = 0): number {
  const durationMs = parseDurationMs(value);
  if (durationMs === undefined || durationMs < leastMs) {
    throw new InvalidArgumentError('A duration such as 500ms or 5s.');
  }
  return durationMs;
}

export function contextOf(io: CliIo, options: ClientOptions): Context {
  const { addresses, tls, credentials } = reachOf(io, options);
  const authorization = authorizationOf(credentials);
  return { io, endpoints: new Endpoints(addresses, options.timeout, tls, authorization), json: options.json === true };
}

/** Returns the endpoints, TLS options and credentials for connecting to the cluster. */
export function reachOf(
  io: CliIo,
  options: ClientOptions,
): {
  readonly addresses: readonly string[];
  readonly tls: CommandTls;
  readonly credentials: Credentials | undefined;
} {
  const variable = io.env['QUORATE_ENDPOINTS'];
  const addresses = endpointsFrom(options.endpoint, variable);
  const tls = commandTls(options, io, options.endpoint.length > 0 ? options.endpoint : [variable ?? '']);
  return { addresses, tls, credentials: credentialsOf(options, io) };
}

export function examples(command: Command, ...lines: readonly string[]): Command {
  return command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`);
}
