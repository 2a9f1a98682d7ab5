/**
 * Barriers: processes wait for each other.
 *
 * Each arriving process writes a key with a lease, and the barrier opens when `count` keys exist. Every process watches all changes in
 * order, so it sees the barrier open even if some processes leave right afterwards.
 *
 * The barrier stays open as long as `count` keys exist, so a restarted process can pass again. In a loop, use a new barrier name for each
 * iteration.
 */

import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { StoreError } from '../common/errors.js';
import { idOf, octets } from '../common/octets.js';
import type { BasicStore } from '../store/basic-store.js';
import { follow } from './follow.js';
import { participantOf } from './participant.js';
import type { WaitQueuePlace } from './place.js';
import { abandon, acquire, HOLD, type HoldOptions, patiently, queueOf } from './wait-queue.js';

export interface BarrierOptions extends HoldOptions {
  /** Number of processes that must have arrived. */
  readonly count: number;
}

const BARRIER: Table<BarrierOptions> = { ...HOLD, count: checks.integer(1) };
const MISSING = 'others have not arrived';

/** Resolves when `count` processes are at the barrier. To leave the barrier, call release() on the result. */
export async function barrier(store: BasicStore, name: string, options: BarrierOptions): Promise<WaitQueuePlace> {
  const { count, ...holdOptions } = checks.optionsOf('barrier', options, BARRIER);
  const round = {
    count: BARRIER.count('count', count),
    isPatient: holdOptions.waitMs !== 0,
  };
  return await patiently(store, checks.name('name', name), holdOptions, async (signal, waits) => {
    // Mark this process as waiting before its first request. If `waitMs` runs out, the error is then `conflict` even if the store has not
    // responded yet.
    if (holdOptions.deadlineMs === undefined) waits(MISSING);
    for (;;) {
      const arrival = { ...holdOptions, waitMs: round.isPatient ? Infinity : 0, signal };
      const value = participantOf(store, 'barrier', round.count);
      const arrived = await acquire(store, name, arrival, { holdersMax: Infinity, value });
      waits(MISSING);
      if (await pass(store, arrived, round, signal)) return arrived;
    }
  });
}

interface Round {
  readonly count: number;
  readonly isPatient: boolean;
}

/**
 * Waits until enough processes have arrived at the barrier. On failure, deletes the key that marks this process's arrival.
 *
 * Returns false if that key has disappeared in the meantime. The process must then rejoin the barrier.
 */
async function pass(store: BasicStore, arrived: WaitQueuePlace, round: Round, signal: AbortSignal): Promise<boolean> {
  const { name } = arrived;
  const own = idOf(octets(arrived.key));
  let isOpen = false;
  try {
    // Follow the barrier's keys from the revision at which this process arrived. The current keys are not enough: the barrier may have
    // opened meanwhile, and some processes may already have left.
    for await (const { state } of follow(store, { prefix: `${name}/` }, { signal, revision: arrived.revision })) {
      if (state.get(own)?.createRevision !== arrived.revision) return false;
      isOpen = state.size >= round.count && queueOf(name, state.values()).length >= round.count;
      if (isOpen) return true;
      if (!round.isPatient) throw new StoreError('conflict', 'rejected', `${name}: ${MISSING}`);
    }
    throw signal.reason;
  } finally {
    if (!isOpen) await abandon(store, arrived);
  }
}
