/**
 * Buffer pool for entries read during recovery. Most entries are applied immediately, and their buffers are then
 * reused. Even a log of hundreds of megabytes therefore needs memory only for its tail. Reuse also avoids the page
 * faults that fresh memory would cause.
 */
import type { Platform } from '@quorate/io';

const FIRST_BLOCK_BYTES = 4 * 1024;
const BLOCK_BYTES_MAX = 1024 * 1024;

interface Block {
  readonly bytes: Uint8Array;
  /** Highest log index among the entries stored in this memory block. */
  lastIndex: number;
}

export class PayloadMemory {
  readonly #platform: Platform;
  /** Blocks in use, oldest first. The last block is still being filled. */
  readonly #usedBlocks: Block[] = [];
  readonly #freeBlocks: Block[] = [];
  #usedBytes = 0;
  #blockBytes = FIRST_BLOCK_BYTES;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  take(length: number): Uint8Array {
    let block = this.#usedBlocks.at(-1);
    if (block === undefined || this.#usedBytes + length > block.bytes.length) {
      block = this.#next(length);
      this.#usedBlocks.push(block);
      this.#usedBytes = 0;
    }
    const start = this.#usedBytes;
    this.#usedBytes += length;
    return block.bytes.subarray(start, start + length);
  }

  /** Records the highest entry index in the buffer that take() returned last. */
  setLastIndex(lastIndex: number): void {
    const block = this.#usedBlocks.at(-1);
    if (block !== undefined && lastIndex > block.lastIndex) block.lastIndex = lastIndex;
  }

  /** Frees the memory of entries up to this index. */
  release(index: number): void {
    while (this.#usedBlocks.length > 1 && (this.#usedBlocks[0] as Block).lastIndex <= index) {
      const block = this.#usedBlocks.shift() as Block;
      block.lastIndex = 0;
      if (block.bytes.length <= BLOCK_BYTES_MAX) this.#freeBlocks.push(block);
    }
  }

  #next(length: number): Block {
    if (length > BLOCK_BYTES_MAX) return { bytes: this.#platform.allocate(length), lastIndex: 0 };
    // Reuse a free block if one is large enough. Free blocks that are too small are discarded along the way.
    for (let free = this.#freeBlocks.pop(); free !== undefined; free = this.#freeBlocks.pop()) {
      if (free.bytes.length >= length) return free;
    }
    this.#blockBytes = Math.max(this.#blockBytes, length);
    const block = { bytes: this.#platform.allocate(this.#blockBytes), lastIndex: 0 };
    this.#blockBytes = Math.min(2 * this.#blockBytes, BLOCK_BYTES_MAX);
    return block;
  }
}
