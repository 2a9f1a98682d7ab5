/** Tells how a store has ended, for the code that may open another in its place. */

import type { BasicStore } from './basic-store.js';

/** Marks the functions that keepStore() returns, in every copy of the library. */
export const KEPT_STORE: unique symbol = Symbol.for('quorate.keptStore');

/** Whether the store has stopped without close(), as a member does on a full disk. Only such a stop has a cause. */
export function hasStoppedByItself(store: BasicStore): boolean {
  return store.closed.aborted && (store.closed.reason as Error | undefined)?.cause !== undefined;
}

/** Returns the error of a member that has stopped because its files were moved or removed. */
export function fileLossOf(store: BasicStore): Error | undefined {
  return (store as { readonly fileLoss?: Error | undefined }).fileLoss;
}

/** Returns the id of an embedded member's cluster. A directory that starts empty gets a new id. */
export function clusterIdOf(store: BasicStore): number | undefined {
  return (store as { readonly cluster?: { status?(): { readonly clusterId: number } } }).cluster?.status?.().clusterId;
}
