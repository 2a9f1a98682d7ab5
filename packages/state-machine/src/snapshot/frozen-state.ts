/** The part of a store that a snapshot, a hash or an export reads. */
import type { Node } from '../keyspace/tree.js';
import type { Versions } from '../keyspace/versions.js';

/** A point-in-time state of the store, as read by a frozen view or by a hash computation. */
export interface FrozenStoreState {
  readonly root: Node;
  readonly versions: Versions;
  readonly revision: number;
  readonly compactRevision: number;
  /**
   * Whether the view has been released. Reading a released view is an error, because its version handles may have been
   * reused.
   */
  readonly isReleased: () => boolean;
}
