/** Semaphores: locks that up to `count` processes can hold at a time. */

import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { encodeParticipant } from './participant.js';
import { acquire, HOLD_CHECKS, type HoldOptions } from './wait-queue.js';
import type { WaitQueueEntry } from './wait-queue-entry.js';

export interface SemaphoreOptions extends HoldOptions {
  /** Maximum number of concurrent holders. All processes must pass the same value. */
  readonly count: number;
}

const SEMAPHORE_CHECKS: OptionChecks<SemaphoreOptions> = { ...HOLD_CHECKS, count: checks.integer(1) };

export async function semaphore(store: BasicStore, name: string, options: SemaphoreOptions): Promise<WaitQueueEntry> {
  const { count, ...holdOptions } = checks.optionsOf('semaphore', options, SEMAPHORE_CHECKS);
  checks.name('name', name);
  const holdersMax = SEMAPHORE_CHECKS.count('count', count);
  return await acquire(store, name, holdOptions, {
    holdersMax,
    value: encodeParticipant(store, 'semaphore', holdersMax),
  });
}
