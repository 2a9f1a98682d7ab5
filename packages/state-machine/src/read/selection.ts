/**
 * Selects the first N results of a range request with a custom sort order (anything but ascending keys).
 *
 * Only N results are kept in memory, in a heap whose root is the result that sorts last. A new key replaces the root if
 * it sorts earlier. The work is split into small steps: each call either offers one key to the heap, or runs one step
 * of the final sort. The heap is a typed array that is sorted in place, because the common Heap would need an object
 * for each result.
 */
import { compareBytes, unreachable } from '../bytes/bytes.js';
import type { RecordReader } from '../keyspace/record.js';
import type { Version } from '../keyspace/versions.js';
import type { RangeOperation } from '../model/types.js';
import type { ReadView } from './read-view.js';

const INITIAL_SLOTS = 64;
/**
 * Number of leading bytes of each value that are cached as one integer. Comparing these integers usually decides the
 * order of two values.
 */
const PREFIX_BYTES = 6;
/** Number of compared value bytes that count as one step in a range read's work budget. */
const COMPARED_BYTES_PER_STEP = 512;

export class TopResults {
  /** Number of selected results. */
  size = 0;
  /** Total work spent on comparing values, in steps (the unit of RangeWalk.work). */
  work = 0;
  readonly #record: RecordReader;
  readonly #compare: NonNullable<ReadView['compare']>;
  readonly #sizeMax: number;
  readonly #target: RangeOperation['sortTarget'];
  /** 1 for ascending order, -1 for descending. */
  readonly #sign: number;
  /**
   * Parallel arrays indexed by slot: each result's version, sort value, and position in key order (the tie-breaker).
   */
  #versions: Int32Array = new Int32Array(INITIAL_SLOTS);
  #sortValues: Float64Array = new Float64Array(INITIAL_SLOTS);
  #positions: Uint32Array = new Uint32Array(INITIAL_SLOTS);
  /**
   * Slot numbers of the results. The first `#heapSize` entries form the heap, and the remaining entries are already
   * sorted.
   */
  #heap: Uint32Array = new Uint32Array(INITIAL_SLOTS);
  #heapSize = 0;
  /** The unused slot in which the next offer() will store its key. */
  #spareSlot = 0;

  constructor(operation: RangeOperation, sizeMax: number, { record, compare }: ReadView) {
    this.#target = operation.sortTarget;
    this.#sign = operation.sortOrder === 'descending' ? -1 : 1;
    this.#sizeMax = sizeMax;
    this.#record = record;
    this.#compare = compare ?? compareBytes;
  }

  /**
   * Adds a key to the selection if the key is among the first N results so far, in sort order. `position` is the key's
   * position in key order. The shared RecordReader must be at the key's record.
   */
  offer(version: Version, position: number): void {
    const slot = this.#spareSlot;
    if (slot >= this.#heap.length) this.#grow();
    this.#versions[slot] = version;
    this.#sortValues[slot] = this.#sortValue(position);
    this.#positions[slot] = position;

    const heap = this.#heap;
    if (this.size < this.#sizeMax) {
      heap[this.size] = slot;
      this.size++;
      this.#heapSize = this.size;
      this.#spareSlot = this.size;
      this.#siftUp(this.size - 1);
    } else if (this.#isBefore(slot, heap[0] as number)) {
      this.#spareSlot = heap[0] as number;
      heap[0] = slot;
      this.#siftDown(0);
    }
  }

  /** Runs one step of heapsort. Returns false if all results are already sorted. */
  sortNext(): boolean {
    if (this.#heapSize <= 1) return false;
    this.#heapSize--;
    const heap = this.#heap;
    const last = heap[0] as number;
    heap[0] = heap[this.#heapSize] as number;
    heap[this.#heapSize] = last;
    this.#siftDown(0);
    return true;
  }

  /** The version of a sorted result. */
  version(index: number): Version {
    return this.#versions[this.#heap[index] as number] as Version;
  }

  #grow(): void {
    const slots = 2 * this.#heap.length;
    this.#versions = copyInto(this.#versions, new Int32Array(slots));
    this.#sortValues = copyInto(this.#sortValues, new Float64Array(slots));
    this.#positions = copyInto(this.#positions, new Uint32Array(slots));
    this.#heap = copyInto(this.#heap, new Uint32Array(slots));
  }

  #sortValue(position: number): number {
    switch (this.#target) {
      case 'version':
        return this.#record.version;
      case 'create':
        return this.#record.createRevision;
      case 'mod':
        return this.#record.modRevision;
      case 'key':
        return position;
      case 'value':
        return this.#prefix();
      default:
        return unreachable(this.#target);
    }
  }

  /**
   * Returns true if the first result sorts before the second. Equal results are ordered by key. etcd does the same when
   * it sorts up to 12 results.
   */
  #isBefore(slot: number, other: number): boolean {
    let order = (this.#sortValues[slot] as number) - (this.#sortValues[other] as number);
    if (order === 0 && this.#target === 'value') order = this.#compareValues(slot, other);
    return order === 0
      ? (this.#positions[slot] as number) < (this.#positions[other] as number)
      : this.#sign * order < 0;
  }

  /** The first bytes of the value as a number. */
  #prefix(): number {
    const { slabBytes, valueOffset, valueLength } = this.#record;
    let prefix = 0;
    for (let index = 0; index < PREFIX_BYTES; index++) {
      prefix = prefix * 0x100 + (index < valueLength ? (slabBytes[valueOffset + index] as number) : 0);
    }
    return prefix;
  }

  #compareValues(slot: number, other: number): number {
    const record = this.#record;
    const value = record.value(this.#versions[slot] as Version);
    const otherValue = record.value(this.#versions[other] as Version);
    this.work += Math.min(value.length, otherValue.length) / COMPARED_BYTES_PER_STEP;
    return this.#compare(value, otherValue);
  }

  #siftUp(from: number): void {
    const heap = this.#heap;
    const slot = heap[from] as number;
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >>> 1;
      if (!this.#isBefore(heap[parent] as number, slot)) break;
      heap[index] = heap[parent] as number;
      index = parent;
    }
    heap[index] = slot;
  }

  #siftDown(from: number): void {
    const heap = this.#heap;
    const slot = heap[from] as number;
    let index = from;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= this.#heapSize) break;
      if (child + 1 < this.#heapSize && this.#isBefore(heap[child] as number, heap[child + 1] as number)) child++;
      if (!this.#isBefore(slot, heap[child] as number)) break;
      heap[index] = heap[child] as number;
      index = child;
    }
    heap[index] = slot;
  }
}

function copyInto<Numbers extends Int32Array | Uint32Array | Float64Array>(from: Numbers, into: Numbers): Numbers {
  into.set(from);
  return into;
}
