/**
 * Locks: one process at a time.
 *
 * A lock alone cannot stop a paused process, which may wake up and write after losing the lock.
 * To prevent this, pass the lock to each write as `fence`: the store then rejects the write if the lock has been lost.
 */
import { checks } from '../arguments/kinds.js';
import { STORE_CLOSED, StoreError } from '../common/errors.js';
import type { BasicStore } from '../store/basic-store.js';
import { TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

/** A lock held by this process. `signal` is aborted before another process can acquire the lock. Call `release()` to unlock. */
export type Lock = Turn;

export type LockOptions = TurnOptions;

/** Callback that runs while the lock is held. Pass `lock.signal` to anything that must stop if the lock is lost. */
export type LockedWork<Result> = (lock: Lock) => Result | PromiseLike<Result>;

export async function lock(store: BasicStore, name: string, options?: LockOptions): Promise<Lock> {
  return await takeTurn(store, checks.name('name', name), checks.optionsOf('lock', options, TURN));
}

/** Runs `work`, then releases the lock. Rejects with `lock-lost` if the lock was lost before the work finished. */
export async function during<Result>(turn: Turn, work: LockedWork<Result>): Promise<Result> {
  let isLost: boolean;
  let result: Result;
  try {
    result = await work(turn);
    isLost = turn.signal.aborted && turn.signal.reason !== STORE_CLOSED;
  } finally {
    await turn.release();
  }
  if (!isLost) return result;
  const message = `${turn.name} was lost while the work went on; others may have worked at the same time`;
  throw new StoreError('lock-lost', 'rejected', message, { cause: turn.signal.reason });
}
