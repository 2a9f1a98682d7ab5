/**
 * The registry of readers: everything that reads the store over several turns of the main loop, such as a list, a
 * snapshot, a hash or a delayed watch.
 *
 * Each reader states the revisions that it can read. The sweep (compaction.ts) frees every compacted version that none
 * of them can read, and pins the others (pins.ts). Pinned versions do not count towards the quota. They have a limit of
 * their own, and one rule enforces it: while the readers hold too much, the costliest reader is aborted.
 */

import { countBelow } from '../model/search.js';
import type { Keyspace } from './keyspace.js';

/** Heap bytes of a leaf of the tree, and of one key's slot in a leaf. */
const LEAF_BYTES = 640;
const SLOT_BYTES = 20;
const BYTES_MAX_DEFAULT: number = 256 * 1024 * 1024;

/** Limits for the memory that all readers hold together: in total, and on the JavaScript heap. */
export interface ReaderLimits {
  readonly bytes: number;
  readonly heapBytes: number;
}

export interface Reader {
  /** First revision that the reader can read. Only Readers.advance() changes it. */
  from: number;
  /** Last revision that the reader can read; Infinity if the reader follows new revisions. */
  readonly to: number;
  /**
   * Callback for an abort, after which the reader must not be used. A reader without this callback is never aborted.
   */
  onAbort: (() => void) | undefined;
  /**
   * Whether the store has tried to abort the reader to free memory. A reader that cannot be aborted should then finish
   * as fast as it can.
   */
  isOverLimit: boolean;
  /** Ends the reader. A second call does nothing. */
  release(): void;
}

/** The store's counters at the time when a reader was opened. */
interface CountersAtOpen {
  readonly number: number;
  /** Bytes of all the versions that the reader can read. */
  readonly bytes: number;
  /** Keyspace.replacedBytes, less the history that the reader can read. */
  readonly replacedBytes: number;
  readonly keys: number;
  readonly copiedLeaves: number;
}

interface ReaderCost {
  readonly reader: Reader;
  /** Upper bound for the bytes of the versions that the reader pins. */
  readonly pinnedBytes: number;
  /** Bytes of the tree's nodes that writes have copied for this reader. */
  readonly treeBytes: number;
}

export class Readers {
  /** Returns the current limits, which may depend on the store's size. */
  limits: () => ReaderLimits;
  /** Total number of readers ever opened. */
  openedTotal = 0;
  readonly #keyspace: Keyspace;
  readonly #onReleased: (from: number) => void;
  /** Oldest first. */
  readonly #readers: Map<Reader, CountersAtOpen> = new Map();
  /** The readers' first and last revisions, each sorted; undefined after a change. */
  #bounds: { readonly froms: Float64Array; readonly tos: Float64Array } | undefined;

  /** `onReleased` is called when a reader stops reading the revision `from`. */
  constructor(keyspace: Keyspace, bytesMax: number | undefined, onReleased: (from: number) => void) {
    this.#keyspace = keyspace;
    this.limits = () => ({ bytes: bytesMax ?? BYTES_MAX_DEFAULT, heapBytes: Number.POSITIVE_INFINITY });
    this.#onReleased = onReleased;
  }

  get size(): number {
    return this.#readers.size;
  }

  /** The first revision that the index of changes must keep. Only readers without an end revision use that index. */
  firstIndexed(compactRevision: number): number {
    let first = compactRevision;
    for (const { from, to } of this.#readers.keys()) if (to === Number.POSITIVE_INFINITY) first = Math.min(first, from);
    return first;
  }

  /** Registers a reader. `from` must not be compacted, and `to` must not be below the store's revision. */
  open(from: number, to: number): Reader {
    const { bytes, historyBytes, replacedBytes, pins, keys, tree } = this.#keyspace;
    const release = (): void => {
      // A stalled consumer may keep the reader for long, and this closure would keep the whole store in memory.
      reader.release = doNothing;
      if (this.#readers.delete(reader)) this.#notifyReleased(reader.from);
    };
    const reader: Reader = { from, to, onAbort: undefined, isOverLimit: false, release };

    this.#readers.set(reader, {
      number: ++this.openedTotal,
      bytes: to === Number.POSITIVE_INFINITY ? to : bytes - pins.bytes,
      replacedBytes: replacedBytes - (from < to ? historyBytes - pins.bytes : 0),
      keys: keys.count,
      copiedLeaves: tree.copiedLeaves,
    });
    this.#bounds = undefined;
    return reader;
  }

  /** Raises the first revision that the reader can read. */
  advance(reader: Reader, from: number): void {
    const before = reader.from;
    reader.from = Math.max(before, from);
    if (from > before) this.#notifyReleased(before);
  }

  #notifyReleased(from: number): void {
    this.#bounds = undefined;
    this.#onReleased(from);
  }

  /** Whether any reader can read one of the revisions from `first` to `last`. O(log n). */
  canRead(first: number, last: number): boolean {
    if (this.#readers.size === 0) return false;
    this.#bounds ??= {
      froms: Float64Array.from(this.#readers.keys(), ({ from }) => from).toSorted(),
      tos: Float64Array.from(this.#readers.keys(), ({ to }) => to).toSorted(),
    };
    const { froms, tos } = this.#bounds;
    // Every reader that ends before `first` also begins before `last`, so the difference counts the readers that
    // overlap.
    const begun = countBelow(froms.length, (at) => (froms[at] as number) <= last);
    return begun > countBelow(tos.length, (at) => (tos[at] as number) < first);
  }

  /** Whether one of the first `openedTotal` readers is still open and has reached `revision`. */
  hasReached(revision: number, openedTotal: number): boolean {
    for (const [{ to }, { number }] of this.#readers) {
      if (number > openedTotal) break;
      if (to >= revision) return true;
    }
    return false;
  }

  /**
   * Aborts readers, the costliest first, until the others are within the limits. Returns true if any reader has ended.
   */
  enforceLimits(compactRevision: number): boolean {
    const { size } = this;
    if (size === 0) return false;

    const { pins } = this.#keyspace;
    const limits = this.limits();
    const costs = this.#costs(compactRevision);
    let pinnedBytes = costs.reduce((sum, cost) => sum + cost.pinnedBytes, 0);
    let treeBytes = costs.reduce((sum, cost) => sum + cost.treeBytes, 0);

    // Use the lower of two estimates. `pins` is exact, but drops only at the next garbage collection pass. The sum of
    // the readers' costs drops at once, but counts shared versions repeatedly.
    const isOver = (): boolean =>
      Math.min(pins.bytes + pins.indexBytes, pinnedBytes) + treeBytes > limits.bytes ||
      Math.min(pins.heapBytes, pinnedBytes) + treeBytes > limits.heapBytes;
    if (!isOver()) return false;

    costs.sort((left, right) => right.pinnedBytes + right.treeBytes - left.pinnedBytes - left.treeBytes);
    for (const cost of costs) {
      if (!isOver()) break;
      abort(cost.reader);
      pinnedBytes -= cost.pinnedBytes;
      treeBytes -= cost.treeBytes;
    }
    return this.size < size;
  }

  /**
   * Aborts all readers. Call this when a snapshot replaces the store, because any reader would keep the whole old store
   * in memory.
   */
  abortAll(): void {
    for (const reader of this.#readers.keys()) abort(reader);
  }

  #costs(compactRevision: number): ReaderCost[] {
    const { replacedBytes, tree, pins } = this.#keyspace;
    return [...this.#readers].map(([reader, begun], index, all) => {
      const isFollowing = reader.to === Number.POSITIVE_INFINITY;
      const versionBytes = Math.min(begun.bytes, Math.max(0, replacedBytes - begun.replacedBytes));
      // A node that is copied after the next reader began is charged to that reader.
      const leaves = (all[index + 1]?.[1] ?? tree).copiedLeaves - begun.copiedLeaves;
      return {
        reader,
        pinnedBytes: reader.from < compactRevision ? versionBytes + (isFollowing ? pins.indexBytes : 0) : 0,
        treeBytes: Math.min(leaves * LEAF_BYTES, begun.keys * SLOT_BYTES),
      };
    });
  }
}

function doNothing(): void {}

function abort(reader: Reader): void {
  reader.isOverLimit = true;
  if (reader.onAbort === undefined) return;
  reader.release();
  reader.onAbort();
}
