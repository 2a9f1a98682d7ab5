/**
 * Read-ahead buffer for range results. A result copies its key, but only points to its record. This is safe: records are never
 * overwritten, and their memory block (slab) stays alive while a reader refers to it.
 *
 * All read-ahead buffers of a store share one memory limit. Each result is charged for its record too, because the result can keep that
 * record in memory.
 */
import type { KeyHandle, KeyTable } from './key-table.js';
import type { RecordReader } from './record.js';
import type { Key } from './types.js';

const CHUNK_RESULTS = 4096;
/** Bytes per result, besides its key and record. */
const RESULT_BYTES = 30;

/** Tracks the memory used by all read-ahead buffers of a store. */
export interface AheadMemory {
  bytes: number;
}

class Chunk {
  /** The results' keys. Strings would exhaust a small heap long before the buffers reach their memory limit. */
  readonly keys: KeyTable;
  readonly handles: Int32Array = new Int32Array(CHUNK_RESULTS);
  readonly slabs: Uint8Array[] = [];
  readonly offsets: Int32Array = new Int32Array(CHUNK_RESULTS);
  readonly revisions: Float64Array = new Float64Array(CHUNK_RESULTS);
  readonly bytes: Int32Array = new Int32Array(CHUNK_RESULTS);

  constructor(keys: KeyTable) {
    this.keys = keys;
  }
}

export class ResultsAhead {
  readonly #memory: AheadMemory;
  #bytes = 0;
  readonly #chunks: Chunk[] = [];
  /** Index of the next result in the first chunk. */
  #at = 0;

  constructor(memory: AheadMemory) {
    this.#memory = memory;
  }

  get isEmpty(): boolean {
    return this.#at === (this.#chunks[0]?.slabs.length ?? 0);
  }

  /** Buffers a result consisting of `key` and the reader's current record. */
  push(key: Key, { slabBytes, recordOffset, recordBytes, modRevision, versions }: RecordReader): void {
    let last = this.#chunks.at(-1);
    if (last === undefined || last.slabs.length === CHUNK_RESULTS) {
      last = new Chunk(versions.keys.another());
      this.#chunks.push(last);
    }
    const index = last.slabs.length;
    last.handles[index] = last.keys.add(key);
    last.slabs.push(slabBytes);
    last.offsets[index] = recordOffset;
    last.revisions[index] = modRevision;
    const bytes = key.length + recordBytes + RESULT_BYTES;
    last.bytes[index] = bytes;
    this.#count(bytes);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#memory.bytes += bytes;
  }

  /** Discards all buffered results. */
  drop(): void {
    this.#count(-this.#bytes);
    this.#chunks.length = 0;
    this.#at = 0;
  }

  /** The table that holds the next result's key. */
  get keys(): KeyTable {
    return (this.#chunks[0] as Chunk).keys;
  }

  /** Removes the next result from the buffer and returns its key's handle. Points the given reader at the result's record. */
  take(record: RecordReader): KeyHandle {
    const { handles, slabs, offsets, revisions, bytes } = this.#chunks[0] as Chunk;
    const index = this.#at;
    record.readAt(slabs[index] as Uint8Array, offsets[index] as number, revisions[index] as number);
    this.#count(-(bytes[index] as number));
    this.#at++;
    if (this.#at === CHUNK_RESULTS) {
      this.#chunks.shift();
      this.#at = 0;
    }
    return handles[index] as KeyHandle;
  }
}
