/**
 * Arena allocator for the byte arrays of one simulation. The next simulation reuses the blocks.
 *
 * Without the arena, each array would be a separate off-heap allocation. V8 runs a full GC after every 64 MB of
 * off-heap allocations, and that GC also discards optimized code.
 */
const BLOCK_BYTES = 1024 * 1024;
/** Largest array allocated from a block. Larger arrays would waste too much of the block. */
const POOLED_BYTES_MAX: number = BLOCK_BYTES / 4;
/** Maximum number of blocks kept for reuse. */
const FREE_BLOCKS_MAX = 64;
const freeBlocks: ArrayBuffer[] = [];
/** Alignment of each array, so that typed arrays such as Float64Array can view its memory. */
const ALIGNMENT_BYTES = 8;

export class Arena {
  readonly #blocks: ArrayBuffer[] = [];
  #usedBytes = BLOCK_BYTES;

  /** Returns memory with unspecified content. */
  readonly allocate = (bytes: number): Uint8Array => {
    if (bytes > POOLED_BYTES_MAX) return new Uint8Array(bytes);
    if (this.#usedBytes + bytes > BLOCK_BYTES) {
      this.#blocks.push(freeBlocks.pop() ?? new ArrayBuffer(BLOCK_BYTES));
      this.#usedBytes = 0;
    }
    const cut = new Uint8Array(this.#blocks.at(-1) as ArrayBuffer, this.#usedBytes, bytes);
    this.#usedBytes += Math.ceil(bytes / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    return cut;
  };

  /** Frees all arrays of this arena. They must not be read afterwards, because another arena reuses their memory. */
  release(): void {
    for (const block of this.#blocks.splice(0)) if (freeBlocks.length < FREE_BLOCKS_MAX) freeBlocks.push(block);
    this.#usedBytes = BLOCK_BYTES;
  }
}
