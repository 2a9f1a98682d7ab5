/** Semaphores: locks that up to `count` processes can hold at a time. */

import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import type { BasicStore } from '../store/basic-store.js';
import { TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

export interface SemaphoreOptions extends TurnOptions {
  /** Maximum number of concurrent holders. All processes must pass the same value. */
  readonly count: number;
}

const SEMAPHORE: Table<SemaphoreOptions> = { ...TURN, count: checks.integer(1) };

export async function semaphore(store: BasicStore, name: string, options: SemaphoreOptions): Promise<Turn> {
  const { count, ...turn } = checks.optionsOf('semaphore', options, SEMAPHORE);
  return await takeTurn(store, checks.name('name', name), turn, { holdersMax: SEMAPHORE.count('count', count) });
}
