/**
 * The one fallback for a write that has lost its response and had no session: at etcd, in a browser, or below cluster version 7. Only the
 * backend repeats a numbered write, because a repetition from above would get a new number (docs/internals/decisions/0041-client-sessions.md).
 */
import { type Bounds, budget } from './bounds.js';
import type { Clock } from './clock.js';
import { StoreError } from './errors.js';

/** An adapter and its store may come from different bundles. */
const NUMBERED = Symbol.for('quorate.numbered');

/** Marks the error of a numbered write, which the backend has repeated for as long as that could help. */
export function numbered(error: unknown): unknown {
  if (error instanceof StoreError && error.outcome === 'unknown')
    Object.defineProperty(error, NUMBERED, { value: true });
  return error;
}

export interface Written<Result> {
  readonly result: Result;
  /** The error of the first attempt, if that attempt may have been applied. */
  readonly doubt: StoreError | undefined;
  /** Returns what is left of the call's time. */
  readonly left: () => Bounds;
}

/** Runs a write that tolerates a repetition. If no repetition succeeds, the outcome stays unknown, whatever they have failed with. */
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
