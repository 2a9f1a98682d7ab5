/** Tells how a store has ended, for the code that may open another in its place. */

import type { BasicStore } from './basic-store.js';

/** Marks the functions that keepStore() returns, in every copy of the library. */
export const KEPT_STORE: unique symbol = Symbol.for('quorate.keptStore');

/** Whether the store has stopped without close(), as a member does on a full disk. Only such a stop has a cause. */
export function hasStoppedByItself(store: BasicStore): boolean {
  return store.closed.aborted && (store.closed.reason as Error | undefined)?.cause !== undefined;
}

/** Returns an error if the files of a stopped member were moved or removed, before or after its stop. */
export function fileLossOf(store: BasicStore): Error | undefined {
  return (store as { findFileLoss?(): Error | undefined }).findFileLoss?.();
}

/** Whether a member has stopped by itself, and the program has its directory open again. */
export function isReopened(store: BasicStore): boolean {
  return (store as { isReopened?: unknown }).isReopened === true;
}
