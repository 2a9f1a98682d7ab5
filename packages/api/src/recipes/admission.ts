/**
 * Load shedding for locks: keeps excess callers out of an overloaded wait queue. Otherwise every waiter would reach the front just as it
 * times out, and the lock would pass to waiters that are leaving.
 */
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { cancelled, linked } from '../common/signals.js';
import { withCaller } from '../common/stacks.js';
import { Line } from '../common/turns.js';
import type { BasicStore } from '../store/basic-store.js';

/** A hold time above this fraction of a waiter's timeout is an outlier, which says nothing about the next holders' speed. */
const TURN_SHARE_MAX = 1 / 4;

interface Waiters {
  readonly line: Line;
  /** The time at which a waiter last became a holder, or the first waiter began to wait. */
  servedMs: number;
}

/** For each store and lock, the waiters that have a time limit. */
const WAITERS = new WeakMap<BasicStore, Map<string, Waiters>>();

/**
 * Runs `wait`, unless this process's earlier waiters show that the lock will not be free within `limitMs`. `wait` gets the milliseconds of
 * that limit which are already spent.
 */
export async function admitted<Result>(
  store: BasicStore,
  name: string,
  { limitMs, signal }: { readonly limitMs: number; readonly signal: AbortSignal | undefined },
  wait: (spentMs: number) => Promise<Result>,
): Promise<Result> {
  const { clock } = store;
  const all = WAITERS.get(store) ?? new Map<string, Waiters>();
  const found = all.get(name)?.line;
  const spentMs = found?.mayJoin(limitMs) === false ? found.recheckDelayMs(limitMs) : 0;
  if (spentMs > 0) {
    const ends = linked(signal, store.closing);
    await pause(clock, spentMs, ends.signal);
    ends.end();
    if (signal?.aborted === true) throw cancelled(signal);
    if (store.closing.aborted) throw withCaller(store.closing.reason);
  }
  const waiters = all.get(name) ?? { line: new Line(name), servedMs: clock.nowMs() };
  const { line } = waiters;
  if (!line.mayJoin(limitMs - spentMs))
    throw new StoreError(
      'conflict',
      'rejected',
      `${name}: too many callers are waiting to acquire it within ${limitMs} ms`,
    );
  WAITERS.set(store, all.set(name, waiters));
  line.callers.add(wait);
  try {
    const result = await wait(spentMs);
    const tookMs = clock.nowMs() - waiters.servedMs;
    if (tookMs > TURN_SHARE_MAX * limitMs) line.noteStall();
    else line.noteTurn(tookMs);
    waiters.servedMs = clock.nowMs();
    return result;
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'conflict') line.noteMiss(limitMs);
    throw error;
  } finally {
    line.callers.delete(wait);
    if (line.callers.size === 0) all.delete(name);
  }
}
