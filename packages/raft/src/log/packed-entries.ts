/**
 * A compact queue of log entries. Numeric fields are stored in typed arrays (columns), and entry data in reusable
 * buffers (slabs).
 *
 * The log keeps tens of thousands of applied entries for followers that lag. As objects they would take 170 more bytes
 * each, and would make the garbage collector copy more and run more often
 * (docs/internals/decisions/garbage-collector.md).
 *
 * Small data is therefore copied into slabs, and readers get new Entry objects with their own copies. This class never
 * exposes a view of a slab, so it knows when a slab can be reused.
 *
 *     position   0                      SLAB_BYTES                         offset in the sequence of all slabs
 *     slabs      |1111222333333334444..|555556666...                    |  data of the entries 1, 2, 3 ...
 *     chunks     |1 2 3 4 5 6 ... 256|257 ...                              columns of CHUNK_ENTRIES entries each
 *
 * Positions never decrease, so every slab before the first entry's slab is free. Large data is not copied.
 */
import { assert, assertionFailed } from '@quorate/common/assert';
import type { Entry, EntryType } from '../common/types.js';

const CHUNK_ENTRIES = 256;
const SLAB_BYTES: number = 64 * 1024;
/**
 * Entry data up to this size is copied into shared buffers (slabs). Larger data is not copied: it usually has its own
 * buffer, and would waste space at the end of a slab.
 */
const COPIED_BYTES_MAX: number = 4 * 1024;
/** Maximum numbers of free data buffers (slabs) and free metadata blocks (chunks) kept for reuse. */
const FREE_SLABS_MAX = 64;
const FREE_CHUNKS_MAX = 64;

class Chunk {
  // Terms and positions can exceed 32 bits. A Float64Array stores any safe integer exactly.
  readonly terms: Float64Array = new Float64Array(CHUNK_ENTRIES);
  readonly positions: Float64Array = new Float64Array(CHUNK_ENTRIES);
  readonly lengths: Float64Array = new Float64Array(CHUNK_ENTRIES);
  readonly areConfig: Uint8Array = new Uint8Array(CHUNK_ENTRIES);
  /**
   * References to the data of entries larger than COPIED_BYTES_MAX. Such data is not copied into the shared buffers.
   */
  readonly large: (Uint8Array | undefined)[] = [];
}

export class PackedEntries {
  readonly #chunks: Chunk[] = [];
  readonly #freeChunks: Chunk[] = [];
  /** Log index of the first entry in `#chunks[0]`. */
  #firstChunkIndex: number;
  readonly #slabs: Uint8Array[] = [];
  readonly #freeSlabs: Uint8Array[] = [];
  /** Number of data buffers (slabs) dropped from the front of the queue so far. */
  #droppedSlabs = 0;
  /** Byte position at which the next entry's data will be written, counted across all data buffers (slabs). */
  #end = 0;
  #droppedIndex: number;
  #lastIndex: number;

  /** Creates an empty queue. Its first entry will have the index `index + 1`. */
  constructor(index: number) {
    this.#firstChunkIndex = index + 1;
    this.#droppedIndex = index;
    this.#lastIndex = index;
  }

  /** Index of the last entry, or of the last dropped entry if the queue is empty. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  push({ index, term, type, data }: Entry): void {
    if (index !== this.#lastIndex + 1) {
      assertionFailed(`entries must be consecutive: got index ${index} after ${this.#lastIndex}`);
    }
    const at = this.#offsetInChunk(index);
    if (at === 0) this.#chunks.push(this.#freeChunks.pop() ?? new Chunk());
    const chunk = this.#chunks[this.#chunks.length - 1] as Chunk;
    if (data.length > COPIED_BYTES_MAX) chunk.large[at] = data;
    else this.#reserve(data.length).set(data, this.#end % SLAB_BYTES);
    chunk.terms[at] = term;
    chunk.positions[at] = this.#end;
    chunk.lengths[at] = data.length;
    chunk.areConfig[at] = type === 'config' ? 1 : 0;
    if (data.length <= COPIED_BYTES_MAX) this.#end += data.length;
    this.#lastIndex = index;
  }

  /** Returns copies of the entries in the index range [from, to]. All these entries must be present. */
  entries(from: number, to: number): Entry[] {
    let copiedBytes = 0;
    for (let index = from; index <= to; index++) {
      const length = this.dataBytes(index);
      if (length <= COPIED_BYTES_MAX) copiedBytes += length;
    }

    const copy = new Uint8Array(copiedBytes);
    let used = 0;
    const entries: Entry[] = [];
    for (let index = from; index <= to; index++) {
      const chunk = this.#chunk(index);
      const at = this.#offsetInChunk(index);
      const length = chunk.lengths[at] as number;
      let data = chunk.large[at];
      if (length <= COPIED_BYTES_MAX) {
        data = copy.subarray(used, used + length);
        data.set(this.#slabView(chunk.positions[at] as number, length));
        used += length;
      }
      entries.push({ index, term: this.term(index), type: this.type(index), data: data as Uint8Array });
    }
    return entries;
  }

  term(index: number): number {
    return this.#chunk(index).terms[this.#offsetInChunk(index)] as number;
  }

  type(index: number): EntryType {
    return this.#chunk(index).areConfig[this.#offsetInChunk(index)] === 1 ? 'config' : 'normal';
  }

  dataBytes(index: number): number {
    return this.#chunk(index).lengths[this.#offsetInChunk(index)] as number;
  }

  /** Drops all entries up to `index`, which must be present. */
  dropTo(index: number): void {
    assert(
      index >= this.#droppedIndex && index <= this.#lastIndex,
      () => `dropping up to ${index} from (${this.#droppedIndex}, ${this.#lastIndex}]`,
    );

    this.#droppedIndex = index;
    for (; index >= this.#firstChunkIndex + CHUNK_ENTRIES - 1; this.#firstChunkIndex += CHUNK_ENTRIES) {
      const chunk = this.#chunks.shift() as Chunk;
      chunk.large.length = 0;
      if (this.#freeChunks.length < FREE_CHUNKS_MAX) this.#freeChunks.push(chunk);
    }
    this.#chunks[0]?.large.fill(undefined, 0, index + 1 - this.#firstChunkIndex);

    const isEmpty = index === this.#lastIndex;
    const position = isEmpty ? this.#end : (this.#chunk(index + 1).positions[this.#offsetInChunk(index + 1)] as number);
    for (; position >= (this.#droppedSlabs + 1) * SLAB_BYTES; this.#droppedSlabs += 1) {
      const slab = this.#slabs.shift() as Uint8Array;
      if (this.#freeSlabs.length < FREE_SLABS_MAX) this.#freeSlabs.push(slab);
    }
  }

  /**
   * Reserves contiguous space for an entry's data at the write position (`#end`), and returns the buffer (slab) that
   * contains the space. If the current slab has too little space, the write position first moves to the next slab.
   */
  #reserve(bytes: number): Uint8Array {
    const free = SLAB_BYTES - (this.#end % SLAB_BYTES);
    if (bytes > free) this.#end += free;
    const slab = Math.floor(this.#end / SLAB_BYTES) - this.#droppedSlabs;
    if (slab === this.#slabs.length) this.#slabs.push(this.#freeSlabs.pop() ?? new Uint8Array(SLAB_BYTES));
    return this.#slabs[slab] as Uint8Array;
  }

  #slabView(position: number, bytes: number): Uint8Array {
    const slab = this.#slabs[Math.floor(position / SLAB_BYTES) - this.#droppedSlabs] as Uint8Array;
    const start = position % SLAB_BYTES;
    return slab.subarray(start, start + bytes);
  }

  #chunk(index: number): Chunk {
    assert(
      index > this.#droppedIndex && index <= this.#lastIndex,
      () => `entry ${index} is outside of (${this.#droppedIndex}, ${this.#lastIndex}]`,
    );
    return this.#chunks[Math.floor((index - this.#firstChunkIndex) / CHUNK_ENTRIES)] as Chunk;
  }

  #offsetInChunk(index: number): number {
    return (index - this.#firstChunkIndex) % CHUNK_ENTRIES;
  }
}
