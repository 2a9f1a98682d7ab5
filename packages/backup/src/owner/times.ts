/** The time limits that a backup's owner and a restore agree on (format/owner-notes.ts), and their clocks. */

import type { Clock, EventLoop, WallClock } from '@quorate/io';
import { onAbort } from '@quorate/runtime/on-abort';
import { RETRY_POLICY, timeoutMessage } from '../bucket/retrying-bucket.js';
import { BucketError } from '../common/errors.js';
import type { Archive } from '../format/archive.js';

/** In milliseconds. */
export const OWNER_TIMES = {
  /** Between two looks of a member at the bucket. */
  lookMs: 5_000,
  /** How long a member that must look waits for one request, before it serves without the response. */
  patienceMs: 3_000,
  /** A member that has not looked for this long, as after a freeze, looks before it serves again. */
  lookValidMs: 10_000,
  /** A run that has not answered for this long counts as crashed. It must exceed `lookValidMs`. */
  silenceMs: 15_000,
  /** How long a start waits for requests that it can do without. */
  startTimeoutMs: 5_000,
} as const;

export interface OwnerIo {
  /** It must retry its requests, because only then do they end with their signal. */
  readonly archive: Archive;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly loop: Pick<EventLoop, 'timer'>;
}

/** Adds retries that report nothing, for a caller that goes on without the bucket. */
export function withQuietRetries(io: OwnerIo): OwnerIo {
  const after = (forMs: number, fire: () => void): (() => void) => {
    const timer = io.loop.timer(fire);
    timer.start(forMs);
    return () => timer.stop();
  };
  const hooks = { nowMs: () => io.clock.nowMs(), after, onDelay: () => {} };
  // The listings are short, and one that hangs holds up the member's next look.
  return { ...io, archive: io.archive.withRetries({ ...RETRY_POLICY, readTimeoutMs: 10_000 }, hooks) };
}

/** Calls `run` with a signal that aborts after `limitMs`, with `outer`, and when `run` has ended. */
export async function within<Result>(
  { loop }: Pick<OwnerIo, 'loop'>,
  limitMs: number,
  run: (signal: AbortSignal) => Promise<Result>,
  outer?: AbortSignal,
): Promise<Result> {
  const limit = new AbortController();
  const forget = onAbort(outer, () => limit.abort(outer?.reason));
  const timer = loop.timer(() => limit.abort(new BucketError('unavailable', timeoutMessage(limitMs))));
  timer.start(limitMs);
  try {
    return await run(limit.signal);
  } finally {
    forget();
    timer.stop();
    limit.abort();
  }
}
