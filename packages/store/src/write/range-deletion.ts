/**
 * Deletes a large range of keys in O(log n). Instead of touching each key, the deletion marks whole subtrees as deleted.
 *
 *     [ m ]            delete [d, r)            [ m ]
 *     /   \            ------------>            /   \
 *  [d h]  [q]                                [d h]  [q]
 *  / | \   / \                               / | \   / \
 * o  o  o o   o                             o  *  * *   o     * is marked: its keys count as deleted, but have no tombstones yet
 *
 * The first search that enters a marked node resolves the mark, which is called opening the node (opened() in tree.ts). Opening an inner
 * node passes the mark to its children, and opening a leaf writes the tombstones. No search can see a key under a mark as live, so the
 * deletion is atomic without blocking any reader. Invariants:
 *
 * - A marked node already has its new count of live keys. The node shares its arrays with the node that it replaced, which older read-only
 *   views may still use.
 * - A node is always opened before a search reads its arrays or a write copies it. Views that share the node therefore also share its
 *   tombstones.
 * - Opening a node does not affect read results. It only updates the memory estimates and detaches keys from their leases.
 * - The index of changes has one entry for the whole deletion. Each mark knows where its tombstones belong in the deletion's list of
 *   tombstones, so reading that list never visits keys that were deleted before or inserted later.
 *
 * expand() opens all marked nodes in the background, so that the memory estimate becomes exact and compaction can free the history.
 */
import { EVERY_KEY_FROM, endOf, isBeforeEnd } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { ChangesWalk, ManyChanges } from '../keyspace/revision-index.js';
import { childIndex, type Mark, Node, opened } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version, type Versions } from '../keyspace/versions.js';
import type { Key, KeyRange } from '../model/types.js';

/**
 * Minimum number of keys for a lazy deletion. Smaller ranges are deleted key by key within a millisecond, and watchers get the events
 * immediately.
 */
export const MARKED_DELETION_KEYS_MIN = 1000;

/** A bulk deletion that marks whole subtrees as deleted and writes the individual tombstones later. */
export interface LazyDeletion extends ManyChanges {
  /** Writes the tombstones of the next keys, about `keysMax` of them. Returns true if keys remain. */
  expand(keysMax: number): boolean;
}

/** A marked subtree. */
interface Part {
  readonly node: Node;
  /** Index of the subtree's first deleted key among all keys of the deletion. */
  readonly first: number;
  /** The marked children, in key order, once the node is opened. */
  readonly parts: Part[];
}

export class RangeDeletion implements LazyDeletion {
  readonly revision: number;
  readonly #order: number;
  readonly #range: KeyRange;
  readonly #keyspace: Keyspace;
  /** The tombstone of each deleted key, in key order, or NO_VERSION if the tombstone has not been written yet. */
  readonly #tombstones: Int32Array;
  /** The subtrees that run() has marked. Empty once all tombstones exist. */
  readonly #parts: Part[] = [];
  /** Number of keys that run() has deleted so far. */
  #cutKeys = 0;
  /** Number of keys that expand() has visited. */
  #expandedKeys = 0;

  /** `keys` is the number of live keys in the range. */
  constructor(keyspace: Keyspace, range: KeyRange, keys: number, revision: number, order: number) {
    this.#tombstones = new Int32Array(keys);
    this.#keyspace = keyspace;
    this.#range = range;
    this.revision = revision;
    this.#order = order;
  }

  /** Deletes all live keys of the range. */
  run(): void {
    const { tree, changes } = this.#keyspace;
    tree.edit((root, edition) => this.#cut(root, edition, undefined, undefined));
    changes.pushDeletion(this);
  }

  /**
   * Applies the deletion to a subtree that covers the keys in [low, high). Returns a changed copy if a read-only view may share the
   * subtree. Otherwise changes the subtree in place.
   */
  #cut(source: Node, edition: number, low: Key | undefined, high: Key | undefined): Node {
    if (source.live === 0) return source;
    opened(source);
    const node = source.edition === edition ? source : source.copy(edition);
    const { children, separators, versions } = node;
    if (children === undefined) {
      const table = this.#keyspace.versions;
      const end = endOf(this.#range);
      const to = end === undefined ? versions.length : table.lowerBound(versions, end);
      for (let index = table.lowerBound(versions, this.#range.key); index < to; index++) {
        const version = versions[index] as Version;
        if (isTombstone(version)) continue;
        versions[index] = this.#bury(version, this.#cutKeys++);
        node.live--;
      }
      return node;
    }
    for (let index = childIndex(separators, this.#range.key); index < children.length; index++) {
      const first = separators[index - 1] ?? low;
      const end = separators[index] ?? high;
      if (first !== undefined && !isBeforeEnd(first, this.#range)) break;
      const child = children[index] as Node;
      const isWhole = first !== undefined && first >= this.#range.key && this.#reaches(end);
      const liveBefore = child.live;
      const cut = isWhole
        ? this.#marked(child, edition, this.#cutKeys, this.#parts)
        : this.#cut(child, edition, first, end);
      if (isWhole) this.#cutKeys += liveBefore;
      node.live -= liveBefore - cut.live;
      children[index] = cut;
    }
    return node;
  }

  #reaches(end: Key | undefined): boolean {
    const { rangeEnd } = this.#range;
    return rangeEnd === EVERY_KEY_FROM || (end !== undefined && rangeEnd !== undefined && end <= rangeEnd);
  }

  /** Returns a replacement for `node` in which all keys are marked as deleted, and adds it to `siblings`. */
  #marked(node: Node, edition: number, first: number, siblings: Part[]): Node {
    if (node.live === 0) return node;
    // An earlier lazy deletion (of a lease's keys) may still be pending on this node. Pass that deletion on to the node's children first,
    // so that each leaf sees the two deletions in order.
    const { separators, children, versions } = opened(node);
    const mark: Mark = { open: () => this.#open(part) };
    const part: Part = { node: new Node(edition, 0, separators, children, versions, mark), first, parts: [] };
    siblings.push(part);
    return part.node;
  }

  #open({ node, first, parts }: Part): void {
    let next = first;
    if (node.children === undefined) {
      node.versions = node.versions.map((version) => (isTombstone(version) ? version : this.#bury(version, next++)));
    } else {
      // Each child inherits its parent's copy-on-write generation (`edition`), because a read-only view that shares the parent also shares
      // the children.
      node.children = node.children.map((child) => {
        next += child.live;
        return this.#marked(child, node.edition, next - child.live, parts);
      });
      node.separators = node.separators.slice();
    }
    node.mark = undefined;
  }

  #bury(head: Version, index: number): Version {
    const tombstone = this.#keyspace.bury(head, this.revision, this.#order);
    this.#tombstones[index] = tombstone;
    return tombstone;
  }

  /** Returns the tombstone of the deleted key at `index`. Opens the nodes above that key if the tombstone does not exist yet. */
  #tombstoneAt(index: number): Version {
    for (let parts = this.#parts; this.#tombstones[index] === NO_VERSION; ) {
      const part = parts.findLast(({ first }) => first <= index) as Part;
      opened(part.node);
      ({ parts } = part);
    }
    return this.#tombstones[index] as Version;
  }

  expand(keysMax: number): boolean {
    const { length } = this.#tombstones;
    for (const end = Math.min(length, this.#expandedKeys + keysMax); this.#expandedKeys < end; ) {
      this.#tombstoneAt(this.#expandedKeys++);
    }
    if (this.#expandedKeys < length) return true;
    this.#parts.length = 0;
    return false;
  }

  walk(within: KeyRange): ChangesWalk {
    return new ListWalk(this.#keyspace.versions, this.#tombstones.length, (index) => this.#tombstoneAt(index), within);
  }
}

/**
 * Filters a lease's keys down to those that are still live. All keys must lie within `span`.
 *
 * A lease can list deleted keys, because a lazy range deletion marks whole subtrees as deleted and detaches their keys only later. This
 * function skips those subtrees, so it stays cheap even after a million keys were deleted.
 *
 * The function can ignore pending deletions of other leases' keys (scattered-deletion.ts), for two reasons:
 * - Those deletions never delete this lease's keys.
 * - They cannot hide a range deletion, because a range deletion applies a node's pending deletions before it changes or marks the node.
 */
export function stillLive(root: Node, keys: readonly Key[], span: KeyRange): readonly Key[] {
  // Start and end keys of the ranges that contain no live keys, in alternation: [start, end, start, end, ...].
  const borders: Key[] = [];
  const visit = (node: Node, low: Key): void => {
    const { children, separators, live } = node;
    if (live === 0 || children === undefined) {
      if ((live === 0) === (borders.length % 2 === 0)) borders.push(low);
      return;
    }
    for (let index = childIndex(separators, span.key); index < children.length; index++) {
      visit(children[index] as Node, separators[index - 1] ?? low);
      const next = separators[index];
      if (next !== undefined && !isBeforeEnd(next, span)) break;
    }
  };
  visit(root, '');
  return borders.length === 0 ? keys : keys.filter((key) => childIndex(borders, key) % 2 === 0);
}

/** Iterates over the part of a deletion's tombstones, sorted by key, that lies within a range. */
export class ListWalk implements ChangesWalk {
  readonly #tombstoneAt: (index: number) => Version;
  readonly #end: number;
  #index: number;
  version: Version = NO_VERSION;

  constructor(versions: Versions, length: number, tombstoneAt: (index: number) => Version, within: KeyRange) {
    const countBelow = (key: Key): number => {
      const isBelow = (index: number): boolean => versions.compareKey(tombstoneAt(index), key) < 0;
      // Most ranges begin before the deletion and end after it. Checking the ends first saves opening a leaf for each step of the search.
      if (!isBelow(0)) return 0;
      let low = isBelow(length - 1) ? length : 0;
      for (let high = length; low < high; ) {
        const middle = (low + high) >>> 1;
        if (isBelow(middle)) low = middle + 1;
        else high = middle;
      }
      return low;
    };
    const end = endOf(within);
    this.#tombstoneAt = tombstoneAt;
    this.#index = countBelow(within.key);
    this.#end = end === undefined ? length : countBelow(end);
  }

  next(): boolean {
    if (this.#index >= this.#end) return false;
    this.version = this.#tombstoneAt(this.#index++);
    return true;
  }
}
