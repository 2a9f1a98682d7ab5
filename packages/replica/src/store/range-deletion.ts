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
 * - The index of changes has one entry for the whole deletion. DeletionWalk finds the deleted keys in the tree, in key order.
 *
 * expand() opens all marked nodes in the background, so that the memory estimate becomes exact and compaction can free the history. It also
 * records the tombstones, so that iterating over them stays fast after new keys are inserted into the range.
 */
import { Cursor, EVERY_KEY_FROM, endOf, hasKeyInRange, isBeforeEnd } from './cursor.js';
import type { Keyspace } from './keyspace.js';
import type { ChangesWalk, ManyChanges } from './revision-index.js';
import { childIndex, type Mark, Node, opened } from './tree.js';
import type { Key, KeyRange } from './types.js';
import { isTombstone, NO_VERSION, type Version, type Versions } from './versions.js';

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

export class RangeDeletion implements Mark, LazyDeletion {
  readonly revision: number;
  readonly order: number;
  readonly #range: KeyRange;
  readonly #keyspace: Keyspace;
  /** The first key that expand() has yet to visit. */
  #position: Key;
  /**
   * The tombstones that expand() has visited, in key order. Undefined if the same transaction put one of the keys again: the sweep may free
   * that key's tombstone while this deletion is still in the index of changes.
   */
  #tombstones: Int32Array | undefined;
  #listed = 0;
  #isExpanded = false;

  /** `keys` is the number of live keys in the range. */
  constructor(keyspace: Keyspace, range: KeyRange, keys: number, revision: number, order: number) {
    this.#tombstones = new Int32Array(keys);
    this.#keyspace = keyspace;
    this.#range = range;
    this.#position = range.key;
    this.revision = revision;
    this.order = order;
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
        versions[index] = this.#bury(version);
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
      const cut = isWhole ? this.#marked(child, edition) : this.#cut(child, edition, first, end);
      node.live -= liveBefore - cut.live;
      children[index] = cut;
    }
    return node;
  }

  #reaches(end: Key | undefined): boolean {
    const { rangeEnd } = this.#range;
    return rangeEnd === EVERY_KEY_FROM || (end !== undefined && rangeEnd !== undefined && end <= rangeEnd);
  }

  /** Returns a replacement for `node` in which all keys are marked as deleted. */
  #marked(node: Node, edition: number): Node {
    if (node.live === 0) return node;
    // An earlier lazy deletion (of a lease's keys) may still be pending on this node. Pass that deletion on to the node's children first,
    // so that each leaf sees the two deletions in order.
    const { separators, children, versions } = opened(node);
    return new Node(edition, 0, separators, children, versions, this);
  }

  open(node: Node): void {
    if (node.children === undefined) {
      node.versions = node.versions.map((version) => (isTombstone(version) ? version : this.#bury(version)));
    } else {
      // Each child inherits its parent's copy-on-write generation (`edition`), because a read-only view that shares the parent also shares
      // the children.
      node.children = node.children.map((child) => this.#marked(child, node.edition));
      node.separators = node.separators.slice();
    }
    node.mark = undefined;
  }

  #bury(head: Version): Version {
    return this.#keyspace.bury(head, this.revision, this.order);
  }

  expand(keysMax: number): boolean {
    const { tree, versions } = this.#keyspace;
    const cursor = new Cursor(tree.root, versions, { key: this.#position, rangeEnd: this.#range.rangeEnd });
    for (let visited = 0; cursor.version !== NO_VERSION; visited++) {
      const head = cursor.version;
      if (visited === keysMax) {
        this.#position = versions.key(head);
        return true;
      }
      const tombstone = this.tombstoneOf(head);
      if (tombstone !== NO_VERSION && this.#tombstones !== undefined) {
        if (tombstone === versions.at(head, this.revision)) this.#tombstones[this.#listed++] = tombstone;
        else this.#tombstones = undefined;
      }
      cursor.next();
    }
    this.#isExpanded = true;
    return false;
  }

  /** Returns the tombstone that this deletion added to a key's version chain, or NO_VERSION if there is none. */
  tombstoneOf(head: Version): Version {
    const { versions } = this.#keyspace;
    let version = versions.at(head, this.revision);
    while (version !== NO_VERSION && versions.modRevision(version) === this.revision) {
      if (isTombstone(version) && versions.offset(version) === this.order) return version;
      version = versions.previous(version);
    }
    return NO_VERSION;
  }

  walk(within: KeyRange): ChangesWalk {
    if (this.#isExpanded && this.#tombstones !== undefined) {
      return new ListWalk(this.#keyspace.versions, this.#tombstones.subarray(0, this.#listed), within);
    }
    const key = within.key > this.#range.key ? within.key : this.#range.key;
    return new DeletionWalk(this.#keyspace, this, { key, rangeEnd: this.#range.rangeEnd }, within);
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

/** Iterates over a range deletion's tombstones by searching the tree. The tree may change between steps. */
class DeletionWalk implements ChangesWalk {
  readonly #keyspace: Keyspace;
  readonly #deletion: RangeDeletion;
  readonly #from: Key;
  readonly #within: KeyRange;
  readonly #cursor: Cursor;
  /** The tree's change counter as of the previous step. */
  #treeChanges: number;
  version: Version = NO_VERSION;

  /** Visits the keys of `range` until the first one outside `within`. */
  constructor(keyspace: Keyspace, deletion: RangeDeletion, range: KeyRange, within: KeyRange) {
    this.#keyspace = keyspace;
    this.#deletion = deletion;
    this.#from = range.key;
    this.#within = within;
    this.#cursor = new Cursor(keyspace.tree.root, keyspace.versions, range);
    this.#treeChanges = keyspace.tree.changes;
  }

  next(): boolean {
    const cursor = this.#cursor;
    const { tree, versions } = this.#keyspace;
    if (tree.changes !== this.#treeChanges) {
      cursor.seek(tree.root, this.version === NO_VERSION ? this.#from : `${versions.key(this.version)}\0`);
      this.#treeChanges = tree.changes;
    }
    while (cursor.version !== NO_VERSION && hasKeyInRange(versions, cursor.version, this.#within)) {
      const version = this.#deletion.tombstoneOf(cursor.version);
      cursor.next();
      if (version === NO_VERSION) continue;
      this.version = version;
      return true;
    }
    return false;
  }
}

/** Iterates over the part of a deletion's tombstones, sorted by key, that lies within a range. */
export class ListWalk implements ChangesWalk {
  readonly #tombstones: Int32Array;
  readonly #end: number;
  #index: number;

  constructor(versions: Versions, tombstones: Int32Array, within: KeyRange) {
    const end = endOf(within);
    this.#tombstones = tombstones;
    this.#index = firstFrom(versions, tombstones, within.key) - 1;
    this.#end = end === undefined ? tombstones.length : firstFrom(versions, tombstones, end);
  }

  get version(): Version {
    return this.#tombstones[this.#index] as Version;
  }

  next(): boolean {
    this.#index++;
    return this.#index < this.#end;
  }
}

/** Like Versions.lowerBound(). Passing a typed array to that method would slow down every lookup in the tree. */
function firstFrom(versions: Versions, sorted: Int32Array, key: Key): number {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (versions.compareKey(sorted[middle] as Version, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
