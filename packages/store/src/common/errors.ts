/** The error class for all store calls, whether the store runs in this process or on a server. */

import { messageOf } from '@quorate/common/message-of';
import type { EtcdErrorName, GrpcCodeName } from '@quorate/proto';
import { refusalOfInvalid } from '@quorate/proto/refusal-texts';
import type { RefusalCode } from '@quorate/proto/refusals';

/**
 * Whether a failed request was applied.
 * - `rejected`: not applied.
 * - `unknown`: may have been applied, or may be applied later.
 * - `invalid`: not applied, because the request is wrong.
 */
export type Outcome = 'rejected' | 'unknown' | 'invalid';

/**
 * The kinds of errors, for a `switch`:
 * - `invalid`: an argument is wrong. The message names the argument and says what is allowed.
 * - `conflict`: another client wrote first or holds the lock. Read again, or wait. With the code `out-of-bounds`, an
 *   increment would pass its `min` or `max`. With `input-differs`, a `once` id was used with another input.
 * - `lock-lost`: the lock of a fenced write has ended. Nothing was written.
 * - `unavailable`: no member could carry out the request. Nothing was written: try again.
 * - `outcome-unknown`: no response came in time, so a write may have been applied. Read to check, or retry if the write
 *   used `once`.
 * - `denied`: the user lacks the permission, or gave a wrong password.
 * - `no-space`: the store has reached its quota. Delete keys and compact.
 * - `cancelled`: the caller's signal ended the call. Nothing was written.
 */
export type ErrorKind =
  | 'invalid'
  | 'conflict'
  | 'lock-lost'
  | 'unavailable'
  | 'outcome-unknown'
  | 'denied'
  | 'no-space'
  | 'cancelled';

/** The precise cause of an error. Each code belongs to one broad category, the error's `kind`. */
export type ErrorCode = ErrorKind | keyof typeof KINDS;

/** The kind of each code. */
const KINDS = {
  invalid: 'invalid',
  'invalid-argument': 'invalid',
  'key-empty': 'invalid',
  'key-too-long': 'invalid',
  'value-too-long': 'invalid',
  'request-too-large': 'invalid',
  'answer-too-large': 'invalid',
  compacted: 'invalid',
  'cluster-changed': 'invalid',
  'future-revision': 'invalid',
  'lease-not-found': 'invalid',
  'member-not-found': 'invalid',
  'member-exists': 'invalid',
  'member-not-caught-up': 'invalid',
  'not-a-learner': 'invalid',
  'too-many-learners': 'invalid',
  'bad-transferee': 'invalid',
  'configuration-refused': 'invalid',
  'data-folder': 'invalid',
  conflict: 'conflict',
  'out-of-bounds': 'conflict',
  'input-differs': 'conflict',
  'lock-lost': 'lock-lost',
  denied: 'denied',
  'permission-denied': 'denied',
  'no-space': 'no-space',
  'too-many-keys': 'no-space',
  'outcome-unknown': 'outcome-unknown',
  cancelled: 'cancelled',
  unavailable: 'unavailable',
  'no-leader': 'unavailable',
  'not-leader': 'unavailable',
  timeout: 'unavailable',
  busy: 'unavailable',
  stopped: 'unavailable',
  removed: 'unavailable',
  disk: 'unavailable',
  corrupt: 'unavailable',
  'not-opened': 'unavailable',
  'not-enough-started': 'unavailable',
  unhealthy: 'unavailable',
} as const;

/** The error thrown by every failed call. `kind` is the broad category to handle, and `code` is the precise cause. */
export class StoreError extends Error {
  readonly code: ErrorCode;
  /** Whether the request was applied. */
  readonly outcome: Outcome;
  /** Oldest available revision. Set only when a watch failed because the revisions that it needs were compacted. */
  declare readonly compactRevision: number | undefined;
  /** Key of the refused increment, as text. Set only if `code` is `out-of-bounds`. */
  declare readonly key?: string;
  /** gRPC's status code. Set only if a request to a server, or to the host of a shared directory, has failed. */
  declare readonly grpcCode?: number;
  /** Name of `grpcCode`, such as `UNAVAILABLE`. An unrecognized code gives `UNKNOWN`. */
  declare readonly grpcName?: GrpcCodeName;
  /** Name of the matching etcd error, such as `LeaseNotFound`. Set only beside `grpcCode`, for a text of etcd. */
  declare readonly etcdName?: EtcdErrorName | undefined;
  /** Endpoint that the request was sent to. Set only beside `grpcCode`, for a request that was sent. */
  declare readonly endpoint?: string | undefined;
  /** @internal The protocol's code, which is finer than `code`. Read it with refusalIn(). */
  declare readonly refusal?: RefusalCode;

  constructor(code: ErrorCode, outcome: Outcome, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'StoreError';
    this.code = code;
    this.outcome = outcome;
  }

  /** The error's category, suitable for a `switch`. */
  get kind(): ErrorKind {
    return this.outcome === 'unknown' ? 'outcome-unknown' : KINDS[this.code];
  }
}

const IS_STORE_ERROR = Symbol.for('quorate.StoreError');

// A process may hold several copies of this class: Next.js bundles one for pages and one for route handlers.
// `instanceof StoreError` therefore accepts the errors of every copy.
Object.defineProperty(StoreError.prototype, IS_STORE_ERROR, { value: true });
Object.defineProperty(StoreError, Symbol.hasInstance, {
  value(this: unknown, error: unknown): boolean {
    if (this !== StoreError) return Function.prototype[Symbol.hasInstance].call(this, error);
    return typeof error === 'object' && error !== null && IS_STORE_ERROR in error;
  },
});

/** The error for calls made after close(). */
export const STORE_CLOSED: StoreError = new StoreError('stopped', 'rejected', 'the store was closed');

/** Makes the error for a wrong argument. */
export function invalid(message: string, cause?: unknown): StoreError {
  return new StoreError('invalid-argument', 'invalid', message, cause === undefined ? undefined : { cause });
}

/**
 * @internal Returns the protocol's code for the error of a write that was not applied, whether a server or an embedded
 * member refused it.
 */
export function refusalIn(error: unknown): RefusalCode | undefined {
  if (!(error instanceof StoreError) || error.outcome === 'unknown') return undefined;
  if (error.code === 'request-too-large') return 'RequestTooLarge';
  return error.code === 'configuration-refused' ? refusalOfInvalid(error.message) : error.refusal;
}

/**
 * @internal Whether a request was refused for its size or its number of operations. A server may have lower limits than
 * etcd's defaults.
 */
export function isTooLarge(error: unknown): boolean {
  const refusal = refusalIn(error);
  return refusal === 'RequestTooLarge' || refusal === 'TooManyOps';
}

/**
 * @internal Whether a read may succeed in smaller pages. A server reports a response for which it has no room as
 * `busy`.
 */
export function mayNeedSmallerPages(error: unknown): boolean {
  if (!(error instanceof StoreError)) return false;
  return error.refusal === 'AnswerTooLarge' || (error.code === 'busy' && error.refusal !== 'RateLimited');
}

/** @internal Replaces an error's message in place. The error thus keeps its optional fields. */
export function withMessage(error: StoreError, replacement: string): StoreError {
  const { message, stack } = error;
  error.message = replacement;
  if (typeof stack === 'string') error.stack = stack.replace(message, () => replacement);
  return error;
}

/** @internal Extends an error's message in place. */
export function withDetail(error: StoreError, detail: string): StoreError {
  return withMessage(error, `${error.message}: ${detail}`);
}

/** Returns the error of a step that follows a write. The step's own error would say that nothing was written. */
export function errorAfterWrite(written: string, cause: unknown): StoreError {
  const code = cause instanceof StoreError ? cause.code : 'outcome-unknown';
  return new StoreError(code, 'unknown', `${written}, but the next step failed: ${messageOf(cause)}`, { cause });
}

/**
 * Whether a read might succeed alone: another read of its request may be forbidden, or all together may be too many or
 * too large.
 */
export function maySucceedAlone(error: unknown): boolean {
  if (!(error instanceof StoreError) || error.code === 'compacted' || error.refusal === 'RateLimited') return false;
  return error.kind === 'denied' || error.kind === 'invalid' || error.code === 'busy';
}
