/**
 * Chooses a command's credentials, once and before the command runs: the password file may be a pipe, which can be read
 * only once.
 *
 * A password in a variable may have a line end or quotes that do or do not belong to it. Only the cluster knows, so
 * each variant is tried.
 */
import type { Credentials } from '@quorate/client';
import type { Command } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type ClientFlags, contextOf } from './client-command.js';
import { possibleCredentials } from './credentials.js';

const LOGIN_TIMEOUT_MS = 5_000;

export function addLoginHook(program: Command, io: CliIo): void {
  program.hook('preAction', async (_program, command) => {
    if (!command.options.some(({ long }) => long === '--user')) return;
    const options = command.opts<ClientFlags>();
    if (options.copy !== undefined) return;
    const possible = possibleCredentials(options, io);
    const chosen = possible.length > 1 ? await firstAccepted(io, options, possible) : possible[0];
    if (chosen !== possible[0]) {
      const other = 'retrying with its trailing newline, or without surrounding quotes and spaces';
      io.err(
        `quorate: warning: the password was rejected on the first attempt, which counts as a failed login; ${other}\n`,
      );
    }
    command.setOptionValue('login', chosen);
  });
}

/**
 * Resolves with the first credentials that the cluster does not refuse, or rejects with the last refusal. Every refusal
 * counts towards the limit on failed logins, and only a login that succeeds here resets that count.
 */
async function firstAccepted(
  io: CliIo,
  options: ClientFlags,
  possible: readonly Credentials[],
): Promise<Credentials | undefined> {
  const { Client, ClientError } = await import('@quorate/client');
  const { SERVICES } = await import('@quorate/proto');
  const { settingsOf } = await import('./client.js');

  const timeoutMs = Math.min(options.timeout, LOGIN_TIMEOUT_MS);
  const context = contextOf(io, { ...options, login: possible[0] });
  // A shared directory has no login.
  if (context.credentials === undefined) return possible[0];

  const client = new Client(settingsOf({ ...context, credentials: undefined, timeoutMs }));
  try {
    for (const credentials of possible) {
      const { user: name, password } = credentials;
      try {
        await client.call(SERVICES['etcdserverpb.Auth'].Authenticate, { name, password });
        return credentials;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (error.etcdName !== 'AuthFailed') return credentials;
        if (credentials === possible.at(-1)) throw new CliFailure(EXIT.failed, error.message, { cause: error });
      }
    }
    return undefined;
  } finally {
    await client.close();
  }
}
