/** Maps key ranges to items, one item per range. Single keys are stored in a Map, and other ranges in an interval tree. */
import { EVERY_KEY_FROM, type Key, type KeyRange } from '../store/index.js';
import { IntervalTree } from './interval-tree.js';

export class RangeIndex<Item extends KeyRange> {
  readonly #keys: Map<Key, Item> = new Map();
  readonly #ranges: Map<string, Item> = new Map();
  readonly #tree: IntervalTree<Item> = new IntervalTree();

  get size(): number {
    return this.#keys.size + this.#ranges.size;
  }

  /** The item of exactly this range. */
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

  /** Calls `found` for every item whose range contains `key`. `found` must not change the index. */
  find(key: Key, found: (item: Item) => void): void {
    const item = this.#keys.get(key);
    if (item !== undefined) found(item);
    this.#tree.find(key, found);
  }

  /** All items. They may be removed during the iteration. */
  *all(): IterableIterator<Item> {
    yield* this.#keys.values();
    yield* this.#ranges.values();
  }
}

/** The range's end for the tree: undefined for "every key from `key` on". */
function endOf(rangeEnd: Key): Key | undefined {
  return rangeEnd === EVERY_KEY_FROM ? undefined : rangeEnd;
}

function nameOf(key: Key, rangeEnd: Key): string {
  return `${key.length}:${key}${rangeEnd}`;
}
