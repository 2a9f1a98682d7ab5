/**
 * Deletes many keys at once without touching each key: a large range, or the keys of a lease, which may be scattered
 * across the tree. The deletion only marks subtrees, and their tombstones are written later.
 *
 *     [ m ]            delete [d, r)            [ m ]
 *     /   \            ------------>            /   \
 *  [d h]  [q]                                [d h]  [q]
 *  / | \   / \                               / | \   / \
 * o  o  o o   o                             o  *  * *   o     * is marked: its keys count as deleted,
 *                                                               but have no tombstones yet
 *
 *     [ m ]* {a f n q}       materialize()   [ m ]
 *     /   \                  ------->        /   \            a lease's keys: at first, only the root is marked
 *  [d h]  [q]                        {a f} *[d h] [q]* {n q}
 *
 * The deleted keys are numbered in key order, and each mark covers an interval of these numbers. The first search that
 * enters a marked node resolves the mark, which is called opening the node (materialize() in tree.ts). An inner node
 * divides its interval among its children, and a leaf writes the tombstones. No search can see a deleted key as live,
 * so the deletion is atomic without blocking any reader. Invariants:
 *
 * - A marked node already has its new count of live keys. The node shares its arrays with the node that it replaced,
 *   which older read-only views may still use.
 * - A node is always opened before a search reads its arrays or a write copies it. Views that share the node therefore
 *   also share its tombstones.
 * - The replaced node may be marked too, and is then opened first. When several leases end together, a new deletion
 *   therefore need not finish the earlier ones. pending-deletions.ts limits the number of such marks.
 * - Opening a node does not affect read results. It only updates the memory estimates and detaches keys from their
 *   leases.
 * - The index of changes has one entry for the whole deletion. Each mark knows where its tombstones belong in the
 *   deletion's list of tombstones, so reading that list never visits keys that were deleted before or inserted later.
 *
 * writeTombstones() opens all marked nodes in the background, so that the memory estimate becomes exact and compaction
 * can free the history.
 */
import { endOf, isBeforeEnd } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { BulkDeletion } from '../keyspace/revision-index.js';
import { childIndex, type DeletionMark, lowerBound, materialize, Node, rank } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { DELETE_WORK_BYTES } from '../model/options.js';
import { countBelow } from '../model/search.js';
import type { Key, KeyRange } from '../model/types.js';

/**
 * Minimum number of keys for a lazy deletion. Fewer keys are deleted one by one within a millisecond, and watchers get
 * the events immediately.
 */
export const LAZY_DELETION_KEYS_MIN = 1000;
/**
 * The lower minimum that applies once a command reaches LAZY_DELETION_KEYS_MIN changes. A lazy deletion stays on the
 * heap until compaction, so a smaller one would take more memory than its keys.
 */
export const FURTHER_LAZY_DELETION_KEYS_MIN = 128;
/** Marking a range as deleted takes as long as deleting this many keys one by one. */
const MARKING_COST_KEYS = 8;
/**
 * Allocating the list of tombstones counts as work too, because a deletion that is rolled back can be repeated
 * indefinitely.
 */
const LISTED_KEYS_PER_WORK_BYTE = 16;

/**
 * The keys of a deletion, which must all be live: `count` consecutive keys from `first` on, or a list in strictly
 * ascending order.
 */
export type DeletedKeys = { readonly first: Key; readonly count: number } | readonly Key[];

/** The deleted keys under one node. */
interface DeletedInterval {
  /** The keys' indexes among all deleted keys are in [from, to). */
  readonly from: number;
  readonly to: number;
  /**
   * Number of the node's live keys that come before the deleted ones. Only the deletion of a range uses this number.
   */
  readonly skipped: number;
}

/** A subtree that is marked as having deleted keys. */
interface MarkedSubtree extends DeletedInterval {
  /**
   * Cleared once the deletion is applied to the node. Later writes replace the node, and thousands of deletions would
   * otherwise each retain a path of the tree.
   */
  node: Node | undefined;
  /** The marked children, in key order, once the deletion is applied to the node. */
  readonly subtrees: MarkedSubtree[];
}

export class LazyDeletion implements BulkDeletion {
  readonly revision: number;
  /** Whether the deletion was given a list of keys instead of a range. */
  readonly isScattered: boolean;
  readonly #order: number;
  readonly #keyspace: Keyspace;
  /**
   * The list of deleted keys, if any. The list is released once all tombstones exist, because the heap quota does not
   * count its strings.
   */
  #keys: readonly Key[] | undefined;
  /** The tombstone of each deleted key, in key order, or NO_VERSION if the tombstone has not been written yet. */
  readonly #tombstones: Int32Array;
  /** The marked root. Empty once all tombstones exist. */
  readonly #subtrees: MarkedSubtree[] = [];
  /** Number of keys that writeTombstones() has visited. */
  #visitedKeys = 0;

  /** Deletes the keys. */
  constructor(keyspace: Keyspace, keys: DeletedKeys, revision: number, order: number) {
    const { tree, versions, changes } = keyspace;
    const isRange = 'first' in keys;
    const to = isRange ? keys.count : keys.length;
    this.revision = revision;
    this.isScattered = !isRange;
    this.#order = order;
    this.#keyspace = keyspace;
    this.#keys = isRange ? undefined : keys;
    this.#tombstones = new Int32Array(to);
    const skipped = isRange ? rank(tree.root, versions, keys.first) : 0;
    tree.edit((root, generation) => this.#markDeleted(root, generation, { from: 0, to, skipped }, this.#subtrees));
    changes.pushDeletion(this);
    keyspace.workBytes += MARKING_COST_KEYS * DELETE_WORK_BYTES + Math.floor(to / LISTED_KEYS_PER_WORK_BYTE);
  }

  /** Number of keys that writeTombstones() has yet to visit. */
  get keysLeft(): number {
    return this.#tombstones.length - this.#visitedKeys;
  }

  /**
   * Rolls back this deletion, which must be the latest change. The caller must first roll the tree back to an earlier
   * root.
   */
  undo(): void {
    this.#undoTombstones({
      from: 0,
      to: this.#tombstones.length,
      skipped: 0,
      node: undefined,
      subtrees: this.#subtrees,
    });
    this.#keyspace.changes.pop();
  }

  /** Frees the tombstones written so far. Visits only the leaves to which the deletion has been applied. */
  #undoTombstones({ from, to, node, subtrees }: MarkedSubtree): void {
    if (node !== undefined) return;
    for (const subtree of subtrees) this.#undoTombstones(subtree);
    if (subtrees.length === 0) {
      for (let at = from; at < to; at++) this.#keyspace.undoLazyTombstone(this.#tombstones[at] as Version);
    }
  }

  /**
   * Returns a replacement for `source` in which the interval's keys are marked as deleted, and adds its MarkedSubtree
   * to `siblings`.
   */
  #markDeleted(
    source: Node,
    generation: number,
    { from, to, skipped }: DeletedInterval,
    siblings: MarkedSubtree[],
  ): Node {
    const { live, separators, children, versions } = source;
    const mark: DeletionMark = { source, apply: () => this.#applyToNode(subtree, node, materialize(source)) };
    const node = new Node(generation, live - (to - from), separators, children, versions, mark);
    const subtree: MarkedSubtree = { from, to, skipped, node, subtrees: [] };
    siblings.push(subtree);
    // A range shares at most two nodes of each level with other keys. Applying the deletion to those nodes at once lets
    // filterLiveKeys() see the whole range.
    return this.isScattered || node.live === 0 ? node : materialize(node);
  }

  #applyToNode(subtree: MarkedSubtree, node: Node, { separators, children, versions }: Node): void {
    subtree.node = undefined;
    node.deletionMark = undefined;
    if (children === undefined) {
      node.versions = versions.slice();
      this.#writeLeafTombstones(node.versions, subtree);
      return;
    }

    const keys = this.#keys;
    let { from: to, skipped: skippedLeft } = subtree;
    node.separators = separators.slice();
    node.children = children.map((child, index) => {
      const from = to;
      const skipped = Math.min(skippedLeft, child.live);
      const end = separators[index];
      skippedLeft -= skipped;
      if (keys === undefined) to = Math.min(subtree.to, from + child.live - skipped);
      else to = end === undefined ? subtree.to : lowerBound(keys, end, from, subtree.to);

      if (from === to) return child;
      // Each new child gets its parent's copy-on-write generation. If a frozen view shares the parent, the view shares
      // these children too, so a later write must copy them.
      return this.#markDeleted(child, node.generation, { from, to, skipped }, subtree.subtrees);
    });
  }

  /** Writes the tombstones of the interval's keys into their leaf. */
  #writeLeafTombstones(leaf: Version[], { from, to, skipped }: DeletedInterval): void {
    const keyspace = this.#keyspace;
    const keys = this.#keys;
    let index = -1;
    for (let passed = 0; passed < skipped; passed++) index = nextLive(leaf, index);
    for (let at = from; at < to; at++) {
      index = keys === undefined ? nextLive(leaf, index) : keyspace.versions.search(leaf, keys[at] as Key);
      const head = leaf[index];
      if (head === undefined || isTombstone(head)) throw new Error('cannot delete a key that does not exist');
      const tombstone = keyspace.createLazyTombstone(head, this.revision, this.#order);
      leaf[index] = tombstone;
      this.#tombstones[at] = tombstone;
    }
  }

  /**
   * Returns the tombstone of the deleted key with the number `at`, and applies the deletion to the nodes above that key
   * if necessary. A search from the tree's root would be much slower, because it would also carry out every later
   * deletion on its path.
   */
  #tombstoneAt(at: number): Version {
    for (let subtrees = this.#subtrees; this.#tombstones[at] === NO_VERSION; ) {
      const subtree = subtrees.findLast(({ from }) => from <= at) as MarkedSubtree;
      if (subtree.node !== undefined) materialize(subtree.node);
      ({ subtrees } = subtree);
    }
    return this.#tombstones[at] as Version;
  }

  /** Writes the tombstones of the next keys, about `keysMax` of them. Returns true if keys remain. */
  writeTombstones(keysMax: number): boolean {
    const { length } = this.#tombstones;
    for (const end = Math.min(length, this.#visitedKeys + keysMax); this.#visitedKeys < end; ) {
      this.#tombstoneAt(this.#visitedKeys++);
    }
    if (this.#visitedKeys < length) return true;
    this.#subtrees.length = 0;
    this.#keys = undefined;
    return false;
  }

  *walk(within: KeyRange): Generator<Version, undefined> {
    const end = endOf(within);
    const to = end === undefined ? this.#tombstones.length : this.#countBelow(end);
    for (let at = this.#countBelow(within.key); at < to; at++) yield this.#tombstoneAt(at);
    return undefined;
  }

  /** Counts the deleted keys that are less than `key`. */
  #countBelow(key: Key): number {
    if (this.#keys !== undefined) return lowerBound(this.#keys, key);
    const { length } = this.#tombstones;
    const isBelow = (at: number): boolean => this.#keyspace.versions.compareKey(this.#tombstoneAt(at), key) < 0;
    // Most ranges begin before the deletion and end after it. Checking the ends first saves writing a leaf's tombstones
    // for each step of the search.
    if (!isBelow(0)) return 0;
    return isBelow(length - 1) ? length : countBelow(length, isBelow);
  }
}

/** Index of the leaf's first live key after the index `after`; the leaf's size if there is none. */
function nextLive(leaf: readonly Version[], after: number): number {
  let index = after + 1;
  while (index < leaf.length && isTombstone(leaf[index] as Version)) index++;
  return index;
}

/**
 * Filters a lease's keys down to those that are still live. All keys must lie within `span`.
 *
 * A lease can list deleted keys, because a lazy range deletion marks whole subtrees as deleted and detaches their keys
 * only later. This function skips those subtrees, so it stays cheap even after a million keys were deleted.
 *
 * The function can ignore pending deletions of other leases' keys, for two reasons:
 * - Those deletions never delete this lease's keys.
 * - They cannot hide a range deletion, because a range deletion opens every node that keeps live keys.
 */
export function filterLiveKeys(root: Node, keys: readonly Key[], span: KeyRange): readonly Key[] {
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
