/**
 * Barriers: processes wait for each other.
 *
 * Each arriving process writes a key with a lease, and the barrier opens when `count` keys exist. Every process watches
 * all changes in order, so it sees the barrier open even if some processes leave right afterwards.
 *
 * The barrier stays open as long as `count` keys exist, so a restarted process can pass again. A store that has passed
 * and released the barrier is in the next *round*, and no longer counts the arrivals that let it pass. In a loop, a
 * fast process would otherwise pass again and again while a slow one is still in its first step.
 */

import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { NOT_ARRIVED_MESSAGE, waitUntilOpen } from './barrier-round.js';
import { encodeParticipant } from './participant.js';
import { abandon, acquire, HOLD_CHECKS, type HoldOptions, withWaitTimeout } from './wait-queue.js';
import type { WaitQueueEntry } from './wait-queue-entry.js';

export interface BarrierOptions extends HoldOptions {
  /** Number of processes that must have arrived. */
  readonly count: number;
}

const BARRIER_CHECKS: OptionChecks<BarrierOptions> = { ...HOLD_CHECKS, count: checks.integer(1) };

/** Maximum number of barriers whose last round a store remembers. */
const ROUNDS_MAX = 10_000;
/** For each store, the revision of the last arrival in the round that it has left, by name, oldest first. */
const LEFT_ROUNDS = new WeakMap<BasicStore, Map<string, number>>();

/** Resolves when `count` processes are at the barrier. To leave the barrier, call release() on the result. */
export async function barrier(store: BasicStore, name: string, options: BarrierOptions): Promise<WaitQueueEntry> {
  const { count, ...holdOptions } = checks.optionsOf('barrier', options, BARRIER_CHECKS);
  const settings = { name, count: BARRIER_CHECKS.count('count', count), mayWait: holdOptions.waitMs !== 0 };
  const left = LEFT_ROUNDS.get(store)?.get(name) ?? 0;

  return await withWaitTimeout(store, checks.name('name', name), holdOptions, async (signal, onWaiting) => {
    // Mark this process as waiting before its first request. If `waitMs` runs out, the error is then `conflict` even if
    // the store has not responded yet.
    if (holdOptions.deadlineMs === undefined) onWaiting(NOT_ARRIVED_MESSAGE);

    for (;;) {
      const arrival = { ...holdOptions, waitMs: settings.mayWait ? Infinity : 0, signal };
      const value = encodeParticipant(store, 'barrier', settings.count);
      const arrived = await acquire(store, name, arrival, { holdersMax: Infinity, value });
      onWaiting(NOT_ARRIVED_MESSAGE);

      // A cluster that has started afresh counts its revisions from 1 again.
      const leftRevision = left < arrived.revision ? left : 0;
      let lastRevision: number | undefined;
      try {
        lastRevision = await waitUntilOpen(store, { ...settings, leftRevision }, arrived, signal);
      } finally {
        if (lastRevision === undefined) await abandon(store, arrived);
      }

      // A party whose key has disappeared arrives again.
      if (lastRevision === undefined) continue;
      const roundEnd = Math.max(lastRevision, arrived.revision);
      arrived.onRelease = () => leaveRound(store, name, roundEnd);
      return arrived;
    }
  });
}

function leaveRound(store: BasicStore, name: string, revision: number): void {
  const rounds = LEFT_ROUNDS.get(store) ?? new Map<string, number>();
  LEFT_ROUNDS.set(store, rounds);
  rounds.delete(name);
  rounds.set(name, revision);
  if (rounds.size > ROUNDS_MAX) rounds.delete(rounds.keys().next().value as string);
}
