/** Maps key ranges to items, one item per range. Single keys are stored in a Map, and other ranges in an interval tree. */
import { EVERY_KEY_FROM } from '../keyspace/cursor.js';
import type { Key, KeyRange } from '../model/types.js';
import { IntervalTree } from './interval-tree.js';

export class RangeIndex<Item extends KeyRange> {
  readonly #keys: Map<Key, Item> = new Map();
  readonly #ranges: Map<string, Item> = new Map();
  readonly #tree: IntervalTree<Item> = new IntervalTree();

  get size(): number {
    return this.#keys.size + this.#ranges.size;
  }

  /** Returns the item whose range equals the given range, if any. */
  get(range: KeyRange): Item | undefined {
    return range.rangeEnd === undefined
      ? this.#keys.get(range.key)
      : this.#ranges.get(nameOf(range.key, range.rangeEnd));
  }

  /** Adds an item. Its range must be new. */
  add(item: Item): void {
    if (item.rangeEnd === undefined) {
      this.#keys.set(item.key, item);
    } else {
      this.#ranges.set(nameOf(item.key, item.rangeEnd), item);
      this.#tree.insert(item.key, endOf(item.rangeEnd), item);
    }
  }

  remove(item: Item): void {
    if (item.rangeEnd === undefined) {
      this.#keys.delete(item.key);
    } else {
      this.#ranges.delete(nameOf(item.key, item.rangeEnd));
      this.#tree.remove(item.key, endOf(item.rangeEnd));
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
    yield* this.#ranges.values();
  }
}

/** Converts a range's end for the interval tree, which represents an unbounded end as undefined. */
function endOf(rangeEnd: Key): Key | undefined {
  return rangeEnd === EVERY_KEY_FROM ? undefined : rangeEnd;
}

function nameOf(key: Key, rangeEnd: Key): string {
  return `${key.length}:${key}${rangeEnd}`;
}
