/** Defines a read-only view of the keyspace, and counts the keys in a range. */
import { EVERY_KEY_FROM } from './cursor.js';
import type { RecordReader } from './record.js';
import type { AheadMemory } from './results-ahead.js';
import { type Node, rank } from './tree.js';
import type { KeyRange, RangeOperation } from './types.js';

/** The state that a read sees: the current state, a frozen view, or the intermediate state of a transaction. */
export interface ReadView {
  readonly root: Node;
  readonly record: RecordReader;
  /** Revision that the response reports. */
  readonly revision: number;
  readonly compactRevision: number;
  /** Counts the memory used by read-ahead buffers. Absent if the whole read finishes in one event loop turn. */
  readonly aheadMemory?: AheadMemory;
  /** Compares two values. The default compares them byte by byte. */
  readonly compare?: ((left: Uint8Array, right: Uint8Array) => number) | undefined;
  /**
   * Counts the keys in a range at a past revision, without a scan. Returns undefined if that is not possible; the caller must then scan the
   * range.
   */
  readonly countAt?: (operation: RangeOperation) => number | undefined;
}

/** Number of live keys in the range at the latest revision. O(log n). */
export function countLatest(root: Node, range: KeyRange): number {
  if (range.rangeEnd === EVERY_KEY_FROM) return root.live - rank(root, range.key);
  const end = range.rangeEnd ?? `${range.key}\0`;
  return range.key < end ? rank(root, end) - rank(root, range.key) : 0;
}
