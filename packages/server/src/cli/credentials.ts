/** The --user option, for clusters with authentication enabled. */
import type { Credentials } from '@quorate/client';
import { type Command, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from './io.js';

export interface UserFlag {
  readonly user?: string;
}

export function addUserOption(command: Command): Command {
  return command.addOption(
    new Option(
      '--user <name:password>',
      'user of a cluster with authentication; other users see options [QUORATE_USER]',
    ),
  );
}

/** Reads --user or QUORATE_USER; undefined if neither is set. The password may come from QUORATE_PASSWORD. */
export function credentialsOf(flags: UserFlag, { env }: Pick<CliIo, 'env'>): Credentials | undefined {
  const given = flags.user ?? env['QUORATE_USER'] ?? '';
  if (given === '') return undefined;
  const { user, password = env['QUORATE_PASSWORD'] } = splitUser(given);
  if (user !== '' && password !== undefined) return { user, password };
  throw new CliFailure(EXIT.usage, `--user is name:password; the password may also be in QUORATE_PASSWORD`);
}

/** Splits `user:password` at the first colon, because only the password may contain colons. */
export function splitUser(text: string): { readonly user: string; readonly password: string | undefined } {
  const colon = text.indexOf(':');
  if (colon === -1) return { user: text, password: undefined };
  return { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Returns the HTTP `Authorization` header for the credentials. */
export function authorizationOf(credentials: Credentials | undefined): string | undefined {
  if (credentials === undefined) return undefined;
  return `Basic ${Buffer.from(`${credentials.user}:${credentials.password}`).toString('base64')}`;
}
