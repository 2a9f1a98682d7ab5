/** The --user option, for clusters with authentication enabled. */
import type { Credentials } from '@quorate/client';
import { interpretPassword, stripBomAndLineEnd, stripQuotesAndComment } from '@quorate/server/config';
import { type Command, Option } from 'commander';
import { readSecretFile } from '../common/input.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';

export interface UserFlag {
  readonly user?: string;
  /** The credentials that login.ts has chosen among the possible ones. */
  readonly login?: Credentials | undefined;
}

export function addUserOption(command: Command): Command {
  return command.addOption(
    new Option(
      '--user <name:password>',
      'credentials for authentication; note that flags are visible in the ' +
        'process list [QUORATE_USER, QUORATE_PASSWORD, QUORATE_PASSWORD_FILE]',
    ),
  );
}

/** Reads --user or QUORATE_USER; undefined if neither is set. */
export function credentialsOf(flags: UserFlag, io: Pick<CliIo, 'env'>): Credentials | undefined {
  return flags.login ?? possibleCredentials(flags, io)[0];
}

/** Lists the credentials that the user may mean, the most likely first. Empty if no user is given. */
export function possibleCredentials(flags: UserFlag, { env }: Pick<CliIo, 'env'>): readonly Credentials[] {
  const given = flags.user ?? env['QUORATE_USER'] ?? '';
  if (stripBomAndLineEnd(given) === '') return [];
  const { user, password = passwordIn(env) } = splitUser(given);
  if (user !== '' && password !== undefined) {
    return interpretPassword(password).map((reading) => ({ user, password: reading }));
  }
  const message =
    '--user must be name:password, unless the password is set with QUORATE_PASSWORD or QUORATE_PASSWORD_FILE';
  throw new CliFailure(EXIT.usage, message);
}

function passwordIn(env: CliIo['env']): string | undefined {
  const password = env['QUORATE_PASSWORD'];
  const file = stripQuotesAndComment(env['QUORATE_PASSWORD_FILE'] ?? '');
  if (file === '') return password;
  if (password !== undefined && password !== '') {
    throw new CliFailure(EXIT.usage, 'QUORATE_PASSWORD and QUORATE_PASSWORD_FILE are both set: use only one');
  }
  return readSecretFile(file, 'QUORATE_PASSWORD_FILE');
}

/** Splits `user:password` at the first colon, because only the password may contain colons. */
export function splitUser(text: string): { readonly user: string; readonly password: string | undefined } {
  const colon = text.indexOf(':');
  if (colon === -1) return { user: stripBomAndLineEnd(text), password: undefined };
  return { user: stripBomAndLineEnd(text.slice(0, colon)), password: text.slice(colon + 1) };
}

/** Returns the headers that log a single request in, over HTTP or gRPC. */
export function loginHeaders(credentials: Credentials | undefined): Readonly<Record<string, string>> {
  if (credentials === undefined) return {};
  return { authorization: `Basic ${Buffer.from(`${credentials.user}:${credentials.password}`).toString('base64')}` };
}
