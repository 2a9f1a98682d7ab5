/** Ends calls at their deadline or when their signal is aborted. */
import type { Clock } from './clock.js';
import { type Outcome, StoreError } from './errors.js';
import { linked } from './signals.js';

/** A call's timeout and abort signal. */
export interface Bounds {
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
}

/**
 * Shares one deadline across several requests. Call the returned function before each request to get the remaining time and the signal.
 */
export function budget(clock: Clock, { deadlineMs, signal }: Bounds): () => Bounds {
  const endMs = clock.nowMs() + (deadlineMs ?? Infinity);
  return () => ({
    ...(deadlineMs === undefined ? {} : { deadlineMs: Math.max(0, endMs - clock.nowMs()) }),
    ...(signal === undefined ? {} : { signal }),
  });
}

/**
 * Runs `work`, and rejects on timeout or abort. The work itself is not cancelled.
 *
 * The timeout or abort error includes `outcome`, which tells the caller whether the request may have been applied.
 */
export async function bounded<Result>(
  clock: Clock,
  { deadlineMs = Infinity, signal }: Bounds,
  outcome: Outcome,
  work: () => Promise<Result>,
): Promise<Result> {
  if (deadlineMs === Infinity && signal === undefined) return await work();
  const ends = linked(signal);
  const late = (known: Outcome): StoreError => new StoreError('timeout', known, `no response within ${deadlineMs} ms`);
  const ended = (known: Outcome): StoreError =>
    ends.signal.reason instanceof StoreError && signal?.aborted !== true
      ? ends.signal.reason
      : new StoreError('cancelled', known, 'the caller has ended this call', { cause: ends.signal.reason });
  if (ends.signal.aborted) throw ended('rejected');
  if (deadlineMs <= 0) throw late('rejected');
  const stopTimer = deadlineMs === Infinity ? () => {} : clock.after(deadlineMs, () => ends.abort(late(outcome)));
  try {
    return await new Promise((resolve, reject) => {
      ends.signal.addEventListener('abort', () => reject(ended(outcome)), { once: true });
      work().then(resolve, reject);
    });
  } finally {
    stopTimer();
    ends.end();
  }
}
