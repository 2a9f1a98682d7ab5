/**
 * Maps key ranges to items, one item per range. Single keys are stored in a Map or a sorted list, and other ranges in
 * an interval tree.
 */
import { endOf } from '../keyspace/cursor.js';
import { countBelow } from '../model/search.js';
import type { Key, KeyRange } from '../model/types.js';
import { IntervalTree } from './interval-tree.js';

/** V8 hashes longer strings by their length alone, so a Map of them takes quadratic time. */
export const HASHED_CHARS_MAX = 16_383;

export class RangeIndex<Item extends KeyRange> {
  readonly #keys: Map<Key, Item> = new Map();
  /**
   * The single-key items whose keys exceed HASHED_CHARS_MAX, sorted. The tree would need an end key for each, which
   * copies the key.
   */
  readonly #longKeys: Item[] = [];
  /** All items of #longKeys and #tree. Unlike those two, a Set allows removal during iteration. */
  readonly #unhashedItems: Set<Item> = new Set();
  readonly #tree: IntervalTree<Item> = new IntervalTree();

  get size(): number {
    return this.#keys.size + this.#unhashedItems.size;
  }

  /** Returns the item whose range equals the given range, if any. */
  get(range: KeyRange): Item | undefined {
    return range.rangeEnd === undefined ? this.#findSingleKey(range.key) : this.#tree.get(range.key, endOf(range));
  }

  /** Adds an item. Its range must be new. */
  add(item: Item): void {
    const { key, rangeEnd } = item;
    if (rangeEnd === undefined && key.length <= HASHED_CHARS_MAX) return void this.#keys.set(key, item);
    this.#unhashedItems.add(item);
    if (rangeEnd === undefined) this.#longKeys.splice(this.#positionOf(key), 0, item);
    else this.#tree.insert(key, endOf(item), item);
  }

  remove(item: Item): void {
    if (!this.#unhashedItems.delete(item)) this.#keys.delete(item.key);
    else if (item.rangeEnd === undefined) this.#longKeys.splice(this.#positionOf(item.key), 1);
    else this.#tree.remove(item.key, endOf(item));
  }

  /** Runs the callback for every item whose range contains the key. The callback must not change the index. */
  find(key: Key, found: (item: Item) => void): void {
    const item = this.#findSingleKey(key);
    if (item !== undefined) found(item);
    this.#tree.find(key, found);
  }

  /** Whether any item's range contains the key. */
  covers(key: Key): boolean {
    return this.#findSingleKey(key) !== undefined || this.#tree.has(key);
  }

  /** Yields all items. The caller may remove items while it iterates. */
  *all(): IterableIterator<Item> {
    yield* this.#keys.values();
    yield* this.#unhashedItems;
  }

  #findSingleKey(key: Key): Item | undefined {
    if (key.length <= HASHED_CHARS_MAX) return this.#keys.get(key);
    const item = this.#longKeys[this.#positionOf(key)];
    return item?.key === key ? item : undefined;
  }

  #positionOf(key: Key): number {
    return countBelow(this.#longKeys.length, (at) => (this.#longKeys[at] as Item).key < key);
  }
}
