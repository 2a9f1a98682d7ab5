/**
 * Counts the memory that each user's idempotency markers (`once`) take. A marker belongs to the user who asked for its
 * lease.
 *
 * The count follows from the store's state, so every member has it, also after loading a snapshot. It may still include
 * markers that a range deletion has not detached yet. Members therefore differ, and the count must never affect a
 * command's result.
 */
import type { Key } from '../model/types.js';

export const ONCE_MARKER_PREFIX = 'quorate/once/';

/** Approximate memory of an idempotency marker with a small value, without its key. */
const MARKER_BYTES = 128;
/** The part of MARKER_BYTES that is on the heap. */
const MARKER_HEAP_BYTES = 64;
/**
 * Longest record (a value and its header) that MARKER_BYTES covers. Most markers have such a record, and need no entry
 * in a map.
 */
const SMALL_RECORD_BYTES = 48;

export interface MarkerUsage {
  bytes: number;
  heapBytes: number;
}

export function markerUsageOf(key: Key, recordBytes: number): MarkerUsage {
  const largeBytes = recordBytes > SMALL_RECORD_BYTES ? recordBytes : 0;
  return { bytes: MARKER_BYTES + key.length + largeBytes, heapBytes: MARKER_HEAP_BYTES + key.length };
}

/**
 * Tracks the memory of one lease's idempotency markers. Each change also updates `total`, which all leases of the user
 * share.
 */
export class MarkerUsageTracker {
  readonly #userUsage: MarkerUsage;
  readonly #leaseUsage: MarkerUsage = { bytes: 0, heapBytes: 0 };
  readonly #largeRecords = new Map<Key, number>();

  constructor(total: MarkerUsage) {
    this.#userUsage = total;
  }

  add(key: Key, recordBytes: number): void {
    if (recordBytes > SMALL_RECORD_BYTES) this.#largeRecords.set(key, recordBytes);
    this.#count(markerUsageOf(key, recordBytes), 1);
  }

  remove(key: Key): void {
    this.#count(markerUsageOf(key, this.#largeRecords.get(key) ?? 0), -1);
    this.#largeRecords.delete(key);
  }

  clear(): void {
    this.#count({ ...this.#leaseUsage }, -1);
    this.#largeRecords.clear();
  }

  #count({ bytes, heapBytes }: MarkerUsage, sign: 1 | -1): void {
    for (const use of [this.#leaseUsage, this.#userUsage]) {
      use.bytes += sign * bytes;
      use.heapBytes += sign * heapBytes;
    }
  }
}
