/**
 * Caches decoded header blocks, keyed by their encoded bytes, because clients send the same few blocks repeatedly. An
 * entry is valid only until the HPACK dynamic table changes.
 */

const ENTRIES_MAX = 8;
const BLOCK_BYTES_MAX = 512;
/** Limit on the memory of all entries. The fixed memory reservation per connection includes it. */
const BYTES_MAX = 6 * 1024;
/** Bytes of an entry besides its block and its value. */
const ENTRY_BYTES = 256;

interface DecodedBlock<T> {
  readonly block: Uint8Array;
  readonly value: T;
  readonly bytes: number;
}

export class BlockCache<T> {
  #entries: DecodedBlock<T>[] = [];
  #bytes = 0;
  #generation = 0;

  /**
   * Returns the cached value for this header block. Returns undefined if there is none, or if the HPACK dynamic table
   * has changed since the value was cached.
   */
  find(block: Uint8Array, start: number, end: number, generation: number): T | undefined {
    if (generation !== this.#generation) return undefined;
    const length = end - start;
    for (const entry of this.#entries) {
      if (entry.block.length === length && isSame(entry.block, block, start)) return entry.value;
    }
    return undefined;
  }

  /**
   * Caches a block, whose value takes `valueBytes` of memory. Call this only if decoding the block left the dynamic
   * table unchanged.
   */
  add(block: Uint8Array, start: number, end: number, generation: number, value: T, valueBytes = 0): void {
    const bytes = ENTRY_BYTES + end - start + valueBytes;
    if (end - start > BLOCK_BYTES_MAX || bytes > BYTES_MAX) return;
    this.expire(generation);
    const entries = this.#entries;
    this.#bytes += bytes;
    while (entries.length === ENTRIES_MAX || this.#bytes > BYTES_MAX) {
      this.#bytes -= (entries.shift() as DecodedBlock<T>).bytes;
    }
    entries.push({ block: Uint8Array.prototype.slice.call(block, start, end), value, bytes });
  }

  /** Drops the entries of an earlier dynamic table, which would keep that table's strings alive. */
  expire(generation: number): void {
    if (generation === this.#generation) return;
    this.#generation = generation;
    if (this.#bytes > 0) this.#entries = [];
    this.#bytes = 0;
  }
}

function isSame(kept: Uint8Array, block: Uint8Array, start: number): boolean {
  for (let at = 0; at < kept.length; at++) if (kept[at] !== block[start + at]) return false;
  return true;
}
