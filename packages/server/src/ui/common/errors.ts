/** The errors of the web page's calls, and their HTTP statuses. */
import { type ErrorKind, StoreError } from '@quorate/api';
import { PasswordsBusyError } from '@quorate/io/passwords';
import type { ErrorBody } from '@quorate/ui/protocol/common';

type Extras = Pick<ErrorBody['error'], 'outcome' | 'details' | 'retryAfterMs'>;

/**
 * A call may throw this error or a StoreError. Any other error is a bug, which the server logs and the caller does not
 * see.
 */
export class CallError extends Error {
  readonly status: number;
  readonly code: string;
  readonly extras: Extras;

  constructor(status: number, code: string, message: string, extras: Extras = {}) {
    super(message);
    this.name = 'CallError';
    this.status = status;
    this.code = code;
    this.extras = extras;
  }

  get body(): ErrorBody {
    return { error: { code: this.code, message: this.message, ...this.extras } };
  }
}

export function invalid(message: string): CallError {
  return new CallError(400, 'invalid-argument', message);
}

export function notFound(message: string): CallError {
  return new CallError(404, 'not-found', message);
}

/** `details` reaches the page, which shows what has changed. */
export function conflict(message: string, details?: unknown): CallError {
  return new CallError(409, 'conflict', message, { details });
}

const STATUSES: Readonly<Record<ErrorKind, number>> = {
  invalid: 400,
  denied: 403,
  conflict: 409,
  'lock-lost': 409,
  cancelled: 503,
  unavailable: 503,
  'outcome-unknown': 504,
  'no-space': 507,
};

/** Converts an expected error to a CallError. Returns undefined for any other error, which is a bug. */
export function callErrorOf(error: unknown): CallError | undefined {
  if (error instanceof CallError) return error;
  if (error instanceof PasswordsBusyError) return new CallError(503, 'busy', error.message, { retryAfterMs: 1000 });
  if (!(error instanceof StoreError)) return undefined;
  const extras: Extras = error.outcome === 'unknown' ? { outcome: 'unknown' } : {};
  return new CallError(STATUSES[error.kind], error.code, error.message, extras);
}
