/** Options shared by all commands that connect to a cluster. */

import type { Credentials } from '@quorate/client';
import { parseDurationMs } from '@quorate/server/config';
import type { PageCopy } from '@quorate/ui/protocol/session';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { addUserOption, credentialsOf, type UserFlag } from './credentials.js';
import { endpointOption } from './endpoint-option.js';
import { DEFAULT_TIMEOUT_MS, endpointsFrom } from './endpoints.js';
import { sharedEndpoint } from './shared-directory.js';
import { addTlsOptions, type CommandTls, commandTls, type TlsFlags } from './tls-options.js';

/** Upper limit of --timeout. A Node.js timer above 24.8 days fires at once, and some commands add to the timeout. */
const TIMEOUT_MAX_MS = 24 * 86_400_000;

/** The data that `--offline` has loaded, and serves inside this process. */
export interface ServedCopy {
  readonly endpoint: string;
  readonly about: PageCopy;
  /** The wall-clock time from which the leases' remaining times count, if the copy records it. */
  readonly leaseDateMs: number | undefined;
}

export interface ClientFlags extends TlsFlags, UserFlag {
  readonly copy?: ServedCopy;
  readonly endpoint: readonly string[];
  readonly json?: boolean;
  readonly timeout: number;
}

/** Settings for connecting to a cluster. */
export interface ConnectionSettings {
  /** Endpoints as host:port, in the order in which they are tried, or the socket of a shared directory. */
  readonly addresses: readonly string[];
  readonly tls: CommandTls;
  readonly credentials: Credentials | undefined;
  readonly timeoutMs: number;
}

/** A command's connection settings and output. */
export interface CommandContext extends ConnectionSettings {
  readonly io: CliIo;
  readonly json: boolean;
  /** The copy that the command reads with `--offline`. */
  readonly offline?: PageCopy | undefined;
}

/** `timeout` is the default of --timeout, for a command that takes longer than others. */
export function clientCommand(parent: Command, name: string, description: string, timeout?: string): Command {
  const timeoutMs = parseDurationMs(timeout ?? '') ?? DEFAULT_TIMEOUT_MS;
  return addUserOption(addTlsOptions(parent.command(name)))
    .description(description)
    .addOption(endpointOption('Repeat this option to add members for failover'))
    .addOption(timeoutOption('timeout for each endpoint', timeoutMs, timeout ?? '30s'))
    .option('--json', 'print the output as JSON')
    .configureHelp({ showGlobalOptions: false });
}

export function timeoutOption(description: string, defaultMs: number, shown: string): Option {
  return new Option('--timeout <duration>', description)
    .argParser((value) => Math.min(parseDuration(value, 1), TIMEOUT_MAX_MS))
    .default(defaultMs, shown);
}

/** Returns a duration such as `5s` in milliseconds. */
export function parseDuration(value: string, minMs: number = 0): number {
  const durationMs = parseDurationMs(value);
  if (durationMs === undefined || durationMs < minMs) {
    throw new InvalidArgumentError('Expected a duration such as 500ms or 5s.');
  }
  return durationMs;
}

const USER_NOT_ALLOWED =
  '--user cannot be used with a shared directory: anyone who can access its socket has full permissions';

export function contextOf(io: CliIo, options: ClientFlags): CommandContext {
  const variable = io.env['QUORATE_ENDPOINTS'];
  const rest = { io, json: options.json === true, timeoutMs: options.timeout };

  const shared =
    options.copy?.endpoint ?? sharedEndpoint(options.endpoint.length > 0 ? options.endpoint : [variable ?? '']);
  if (shared !== undefined) {
    if (options.user !== undefined) throw new CliFailure(EXIT.usage, USER_NOT_ALLOWED);
    // The certificates and the password in the environment are meant for a server.
    return {
      ...rest,
      addresses: [shared],
      tls: undefined,
      credentials: undefined,
      offline: options.copy?.about,
    };
  }

  const addresses = endpointsFrom(options.endpoint, variable);
  const tls = commandTls(options, io, options.endpoint.length > 0 ? options.endpoint : [variable ?? '']);
  const credentials = credentialsOf(options, io);
  return { ...rest, addresses, tls, credentials };
}

export function addExamples(command: Command, ...lines: readonly string[]): Command {
  return command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`);
}
