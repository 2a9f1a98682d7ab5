/**
 * Caches decoded header blocks, keyed by their encoded bytes, because clients send the same few blocks repeatedly. An entry is valid only
 * until the HPACK dynamic table changes.
 */

const ENTRIES_MAX = 8;
const BLOCK_BYTES_MAX = 512;

interface Entry<T> {
  readonly block: Uint8Array;
  readonly value: T;
}

export class BlockCache<T> {
  #entries: Entry<T>[] = [];
  #next = 0;
  #generation = 0;

  /**
   * Returns the cached value for this header block. Returns undefined if there is none, or if the HPACK dynamic table has changed since the
   * value was cached.
   */
  find(block: Uint8Array, start: number, end: number, generation: number): T | undefined {
    if (generation !== this.#generation) return undefined;
    const length = end - start;
    for (const entry of this.#entries) {
      if (entry.block.length === length && isSame(entry.block, block, start)) return entry.value;
    }
    return undefined;
  }

  /** Caches a block. Call this only if decoding the block left the dynamic table unchanged. */
  add(block: Uint8Array, start: number, end: number, generation: number, value: T): void {
    if (end - start > BLOCK_BYTES_MAX) return;
    if (generation !== this.#generation) {
      this.#entries = [];
      this.#next = 0;
      this.#generation = generation;
    }
    this.#entries[this.#next] = { block: Uint8Array.prototype.slice.call(block, start, end), value };
    this.#next = (this.#next + 1) % ENTRIES_MAX;
  }
}

function isSame(kept: Uint8Array, block: Uint8Array, start: number): boolean {
  for (let at = 0; at < kept.length; at++) if (kept[at] !== block[start + at]) return false;
  return true;
}
