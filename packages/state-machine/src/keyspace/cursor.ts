/**
 * Iterates over the keys of a range in ascending order. If the tree changes, call seek() before using the cursor again.
 */

import type { Key, KeyRange } from '../model/types.js';
import { childIndex, materialize, Node } from './tree.js';
import { NO_VERSION, type Version, type Versions } from './versions.js';

/** Empty placeholder leaf. The cursor points to this leaf if the key that it seeks lies in a subtree that it skips. */
const NO_LEAF: Node = Node.leaf(0, 0, []);

export class Cursor {
  readonly #versions: Versions;
  /** The first key after the range, or undefined if the range has no end. */
  readonly #end: Key | undefined;
  readonly #isLiveOnly: boolean;
  readonly #nodes: Node[] = [];
  readonly #indexes: number[] = [];
  #depth = 0;
  #leaf: Node;
  #index = 0;
  /**
   * Index of the leaf's first key after the range, or the leaf's size. Finding this index once per leaf saves a
   * comparison per key.
   */
  #leafEnd = 0;

  /**
   * Starts at the first key of the range. If `isLiveOnly` is true, the cursor skips subtrees that hold only deleted
   * keys. It may still yield deleted keys from other subtrees.
   */
  constructor(root: Node, versions: Versions, range: KeyRange, isLiveOnly = false) {
    this.#versions = versions;
    this.#end = endOf(range);
    this.#isLiveOnly = isLiveOnly;
    this.#leaf = root;
    this.seek(root, range.key);
  }

  /** Moves to `key`, or to the next greater key. */
  seek(root: Node, key: Key): void {
    let node = materialize(root);
    this.#depth = 0;
    while (node.children !== undefined) {
      const index = childIndex(node.separators, key);
      this.#nodes[this.#depth] = node;
      this.#indexes[this.#depth] = index;
      this.#depth++;
      const child = node.children[index] as Node;
      node = this.#isLiveOnly && child.live === 0 ? NO_LEAF : materialize(child);
    }
    this.#enterLeaf(node);
    this.#index = this.#versions.lowerBound(node.versions, key);
    this.#skipLeafEnd();
  }

  /** The newest version of the current key; NO_VERSION after the last key of the range. */
  get version(): Version {
    return this.#index < this.#leafEnd ? (this.#leaf.versions[this.#index] as Version) : NO_VERSION;
  }

  next(): void {
    this.#index++;
    this.#skipLeafEnd();
  }

  /** Returns the newest versions of the range's keys in the current leaf, and moves past them. Empty at the end. */
  takeLeaf(): readonly Version[] {
    const taken = this.#leaf.versions.slice(this.#index, this.#leafEnd);
    this.#index = this.#leafEnd;
    this.#skipLeafEnd();
    return taken;
  }

  #enterLeaf(leaf: Node): void {
    const { versions } = leaf;
    const end = this.#end;
    const isWhole =
      end === undefined ||
      versions.length === 0 ||
      this.#versions.compareKey(versions[versions.length - 1] as Version, end) < 0;
    this.#leaf = leaf;
    this.#leafEnd = isWhole ? versions.length : this.#versions.lowerBound(versions, end);
  }

  /** If the cursor is past the end of its leaf and the range continues, moves the cursor to the next non-empty leaf. */
  #skipLeafEnd(): void {
    while (this.#index >= this.#leafEnd && this.#leafEnd === this.#leaf.versions.length && this.#moveToNextLeaf()) {
      this.#index = 0;
    }
  }

  #moveToNextLeaf(): boolean {
    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const children = (this.#nodes[depth] as Node).children as Node[];
      let index = (this.#indexes[depth] as number) + 1;
      while (this.#isLiveOnly && children[index]?.live === 0) index++;
      if (index < children.length) {
        this.#indexes[depth] = index;
        this.#descend(depth + 1, children[index] as Node);
        return true;
      }
    }
    return false;
  }

  /** Descends from the node `from` to the first leaf of its subtree. */
  #descend(depth: number, from: Node): void {
    let node = materialize(from);
    let position = depth;
    while (node.children !== undefined) {
      let index = 0;
      while (this.#isLiveOnly && node.children[index]?.live === 0) index++;
      this.#nodes[position] = node;
      this.#indexes[position] = index;
      position++;
      node = materialize(node.children[index] as Node);
    }
    this.#depth = position;
    this.#enterLeaf(node);
  }
}

/** A `rangeEnd` that means "every key from `key` on" [E1]. */
export const EVERY_KEY_FROM = '\0';
export const EVERY_KEY: KeyRange = { key: '', rangeEnd: EVERY_KEY_FROM };

/** Returns the first key after the range, or undefined if the range has no end. */
export function endOf({ key, rangeEnd }: KeyRange): Key | undefined {
  return rangeEnd === EVERY_KEY_FROM ? undefined : (rangeEnd ?? `${key}\0`);
}

/** Returns true if `key` is within `range`. The caller must already know that `key` is not before the range's start. */
export function isBeforeEnd(key: Key, range: KeyRange): boolean {
  if (range.rangeEnd === undefined) return key === range.key;
  return range.rangeEnd === EVERY_KEY_FROM || key < range.rangeEnd;
}

export function isInRange(key: Key, range: KeyRange): boolean {
  return key >= range.key && isBeforeEnd(key, range);
}

/** Like isInRange(), for the key of a version. */
export function hasKeyInRange(versions: Versions, version: Version, range: KeyRange): boolean {
  const order = versions.compareKey(version, range.key);
  if (range.rangeEnd === undefined) return order === 0;
  return order >= 0 && (range.rangeEnd === EVERY_KEY_FROM || versions.compareKey(version, range.rangeEnd) < 0);
}
