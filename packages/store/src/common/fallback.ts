/**
 * Retries a write that lost its response and had no request id: with etcd, in a browser, or below cluster version 7.
 * Only the backend retries a deduplicated write, because a retry from a higher layer would get a new request id
 * (docs/internals/decisions/client-sessions.md).
 */
import { type Bounds, shareDeadline } from './bounds.js';
import type { Clock } from './clock.js';
import { StoreError } from './errors.js';

/** A global symbol, because a framework adapter and its store may come from different bundles. */
const DEDUPLICATED = Symbol.for('quorate.numbered');

/**
 * Tags the error of a deduplicated write, which the backend has already retried, so that withFallback() does not retry
 * it.
 */
export function tagAsDeduplicated(error: unknown): unknown {
  if (error instanceof StoreError && error.outcome === 'unknown') {
    Object.defineProperty(error, DEDUPLICATED, { value: true });
  }
  return error;
}

export interface FallbackResult<Result> {
  readonly result: Result;
  /** The error of the first attempt, if that attempt may have been applied. */
  readonly unknownOutcome: StoreError | undefined;
  /** Returns the call's remaining time and its signal. */
  readonly remaining: () => Bounds;
}

/**
 * Runs a write that is safe to repeat, and retries if its outcome is unknown. If no retry succeeds, throws the first
 * attempt's error.
 */
export async function withFallback<Result>(
  { clock, callTimeoutMs }: { readonly clock: Clock; readonly callTimeoutMs?: number | undefined },
  call: Bounds,
  write: (bounds: Bounds, isRepeated: boolean) => Promise<Result>,
  repeatsMax: number = 3,
): Promise<FallbackResult<Result>> {
  const deadlineMs = call.deadlineMs ?? callTimeoutMs;
  const remaining = shareDeadline(clock, deadlineMs === undefined ? call : { ...call, deadlineMs });
  let unknownOutcome: StoreError | undefined;
  for (let repeats = 0; ; repeats += 1) {
    try {
      // The first attempt leaves the default deadline to the backend, which needs no timer for it.
      return { result: await write(repeats === 0 ? call : remaining(), repeats > 0), unknownOutcome, remaining };
    } catch (error) {
      if (!(error instanceof StoreError) || error.outcome !== 'unknown') throw unknownOutcome ?? error;
      unknownOutcome ??= error;
      const isLate = deadlineMs === undefined && error.code === 'timeout';
      if (DEDUPLICATED in error || isLate || repeats === repeatsMax) throw unknownOutcome;
    }
  }
}
