/**
 * Retries a write that lost its response and had no request id: with etcd, in a browser, or below cluster version 7. Only the backend
 * retries a deduplicated write, because a retry from a higher layer would get a new request id
 * (docs/internals/decisions/0041-client-sessions.md).
 */
import { type Bounds, budget } from './bounds.js';
import type { Clock } from './clock.js';
import { StoreError } from './errors.js';

/** A global symbol, because a framework adapter and its store may come from different bundles. */
const NUMBERED = Symbol.for('quorate.numbered');

/** Tags the error of a deduplicated write, which the backend has already retried, so that withFallback() does not retry it. */
export function numbered(error: unknown): unknown {
  if (error instanceof StoreError && error.outcome === 'unknown')
    Object.defineProperty(error, NUMBERED, { value: true });
  return error;
}

export interface Written<Result> {
  readonly result: Result;
  /** The error of the first attempt, if that attempt may have been applied. */
  readonly doubt: StoreError | undefined;
  /** Returns the call's remaining time and its signal. */
  readonly left: () => Bounds;
}

/** Runs a write that is safe to repeat, and retries if its outcome is unknown. If no retry succeeds, throws the first attempt's error. */
export async function withFallback<Result>(
  { clock, callTimeoutMs }: { readonly clock: Clock; readonly callTimeoutMs?: number | undefined },
  call: Bounds,
  write: (bounds: Bounds, isRepeated: boolean) => Promise<Result>,
  repeatsMax: number = 3,
): Promise<Written<Result>> {
  const deadlineMs = call.deadlineMs ?? callTimeoutMs;
  const left = budget(clock, deadlineMs === undefined ? call : { ...call, deadlineMs });
  let doubt: StoreError | undefined;
  for (let repeats = 0; ; repeats += 1) {
    try {
      // The first attempt leaves the default deadline to the backend, which needs no timer for it.
      return { result: await write(repeats === 0 ? call : left(), repeats > 0), doubt, left };
    } catch (error) {
      if (!(error instanceof StoreError) || error.outcome !== 'unknown') throw doubt ?? error;
      doubt ??= error;
      const isLate = deadlineMs === undefined && error.code === 'timeout';
      if (NUMBERED in error || isLate || repeats === repeatsMax) throw doubt;
    }
  }
}
