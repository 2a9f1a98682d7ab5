/**
 * Locks: one process at a time.
 *
 * A lock alone cannot stop a paused process, which may wake up and write after losing the lock.
 * To prevent this, pass the lock to each write as `fence`: the store then rejects the write if the lock has been lost.
 */
import { checks } from '@quorate/store/arguments/store-checks';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { encodeParticipant } from './participant.js';
import { acquire, HOLD_CHECKS, type Hold, type HoldOptions } from './wait-queue.js';
import type { WaitQueueEntry } from './wait-queue-entry.js';

/**
 * A lock held by this process. `signal` is aborted before another process can acquire the lock. Call `release()` to
 * unlock.
 */
export interface Lock extends Hold {}

export type LockOptions = HoldOptions;

/** Callback that runs while the lock is held. Pass `lock.signal` to anything that must stop if the lock is lost. */
export type LockedWork<Result> = (lock: Lock) => Result | PromiseLike<Result>;

export function lock(store: BasicStore, name: string, options?: LockOptions): Promise<WaitQueueEntry> {
  return acquire(store, checks.name('name', name), checks.optionsOf('lock', options, HOLD_CHECKS), {
    value: encodeParticipant(store, 'lock'),
  });
}

/** Runs `work`, then releases the lock. Rejects with `lock-lost` if the lock was lost before the work finished. */
export async function runWithLock<Result>(entry: WaitQueueEntry, work: LockedWork<Result>): Promise<Result> {
  let cause: unknown;
  let result: Result;
  try {
    result = await work(entry.toHandle());
    cause = entry.lossReason;
  } finally {
    await entry.release();
  }
  cause ??= entry.deletionError;
  if (cause === undefined) return result;
  const message = `${entry.name} was lost while its callback was running; another holder may have run at the same time`;
  throw new StoreError('lock-lost', 'rejected', message, { cause });
}
