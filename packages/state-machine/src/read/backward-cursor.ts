/**
 * Iterates over the keys of a range in descending order, as keyspace/cursor.ts does in ascending order. The tree must
 * not change meanwhile.
 */
import { endOf } from '../keyspace/cursor.js';
import { childIndex, materialize, type Node } from '../keyspace/tree.js';
import { NO_VERSION, type Version, type Versions } from '../keyspace/versions.js';
import type { Key, KeyRange } from '../model/types.js';

export class BackwardCursor {
  readonly #versions: Versions;
  readonly #start: Key;
  readonly #end: Key | undefined;
  readonly #leaves: Iterator<Node, undefined>;
  #leaf: Node | undefined;
  #index = 0;
  /** Index of the leaf's first key in the range. */
  #first = 0;

  /** Starts at the last key of the range. With `isLiveOnly`, the cursor skips subtrees that hold only deleted keys. */
  constructor(root: Node, versions: Versions, range: KeyRange, isLiveOnly: boolean) {
    this.#versions = versions;
    this.#start = range.key;
    this.#end = endOf(range);
    this.#leaves = this.#leavesBelow(root, isLiveOnly);
    this.next();
  }

  /** The newest version of the current key; NO_VERSION before the first key of the range. */
  get version(): Version {
    return this.#leaf?.versions[this.#index] ?? NO_VERSION;
  }

  next(): void {
    this.#index--;
    while (this.#index < this.#first) {
      this.#leaf = this.#leaves.next().value;
      if (this.#leaf === undefined) return;
      const { versions } = this.#leaf;
      this.#first = this.#versions.lowerBound(versions, this.#start);
      this.#index = (this.#end === undefined ? versions.length : this.#versions.lowerBound(versions, this.#end)) - 1;
    }
  }

  /** Yields the leaves that may have keys of the range, the last one first. */
  *#leavesBelow(node: Node, isLiveOnly: boolean): Generator<Node, undefined> {
    if (isLiveOnly && node.live === 0) return;
    const { children, separators } = materialize(node);
    if (children === undefined) {
      yield node;
      return;
    }
    const first = childIndex(separators, this.#start);
    const last = this.#end === undefined ? children.length - 1 : childIndex(separators, this.#end);
    for (let at = last; at >= first; at--) yield* this.#leavesBelow(children[at] as Node, isLiveOnly);
  }
}
