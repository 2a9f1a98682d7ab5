/**
 * The keys of one lease: a set that stays sorted, so that ending a large lease needs no sort (lazy-deletion.ts).
 *
 * The set is split into short sorted arrays (blocks), so an insertion moves only a few keys. A Tree would also work,
 * but most leases have just one key, and a Tree needs several times as much memory to hold a single key.
 */

import type { Key, KeyRange } from '../model/types.js';
import { lowerBound } from './tree.js';

export const BLOCK_KEYS_MAX = 128;
const COPIED_KEYS_MAX = 16;

export class SortedKeys {
  /** Blocks in ascending order, none of them empty. */
  #blocks: Key[][] = [];
  size = 0;
  /** Modification counter: see LeaseKeysVersion. */
  changes = 0;

  get first(): Key | undefined {
    return this.#blocks[0]?.[0];
  }

  get last(): Key | undefined {
    return this.#blocks.at(-1)?.at(-1);
  }

  has(key: Key): boolean {
    const block = this.#blocks[this.#blockIndex(key)];
    return block !== undefined && block[lowerBound(block, key)] === key;
  }

  /** Adds a key that is not in the set. */
  add(key: Key): void {
    this.size++;
    this.changes++;

    const at = this.#blockIndex(key);
    const block = this.#blocks[at];
    if (block === undefined) {
      // Use an array literal to save memory: push() would reserve room for 16 more items.
      this.#blocks = [[key]];
      return;
    }

    // For a short block, insert by copying. splice() would grow the array's capacity by 16 items, which wastes memory.
    if (block.length < COPIED_KEYS_MAX) this.#blocks[at] = block.toSpliced(lowerBound(block, key), 0, key);
    else block.splice(lowerBound(block, key), 0, key);

    if (block.length <= BLOCK_KEYS_MAX) return;
    const middle = BLOCK_KEYS_MAX >> 1;
    this.#blocks.splice(at, 1, block.slice(0, middle), block.slice(middle));
  }

  /** Returns false if the key was not in the set. */
  delete(key: Key): boolean {
    const at = this.#blockIndex(key);
    const block = this.#blocks[at];
    if (block === undefined) return false;
    const index = lowerBound(block, key);
    if (block[index] !== key) return false;
    // Copy the block without the key. splice() would remove the key in place, but would not release the array's unused
    // memory.
    if (block.length === 1) this.#blocks.splice(at, 1);
    else this.#blocks[at] = block.toSpliced(index, 1);
    this.size--;
    this.changes++;
    return true;
  }

  clear(): void {
    this.#blocks = [];
    this.size = 0;
    this.changes++;
  }

  /** A copy of all keys, in ascending order. */
  toArray(): Key[] {
    const keys: Key[] = [];
    for (const block of this.#blocks) keys.push(...block);
    return keys;
  }

  /**
   * Yields the keys in ascending order. Deleting keys during iteration is safe, but a deleted key may still be yielded.
   */
  *[Symbol.iterator](): Generator<Key, void> {
    for (const block of this.#blocks.slice()) yield* block;
  }

  /**
   * Yields the keys, except for runs whose range `isSkipped` accepts. Runs are bisected, so a few ranges take few
   * calls.
   */
  except(isSkipped: (range: KeyRange) => boolean): Generator<Key, void> {
    const blocks = this.#blocks.slice();
    function* visit(from: number, end: number): Generator<Key, void> {
      const [first, last] = [blocks[from], blocks[end - 1]];
      if (first === undefined || isSkipped({ key: first[0] as Key, rangeEnd: `${last?.at(-1)}\0` })) return;
      if (end - from === 1) {
        yield* first;
        return;
      }
      const middle = (from + end) >>> 1;
      yield* visit(from, middle);
      yield* visit(middle, end);
    }
    return visit(0, blocks.length);
  }

  /** Index of the last block that begins at or before `key`; 0 if there is none. */
  #blockIndex(key: Key): number {
    const blocks = this.#blocks;
    let low = 0;
    let high = blocks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (key < ((blocks[middle] as Key[])[0] as Key)) high = middle - 1;
      else low = middle;
    }
    return low;
  }
}
