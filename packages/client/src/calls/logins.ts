/**
 * Logs a client in, and decides what a refused password means.
 *
 * A password changes in two places, the cluster and the application's secret, and never in both at once. So once a
 * password function has worked, a failed login is a transient error: calls, watches and recipes (locks, queues) keep
 * retrying. Any other refused password fails the calls.
 */
import { systemClock } from '@quorate/api';
import { backoffMs } from '@quorate/common/backoff';
import { messageOf } from '@quorate/common/message-of';
import { GRPC_CODES } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { pause } from '@quorate/store/common';
import { type PasswordSource, passwordOf } from '../common/password.js';
import type { Token } from './tokens.js';
import { UnaryAttemptFailure } from './unary.js';

/**
 * Pause between a failed login and the next, which doubles up to PAUSE_MS_MAX. Without it, each call would cost the
 * server a login.
 */
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 1_000;

type Authenticate = (request: { name: string; password: string }) => Promise<{ readonly token: string }>;

export class Logins {
  readonly #credentials: PasswordSource;
  readonly #limits: { readonly deadlineMs: number; readonly signal: AbortSignal };
  #hasLoggedIn = false;
  /** Number of failures since the last success. */
  #failures = 0;
  #nextLoginAtMs = 0;

  constructor(login: PasswordSource, deadlineMs: number, closing: AbortSignal) {
    this.#credentials = login;
    this.#limits = { deadlineMs, signal: closing };
  }

  async logIn(authenticate: Authenticate): Promise<Token> {
    const waitMs = this.#nextLoginAtMs - performance.now();
    if (waitMs > 0) await pause(systemClock, waitMs, this.#limits.signal);

    let token: Token;
    try {
      ({ token } = await authenticate({
        name: this.#credentials.user,
        password: await passwordOf(this.#credentials, this.#limits),
      }));
    } catch (error) {
      const refusal = error instanceof UnaryAttemptFailure ? refusalOf(error.failure) : undefined;
      if (refusal === undefined || refusal === 'AuthFailed') throw this.#recordFailure(error);
      if (refusal !== 'AuthNotEnabled') throw error;
    }

    this.#hasLoggedIn = true;
    this.#failures = 0;
    return token;
  }

  /** Records a wrong or missing password, delays the next login, and returns the error for the waiting calls. */
  #recordFailure(cause: unknown): unknown {
    this.#nextLoginAtMs = performance.now() + backoffMs(this.#failures++, PAUSE_MS, PAUSE_MS_MAX);
    if (!this.#hasLoggedIn || typeof this.#credentials.password === 'string' || this.#limits.signal.aborted) {
      return cause;
    }
    const message = `the user ${JSON.stringify(this.#credentials.user)} is waiting for a valid password: ${messageOf(cause)}`;
    // Emit a warning, because a program that only watches has no failing call to report the bad password.
    if (this.#failures === 1) process.emitWarning(message, { code: 'QUORATE_BACKGROUND' });
    return new UnaryAttemptFailure({ grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'unsent' }, undefined);
  }
}
