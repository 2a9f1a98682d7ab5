/**
 * Barriers: processes wait for each other.
 *
 * Each process writes a leased key, and all processes see the same changes in the same order. So every process sees the last arrival, even
 * if others have already left.
 */
import { name as nameOf, optionsOf, type Table, wholeNumber } from '../arguments/kinds.js';
import type { BasicStore } from '../store/basic-store.js';
import { follow } from './follow.js';
import { abandon, lineOf, patiently, TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

export interface BarrierOptions extends TurnOptions {
  /** Number of processes that must have arrived. */
  readonly count: number;
}

const BARRIER: Table<BarrierOptions> = { ...TURN, count: wholeNumber(1) };

/** Resolves when `count` processes are at the barrier. Release the result when this process leaves it. */
export async function barrier(store: BasicStore, name: string, options: BarrierOptions): Promise<Turn> {
  const { count, ...turn } = optionsOf('barrier', options, BARRIER);
  const wanted = BARRIER.count('count', count);
  return await patiently(store, nameOf('name', name), turn, async (signal, waits) => {
    waits('others have not arrived');
    const place = await takeTurn(store, name, { ...turn, signal }, { places: Infinity });
    let isOpen = false;
    try {
      // Start at the revision of this process's arrival, because others may have arrived and left since then.
      for await (const { state } of follow(store, { prefix: `${name}/` }, { signal, revision: place.revision })) {
        isOpen = lineOf(name, state.values()).length >= wanted;
        if (isOpen) return place;
      }
      throw signal.reason;
    } finally {
      if (!isOpen) await abandon(store, place);
    }
  });
}
