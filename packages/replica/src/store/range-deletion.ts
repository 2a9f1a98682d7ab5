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
 * records the deleted keys, so that iterating over them stays fast after new keys are inserted into the range.
 */
import { Cursor, EVERY_KEY_FROM, isBeforeEnd } from './cursor.js';
import type { Keyspace } from './keyspace.js';
import type { ChangesWalk, ManyChanges } from './revision-index.js';
import { childIndex, lowerBound, type Mark, Node, opened } from './tree.js';
import type { Key, KeyRange } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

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
  /** The deleted keys that expand() has visited, in order, and their tombstones. */
  readonly #keys: Key[] = [];
  readonly #tombstones: Version[] = [];
  #isExpanded = false;

  constructor(keyspace: Keyspace, range: KeyRange, revision: number, order: number) {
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
    const { children, keys, versions } = node;
    if (children === undefined) {
      for (let index = lowerBound(keys, this.#range.key); index < keys.length; index++) {
        const key = keys[index] as Key;
        if (!isBeforeEnd(key, this.#range)) break;
        const version = versions[index] as Version;
        if (isTombstone(version)) continue;
        versions[index] = this.#bury(key, version);
        node.live--;
      }
      return node;
    }
    for (let index = childIndex(keys, this.#range.key); index < children.length; index++) {
      const first = keys[index - 1] ?? low;
      const end = keys[index] ?? high;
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
    const { keys, children, versions } = opened(node);
    return new Node(edition, 0, keys, children, versions, this);
  }

  open(node: Node): void {
    const keys = node.keys.slice();
    if (node.children === undefined) {
      node.versions = node.versions.map((version, index) =>
        isTombstone(version) ? version : this.#bury(keys[index] as Key, version),
      );
    } else {
      // Each child inherits its parent's copy-on-write generation (`edition`), because a read-only view that shares the parent also shares
      // the children.
      node.children = node.children.map((child) => this.#marked(child, node.edition));
    }
    node.keys = keys;
    node.mark = undefined;
  }

  #bury(key: Key, head: Version): Version {
    return this.#keyspace.bury(key, head, this.revision, this.order);
  }

  expand(keysMax: number): boolean {
    const cursor = new Cursor(this.#keyspace.tree.root, this.#position);
    let { key } = cursor;
    for (let visited = 0; key !== undefined && isBeforeEnd(key, this.#range); visited++) {
      if (visited === keysMax) {
        this.#position = key;
        return true;
      }
      const tombstone = this.tombstoneOf(cursor.version);
      if (tombstone !== NO_VERSION) {
        this.#keys.push(key);
        this.#tombstones.push(tombstone);
      }
      cursor.next();
      key = cursor.key;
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
    if (this.#isExpanded) return new ListWalk(this.#keys, this.#tombstones, within);
    const from = within.key > this.#range.key ? within.key : this.#range.key;
    const isWanted = (key: Key): boolean => isBeforeEnd(key, this.#range) && isBeforeEnd(key, within);
    return new DeletionWalk(this.#keyspace, this, from, isWanted);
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
    const { children, keys: separators, live } = node;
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
  readonly #cursor: Cursor;
  readonly #isWanted: (key: Key) => boolean;
  /** The tree's change counter as of the previous step. */
  #treeChanges: number;
  key: Key = '';
  version: Version = NO_VERSION;

  constructor(keyspace: Keyspace, deletion: RangeDeletion, from: Key, isWanted: (key: Key) => boolean) {
    this.#keyspace = keyspace;
    this.#deletion = deletion;
    this.#from = from;
    this.#cursor = new Cursor(keyspace.tree.root, from);
    this.#isWanted = isWanted;
    this.#treeChanges = keyspace.tree.changes;
  }

  next(): boolean {
    const cursor = this.#cursor;
    const { tree } = this.#keyspace;
    if (tree.changes !== this.#treeChanges) {
      cursor.seek(tree.root, this.key === '' ? this.#from : `${this.key}\0`);
      this.#treeChanges = tree.changes;
    }
    for (let { key } = cursor; key !== undefined && this.#isWanted(key); key = cursor.key) {
      const version = this.#deletion.tombstoneOf(cursor.version);
      cursor.next();
      if (version === NO_VERSION) continue;
      this.key = key;
      this.version = version;
      return true;
    }
    return false;
  }
}

/** Iterates over a range deletion's tombstones using the list that expand() has recorded. */
class ListWalk implements ChangesWalk {
  readonly #keys: readonly Key[];
  readonly #tombstones: readonly Version[];
  readonly #within: KeyRange;
  #index: number;

  constructor(keys: readonly Key[], tombstones: readonly Version[], within: KeyRange) {
    this.#keys = keys;
    this.#tombstones = tombstones;
    this.#within = within;
    this.#index = lowerBound(keys, within.key) - 1;
  }

  get key(): Key {
    return this.#keys[this.#index] as Key;
  }

  get version(): Version {
    return this.#tombstones[this.#index] as Version;
  }

  next(): boolean {
    this.#index++;
    const key = this.#keys[this.#index];
    return key !== undefined && isBeforeEnd(key, this.#within);
  }
}
