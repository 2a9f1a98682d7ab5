/**
 * Load shedding for locks: keeps excess callers out of an overloaded wait queue. Otherwise every waiter would reach the
 * front just as it times out, and the lock would pass to waiters that are leaving.
 */

import type { BasicStore } from '@quorate/store/basic-store';
import { pause } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { cancelledError, linkSignals } from '@quorate/store/common/signals';
import { withCallerStack } from '@quorate/store/common/stacks';
import { LocalWaitQueue } from '@quorate/store/contention/local-locks';

/**
 * A hold time above this fraction of a waiter's timeout is an outlier, which says nothing about the next holders'
 * speed.
 */
const HOLD_SHARE_MAX = 1 / 4;

interface Waiters {
  readonly queue: LocalWaitQueue;
  /** The time at which a waiter last became a holder, or the first waiter began to wait. */
  lastAcquiredMs: number;
}

/** For each store and lock, the waiters that have a time limit. */
const WAITERS = new WeakMap<BasicStore, Map<string, Waiters>>();

/**
 * Runs `wait`, unless this process's earlier waiters show that the lock will not be free within `limitMs`. `wait` gets
 * the milliseconds of that limit which are already spent.
 */
export async function withLoadShedding<Result>(
  store: BasicStore,
  name: string,
  { limitMs, signal }: { readonly limitMs: number; readonly signal: AbortSignal | undefined },
  wait: (spentMs: number) => Promise<Result>,
): Promise<Result> {
  const { clock } = store;
  const all = WAITERS.get(store) ?? new Map<string, Waiters>();

  const found = all.get(name)?.queue;
  const spentMs = found?.mayJoin(limitMs) === false ? found.recheckDelayMs(limitMs) : 0;
  if (spentMs > 0) {
    const controller = linkSignals(signal, store.closing);
    await pause(clock, spentMs, controller.signal);
    controller.end();
    if (signal?.aborted === true) throw cancelledError(signal);
    if (store.closing.aborted) throw withCallerStack(store.closing.reason);
  }

  const waiters = all.get(name) ?? { queue: new LocalWaitQueue(name), lastAcquiredMs: clock.nowMs() };
  const { queue } = waiters;
  if (!queue.mayJoin(limitMs - spentMs)) {
    throw new StoreError(
      'conflict',
      'rejected',
      `cannot acquire ${name} within ${limitMs} ms: too many callers are waiting`,
    );
  }

  WAITERS.set(store, all.set(name, waiters));
  queue.callers.add(wait);
  try {
    const result = await wait(spentMs);
    const tookMs = clock.nowMs() - waiters.lastAcquiredMs;
    if (tookMs > HOLD_SHARE_MAX * limitMs) queue.resetTimeouts();
    else queue.recordHoldTime(tookMs);
    waiters.lastAcquiredMs = clock.nowMs();
    return result;
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'conflict') queue.recordTimeout(limitMs);
    throw error;
  } finally {
    queue.callers.delete(wait);
    if (queue.callers.size === 0) all.delete(name);
  }
}
