/**
 * Logs a client in, and decides what a refused password means.
 *
 * A password changes in two places, the cluster and the application's secret, and never in both at once. So once a password function has
 * worked, a failed login is a transient error: calls, watches and recipes (locks, queues) keep retrying. Any other refused password fails
 * the calls.
 */
import { systemClock } from '@quorate/api';
import { backoffMs, messageOf, pause } from '@quorate/api/common';
import { GRPC_CODES } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { type PasswordSource, passwordOf } from '../common/password.js';
import type { Token } from './tokens.js';
import { AttemptFailure } from './unary.js';

/** Pause between a failed login and the next, which doubles up to PAUSE_MS_MAX. Without it, each call would cost the server a login. */
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 1_000;

type Authenticate = (request: { name: string; password: string }) => Promise<{ readonly token: string }>;

export class Logins {
  readonly #login: PasswordSource;
  readonly #limits: { readonly deadlineMs: number; readonly signal: AbortSignal };
  #hasWorked = false;
  /** Number of failures since the last success. */
  #failures = 0;
  #dueMs = 0;

  constructor(login: PasswordSource, deadlineMs: number, closing: AbortSignal) {
    this.#login = login;
    this.#limits = { deadlineMs, signal: closing };
  }

  async next(authenticate: Authenticate): Promise<Token> {
    const waitMs = this.#dueMs - performance.now();
    if (waitMs > 0) await pause(systemClock, waitMs, this.#limits.signal);
    let token: Token;
    try {
      ({ token } = await authenticate({
        name: this.#login.user,
        password: await passwordOf(this.#login, this.#limits),
      }));
    } catch (error) {
      const refusal = error instanceof AttemptFailure ? refusalOf(error.failure) : undefined;
      if (refusal === undefined || refusal === 'AuthFailed') throw this.#failed(error);
      if (refusal !== 'AuthNotEnabled') throw error;
    }
    this.#hasWorked = true;
    this.#failures = 0;
    return token;
  }

  /** Records a wrong or missing password, delays the next login, and returns the error for the waiting calls. */
  #failed(cause: unknown): unknown {
    this.#dueMs = performance.now() + backoffMs(this.#failures++, PAUSE_MS, PAUSE_MS_MAX);
    if (!this.#hasWorked || typeof this.#login.password === 'string' || this.#limits.signal.aborted) return cause;
    const message = `the user ${JSON.stringify(this.#login.user)} waits for a valid password: ${messageOf(cause)}`;
    // Emit a warning, because a program that only watches has no failing call to report the bad password.
    if (this.#failures === 1) process.emitWarning(message, { code: 'QUORATE_BACKGROUND' });
    return new AttemptFailure({ grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'unsent' }, undefined);
  }
}
