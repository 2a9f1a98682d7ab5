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

import type { OptionChecks } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import { StoreError } from '../common/errors.js';
import { keyIdOf, octets } from '../common/octets.js';
import type { BasicStore } from '../store/basic-store.js';
import { follow } from './follow.js';
import { encodeParticipant } from './participant.js';
import { abandon, acquire, HOLD_CHECKS, type HoldOptions, queueOf, withWaitTimeout } from './wait-queue.js';
import type { WaitQueueEntry } from './wait-queue-entry.js';

export interface BarrierOptions extends HoldOptions {
  /** Number of processes that must have arrived. */
  readonly count: number;
}

const BARRIER_CHECKS: OptionChecks<BarrierOptions> = { ...HOLD_CHECKS, count: checks.integer(1) };
const NOT_ARRIVED_MESSAGE = 'still waiting for other participants';

/** Maximum number of barriers whose last round a store remembers. */
const ROUNDS_MAX = 10_000;
/** For each store, the revision of the last arrival in the round that it has left, by name, oldest first. */
const LEFT_ROUNDS = new WeakMap<BasicStore, Map<string, number>>();

/** Resolves when `count` processes are at the barrier. To leave the barrier, call release() on the result. */
export async function barrier(store: BasicStore, name: string, options: BarrierOptions): Promise<WaitQueueEntry> {
  const { count, ...holdOptions } = checks.optionsOf('barrier', options, BARRIER_CHECKS);
  const settings = {
    count: BARRIER_CHECKS.count('count', count),
    mayWait: holdOptions.waitMs !== 0,
    leftRevision: LEFT_ROUNDS.get(store)?.get(name) ?? 0,
  };

  return await withWaitTimeout(store, checks.name('name', name), holdOptions, async (signal, onWaiting) => {
    // Mark this process as waiting before its first request. If `waitMs` runs out, the error is then `conflict` even if
    // the store has not responded yet.
    if (holdOptions.deadlineMs === undefined) onWaiting(NOT_ARRIVED_MESSAGE);

    for (;;) {
      const arrival = { ...holdOptions, waitMs: settings.mayWait ? Infinity : 0, signal };
      const value = encodeParticipant(store, 'barrier', settings.count);
      const arrived = await acquire(store, name, arrival, { holdersMax: Infinity, value });
      onWaiting(NOT_ARRIVED_MESSAGE);
      if (await waitUntilOpen(store, arrived, settings, signal)) return arrived;
    }
  });
}

interface BarrierSettings {
  readonly count: number;
  readonly mayWait: boolean;
  /** Revision up to which the arrivals belong to a round that this store has left. */
  readonly leftRevision: number;
}

function leaveRound(store: BasicStore, name: string, revision: number): void {
  const rounds = LEFT_ROUNDS.get(store) ?? new Map<string, number>();
  LEFT_ROUNDS.set(store, rounds);
  rounds.delete(name);
  rounds.set(name, revision);
  if (rounds.size > ROUNDS_MAX) rounds.delete(rounds.keys().next().value as string);
}

/**
 * Waits until enough processes have arrived at the barrier. On failure, deletes the key that marks this process's
 * arrival.
 *
 * Returns false if that key has disappeared in the meantime. The process must then rejoin the barrier.
 */
async function waitUntilOpen(
  store: BasicStore,
  arrived: WaitQueueEntry,
  settings: BarrierSettings,
  signal: AbortSignal,
): Promise<boolean> {
  const { name } = arrived;
  const own = keyIdOf(octets(arrived.key));
  // A cluster that has started afresh counts its revisions from 1 again.
  const leftRevision = settings.leftRevision < arrived.revision ? settings.leftRevision : 0;
  let isOpen = false;

  try {
    // Follow the barrier's keys from the revision at which this process arrived. The current keys are not enough: the
    // barrier may have opened meanwhile, and some processes may already have left.
    for await (const { state } of follow(store, { prefix: `${name}/` }, { signal, revision: arrived.revision })) {
      if (state.get(own)?.createRevision !== arrived.revision) return false;
      const arrivals = state.size < settings.count ? [] : queueOf(name, state.values());
      const last = arrivals.filter(({ createRevision }) => createRevision > leftRevision)[settings.count - 1];
      if (last !== undefined) {
        isOpen = true;
        arrived.onRelease = () => leaveRound(store, name, Math.max(last.createRevision, arrived.revision));
        return true;
      }
      if (!settings.mayWait) throw new StoreError('conflict', 'rejected', `${name}: ${NOT_ARRIVED_MESSAGE}`);
    }
    throw signal.reason;
  } finally {
    if (!isOpen) await abandon(store, arrived);
  }
}
