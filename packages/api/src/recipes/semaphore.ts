/** Semaphores: locks that up to `count` processes can hold at a time. */

import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import type { BasicStore } from '../store/basic-store.js';
import { participantOf } from './participant.js';
import type { WaitQueuePlace } from './place.js';
import { acquire, HOLD, type HoldOptions } from './wait-queue.js';

export interface SemaphoreOptions extends HoldOptions {
  /** Maximum number of concurrent holders. All processes must pass the same value. */
  readonly count: number;
}

const SEMAPHORE: Table<SemaphoreOptions> = { ...HOLD, count: checks.integer(1) };

export async function semaphore(store: BasicStore, name: string, options: SemaphoreOptions): Promise<WaitQueuePlace> {
  const { count, ...holdOptions } = checks.optionsOf('semaphore', options, SEMAPHORE);
  checks.name('name', name);
  const holdersMax = SEMAPHORE.count('count', count);
  return await acquire(store, name, holdOptions, { holdersMax, value: participantOf(store, 'semaphore', holdersMax) });
}
