/** The settings of a store, and the CPU costs of its operations in equivalent bytes of log (see write/cost.ts). */

export interface StoreOptions {
  /** Enables SINCE.sharedKeyLeases at any cluster version. Only for a store that is not replicated. */
  readonly sharesKeyLeases?: boolean;
  /** Size of each slab (a memory block for values), in bytes; default 1 MiB. It affects only memory layout. */
  readonly slabBytes?: number;
  /**
   * Maximum number of operations in a transaction [E10]; default TXN_OPERATIONS_MAX. Only tests may set this option,
   * because all members need the same limit.
   */
  readonly txnOperationsMax?: number;
  /** Bytes that readers may hold (readers.ts); default 256 MiB. A replica derives this limit from its quota instead. */
  readonly slowReadersBytesMax?: number;
  /** If true (the default), apply() returns events. Turn this off while there are no watchers. */
  readonly collectEvents?: boolean;
  /**
   * A deletion of at least this many keys may be lazy: it marks the keys as deleted and writes their tombstones later
   * (lazy-deletion.ts). Responses do not depend on this option.
   */
  readonly markedKeysMin?: number;
}

/** Cost of each key that a deletion removes individually, in equivalent bytes of log. */
export const DELETE_WORK_BYTES = 64;
/**
 * Cost of each tombstone of a lazy deletion, in equivalent bytes of log. A later put of one key may write the
 * tombstones of a whole leaf.
 */
export const LAZY_TOMBSTONE_WORK_BYTES = 8;
/** Cost of each key that a range comparison visits, in equivalent bytes of log. */
export const COMPARE_WORK_BYTES = 4;
/** Cost of checking the permission on one key of a lease, in equivalent bytes of log. */
export const PERMISSION_WORK_BYTES = 16;
