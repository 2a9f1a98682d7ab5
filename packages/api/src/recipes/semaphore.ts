/** Semaphores: locks that up to `count` processes can hold at a time. */
import { name as nameOf, optionsOf, type Table, wholeNumber } from '../arguments/kinds.js';
import type { BasicStore } from '../store/basic-store.js';
import { TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

export interface SemaphoreOptions extends TurnOptions {
  /** Maximum number of concurrent holders. All processes must pass the same value. */
  readonly count: number;
}

const SEMAPHORE: Table<SemaphoreOptions> = { ...TURN, count: wholeNumber(1) };

export async function semaphore(store: BasicStore, name: string, options: SemaphoreOptions): Promise<Turn> {
  const { count, ...turn } = optionsOf('semaphore', options, SEMAPHORE);
  return await takeTurn(store, nameOf('name', name), turn, { holdersMax: SEMAPHORE.count('count', count) });
}
