/** The password of a client, for Node.js and for browsers. */
import { bounded, type CallOptions, systemClock } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import { invalid } from '@quorate/store/common';

/** A password, or a function that returns the current one. */
export type Password = string | (() => string | Promise<string>);

export interface PasswordSource {
  readonly user: string;
  readonly password: Password;
}

/** Returns the password for the next login. Rejects if the application's function fails, or exceeds the limits. */
export async function passwordOf({ password }: PasswordSource, limits: CallOptions): Promise<string> {
  if (typeof password !== 'function') return password;
  const result: unknown = await bounded(systemClock, limits, 'rejected', async () => await password()).catch(
    (error: unknown) => {
      throw invalid(`auth.password() failed: ${messageOf(error)}`, error);
    },
  );
  // The message omits the value, which may contain a password.
  if (typeof result !== 'string') throw invalid(`auth.password() must return a string, not ${typeof result}`);
  return result;
}
