/** The --user option, for clusters with authentication enabled. */
import type { Credentials } from '@quorate/client';
import { type Command, Option } from 'commander';
import { readSecretFile } from '../common/input.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';

export interface UserFlag {
  readonly user?: string;
  /** The credentials, which are read once before the command runs: the password file may be a pipe. */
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

/** Sets the option `login` of each command that has --user. */
export function addLoginHook(program: Command, io: CliIo): void {
  program.hook('preAction', (_program, command) => {
    const options = command.opts<UserFlag & { readonly copy?: unknown }>();
    if (!command.options.some(({ long }) => long === '--user') || options.copy !== undefined) return;

    const login = credentialsOf(options, io);
    if (login !== undefined && [login.user, login.password].some(hasRemainsOfFile)) {
      io.err(
        'quorate: warning: the user name or password has a line end or a byte order mark, which counts as a part of it\n',
      );
    }
    command.setOptionValue('login', login);
  });
}

/** Reads --user or QUORATE_USER; undefined if neither is set. */
export function credentialsOf(flags: UserFlag, { env }: Pick<CliIo, 'env'>): Credentials | undefined {
  const given = flags.user ?? env['QUORATE_USER'] ?? '';
  if (flags.login !== undefined || given === '') return flags.login;

  const { user, password = passwordIn(env) } = splitUser(given);
  if (user !== '' && password !== undefined) return { user, password };
  const message =
    '--user must be name:password, unless the password is set with QUORATE_PASSWORD or QUORATE_PASSWORD_FILE';
  throw new CliFailure(EXIT.usage, message);
}

function passwordIn(env: CliIo['env']): string | undefined {
  const password = env['QUORATE_PASSWORD'];
  const file = env['QUORATE_PASSWORD_FILE'] ?? '';
  if (file === '') return password;
  if (password !== undefined && password !== '') {
    throw new CliFailure(EXIT.usage, 'QUORATE_PASSWORD and QUORATE_PASSWORD_FILE are both set: use only one');
  }
  return readSecretFile(file, 'QUORATE_PASSWORD_FILE');
}

/** Whether a text has kept the byte order mark or the line end of the file that it came from. */
export function hasRemainsOfFile(text: string): boolean {
  return /^\ufeff|[\r\n]$/.test(text);
}

/** Splits `user:password` at the first colon, because only the password may contain colons. */
export function splitUser(text: string): { readonly user: string; readonly password: string | undefined } {
  const colon = text.indexOf(':');
  if (colon === -1) return { user: text, password: undefined };
  return { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Returns the headers that log a single request in, over HTTP or gRPC. */
export function loginHeaders(credentials: Credentials | undefined): Readonly<Record<string, string>> {
  if (credentials === undefined) return {};
  return { authorization: `Basic ${Buffer.from(`${credentials.user}:${credentials.password}`).toString('base64')}` };
}
