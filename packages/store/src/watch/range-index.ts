/** Maps key ranges to items, one item per range. Single keys are stored in a Map, and other ranges in an interval tree. */
import { endOf } from '../keyspace/cursor.js';
import type { Key, KeyRange } from '../model/types.js';
import { IntervalTree } from './interval-tree.js';

/** V8 hashes longer strings by their length alone, so a Map of them takes quadratic time. */
export const HASHED_CHARS_MAX = 16_383;

function isInMap({ key, rangeEnd }: KeyRange): boolean {
  return rangeEnd === undefined && key.length <= HASHED_CHARS_MAX;
}

export class RangeIndex<Item extends KeyRange> {
  readonly #keys: Map<Key, Item> = new Map();
  /** The items of the tree, which cannot be changed during an iteration. */
  readonly #ranges: Set<Item> = new Set();
  readonly #tree: IntervalTree<Item> = new IntervalTree();

  get size(): number {
    return this.#keys.size + this.#ranges.size;
  }

  /** Returns the item whose range equals the given range, if any. */
  get(range: KeyRange): Item | undefined {
    return isInMap(range) ? this.#keys.get(range.key) : this.#tree.get(range.key, endOf(range));
  }

  /** Adds an item. Its range must be new. */
  add(item: Item): void {
    if (isInMap(item)) {
      this.#keys.set(item.key, item);
    } else {
      this.#ranges.add(item);
      this.#tree.insert(item.key, endOf(item), item);
    }
  }

  remove(item: Item): void {
    if (isInMap(item)) {
      this.#keys.delete(item.key);
    } else {
      this.#ranges.delete(item);
      this.#tree.remove(item.key, endOf(item));
    }
  }

  /** Runs the callback for every item whose range contains the key. The callback must not change the index. */
  find(key: Key, found: (item: Item) => void): void {
    const item = this.#keys.get(key);
    if (item !== undefined) found(item);
    this.#tree.find(key, found);
  }

  /** Whether any item's range contains the key. */
  covers(key: Key): boolean {
    return this.#keys.has(key) || this.#tree.has(key);
  }

  /** Yields all items. The caller may remove items while it iterates. */
  *all(): IterableIterator<Item> {
    yield* this.#keys.values();
    yield* this.#ranges;
  }
}
