/** Ends calls at their deadline or when their signal is aborted. */

import { onAbort } from '@quorate/runtime/on-abort';
import type { Clock } from './clock.js';
import { type Outcome, StoreError } from './errors.js';

/** A call's timeout and abort signal. */
export interface Bounds {
  readonly deadlineMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Shares one deadline across several requests. Call the returned function before each request to get the remaining time
 * and the signal.
 */
export function shareDeadline(clock: Clock, { deadlineMs, signal }: Bounds): () => Bounds {
  const endMs = clock.nowMs() + (deadlineMs ?? Infinity);
  return () => ({
    ...(deadlineMs === undefined ? {} : { deadlineMs: Math.max(0, endMs - clock.nowMs()) }),
    ...(signal === undefined ? {} : { signal }),
  });
}

/** Adds the cause to the message of a timeout, if the backend is waiting for the bucket that its store lives in. */
export function withBucketWait(
  backend: { readonly bucketWait?: (() => string | undefined) | undefined },
  message: string,
): string {
  const wait = backend.bucketWait?.();
  return wait === undefined ? message : `${message}: ${wait}`;
}

/**
 * Runs `work`, and rejects on timeout or abort. The work itself is not cancelled, and must reject instead of throwing.
 * It may call `restart` to reset the timeout.
 *
 * The timeout or abort error includes `outcome`, which tells the caller whether the request may have been applied.
 */
export function bounded<Result>(
  clock: Clock,
  { deadlineMs = Infinity, signal }: Bounds,
  outcome: Outcome,
  work: (restart?: () => void) => Promise<Result>,
): Promise<Result> {
  if (deadlineMs === Infinity && signal === undefined) return work();

  const timeoutError = (known: Outcome): StoreError =>
    new StoreError('timeout', known, `no response within ${deadlineMs} ms`);
  const abortError = (known: Outcome): StoreError =>
    new StoreError('cancelled', known, 'the caller aborted this call', { cause: signal?.reason });
  if (signal?.aborted === true) return Promise.reject(abortError('rejected'));
  if (deadlineMs <= 0) return Promise.reject(timeoutError('rejected'));

  return new Promise((resolve, reject) => {
    let stopTimer: (() => void) | undefined;
    let stopListening: (() => void) | undefined;
    const end = <Value>(settle: (value: Value) => void, value: Value): void => {
      stopTimer?.();
      stopTimer = undefined;
      stopListening?.();
      settle(value);
    };

    const expire = (): void => end(reject, timeoutError(outcome));
    const restart = (): void => {
      stopTimer?.();
      stopTimer &&= clock.after(deadlineMs, expire);
    };

    if (deadlineMs !== Infinity) stopTimer = clock.after(deadlineMs, expire);
    if (signal !== undefined) stopListening = onAbort(signal, () => end(reject, abortError(outcome)));
    work(restart).then(
      (result) => end(resolve, result),
      (error: unknown) => end(reject, error),
    );
  });
}
