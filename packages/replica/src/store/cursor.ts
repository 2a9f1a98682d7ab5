/** Iterates over a tree's entries in ascending key order. If the tree changes, call seek() before using the cursor again. */

import { childIndex, lowerBound, Node, opened } from './tree.js';
import type { Key, KeyRange } from './types.js';
import type { Version } from './versions.js';

/** Empty placeholder leaf. The cursor points to this leaf if the key that it seeks lies in a subtree that it skips. */
const NO_LEAF: Node = Node.leaf(0, 0, [], []);

export class Cursor {
  readonly #isLiveOnly: boolean;
  readonly #nodes: Node[] = [];
  readonly #indexes: number[] = [];
  #depth = 0;
  #leaf: Node;
  #index = 0;

  /**
   * Starts at the given key, or at the next greater key. If `isLiveOnly` is true, the cursor skips subtrees that hold only deleted keys.
   * It may still yield deleted keys from other subtrees.
   */
  constructor(root: Node, key: Key, isLiveOnly = false) {
    this.#isLiveOnly = isLiveOnly;
    this.#leaf = root;
    this.seek(root, key);
  }

  seek(root: Node, key: Key): void {
    let node = opened(root);
    this.#depth = 0;
    while (node.children !== undefined) {
      const index = childIndex(node.keys, key);
      this.#nodes[this.#depth] = node;
      this.#indexes[this.#depth] = index;
      this.#depth++;
      const child = node.children[index] as Node;
      node = this.#isLiveOnly && child.live === 0 ? NO_LEAF : opened(child);
    }
    this.#leaf = node;
    this.#index = lowerBound(node.keys, key);
    this.#skipLeafEnd();
  }

  /** The current key; undefined after the last entry. */
  get key(): Key | undefined {
    return this.#leaf.keys[this.#index];
  }

  /** The newest version of the current key. */
  get version(): Version {
    return this.#leaf.versions[this.#index] as Version;
  }

  next(): void {
    this.#index++;
    this.#skipLeafEnd();
  }

  /** If the cursor is past the end of its leaf, moves it to the next non-empty leaf. */
  #skipLeafEnd(): void {
    while (this.#index >= this.#leaf.keys.length && this.#climb()) this.#index = 0;
  }

  #climb(): boolean {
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
    let node = opened(from);
    let position = depth;
    while (node.children !== undefined) {
      let index = 0;
      while (this.#isLiveOnly && node.children[index]?.live === 0) index++;
      this.#nodes[position] = node;
      this.#indexes[position] = index;
      position++;
      node = opened(node.children[index] as Node);
    }
    this.#depth = position;
    this.#leaf = node;
  }
}

/** A `rangeEnd` that means "every key from `key` on" [E1]. */
export const EVERY_KEY_FROM = '\0';

/** Returns true if `key` is within `range`. The caller must already know that `key` is not before the range's start. */
export function isBeforeEnd(key: Key, range: KeyRange): boolean {
  if (range.rangeEnd === undefined) return key === range.key;
  return range.rangeEnd === EVERY_KEY_FROM || key < range.rangeEnd;
}

export function isInRange(key: Key, range: KeyRange): boolean {
  return key >= range.key && isBeforeEnd(key, range);
}
