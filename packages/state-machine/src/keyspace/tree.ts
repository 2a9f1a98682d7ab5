/**
 * The ordered map from keys to their newest versions: a B+tree that can be frozen in O(1).
 *
 * Each node is tagged with the generation in which it was created. freeze() returns the root and starts a new
 * generation. A write copies the older nodes on its path (copy-on-write) and modifies current nodes in place, so
 * nothing is copied unless the tree is frozen.
 *
 *                     [ m ]                 inner: children[i] has the keys in [separators[i-1], separators[i])
 *                    /     \
 *            [ d  h ]       [ q ]           live: number of keys below the node whose newest version is not a
 *           /   |    \      /    \                tombstone, so that counting a range is O(log n)
 *        abc   dfg   hkl  mnp    qrs        leaves: each key's newest version, which may be a tombstone.
 *                                                   A version knows its key.
 *
 * To modify the tree, call locate(), which saves the path, and then replace(), insert() or remove(). A node with more
 * than NODE_ITEMS_MAX items is split. A node with fewer than NODE_ITEMS_MIN is merged with a neighbour if both fit into
 * one node.
 */
import type { Key } from '../model/types.js';
import { PACKED_BYTES_MAX } from './key-table.js';
import { isTombstone, NO_VERSION, type Version, type Versions } from './versions.js';

/**
 * Maximum number of items (keys or children) in a node. Larger nodes would slow down the first write after freeze(),
 * which copies one node per level.
 */
export const NODE_ITEMS_MAX = 64;
export const NODE_ITEMS_MIN = 16;
/**
 * Items per node when a tree is loaded from a snapshot. Nodes are left partly empty, because otherwise the first insert
 * into each leaf would split that leaf.
 */
const NODE_ITEMS_LOADED = 56;

/** A deletion that is recorded for a whole subtree (lazy-deletion.ts). */
export interface DeletionMark {
  /**
   * Pushes the deletion down one level. In a leaf, it writes the tombstones. In an inner node, it records the deletion
   * on the children.
   */
  apply(): void;
  /**
   * The node as it was before this deletion was recorded on it. That earlier node may have a pending deletion of its
   * own.
   */
  readonly source: Node;
}

/** All leaves share this array, and nothing writes to it. */
const NO_SEPARATORS: Key[] = [];

/** Leaves and inner nodes share one class, so that a search sees only one object shape, which V8 optimizes best. */
export class Node {
  readonly generation: number;
  live: number;
  /** The keys that separate the children of an inner node. Empty in a leaf. */
  separators: Key[];
  /** The children of an inner node. Undefined in a leaf. */
  children: Node[] | undefined;
  /** The newest version of each key in a leaf. Empty in an inner node. */
  versions: Version[];
  /**
   * A deletion that has not been applied to this subtree yet. If this field is set, call materialize() on the node
   * before reading it.
   */
  deletionMark: DeletionMark | undefined;

  constructor(
    generation: number,
    live: number,
    separators: Key[],
    children: Node[] | undefined,
    versions: Version[],
    mark?: DeletionMark,
  ) {
    this.generation = generation;
    this.live = live;
    this.separators = separators;
    this.children = children;
    this.versions = versions;
    this.deletionMark = mark;
  }

  /** A copy that can be changed without affecting frozen views. */
  copy(generation: number): Node {
    return this.children === undefined
      ? Node.leaf(generation, this.live, this.versions.slice())
      : Node.inner(generation, this.live, this.separators.slice(), this.children.slice());
  }

  static leaf(generation: number, live: number, versions: Version[]): Node {
    return new Node(generation, live, NO_SEPARATORS, undefined, versions);
  }

  static inner(generation: number, live: number, separators: Key[], children: Node[]): Node {
    return new Node(generation, live, separators, children, []);
  }

  get items(): number {
    return this.children === undefined ? this.versions.length : this.children.length;
  }
}

/** Applies the node's pending deletion, if any, and returns the node. Every search calls this before reading a node. */
export function materialize(node: Node): Node {
  if (node.deletionMark !== undefined) node.deletionMark.apply();
  return node;
}

/** Index of the first key in keys[from, to) that is not less than `key`; `to` if there is none. */
export function lowerBound(keys: readonly Key[], key: Key, from = 0, to: number = keys.length): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as Key) < key) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

/** Index of the child that covers `key`, which equals the number of separators <= `key`. */
export function childIndex(separators: readonly Key[], key: Key): number {
  let low = 0;
  let high = separators.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (key < (separators[middle] as Key)) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low;
}

function insertAt<Item>(items: Item[], index: number, item: Item): void {
  items.push(item);
  for (let position = items.length - 1; position > index; position--) items[position] = items[position - 1] as Item;
  items[index] = item;
}

function removeAt(items: unknown[], index: number): void {
  for (let position = index + 1; position < items.length; position++) items[position - 1] = items[position];
  items.pop();
}

function countLive(versions: readonly Version[]): number {
  let live = 0;
  for (const version of versions) {
    if (!isTombstone(version)) live++;
  }
  return live;
}

function sumLiveKeys(children: readonly Node[]): number {
  let live = 0;
  for (const child of children) live += child.live;
  return live;
}

/** Counts the tree's live keys that are less than `key`. O(log n). */
export function rank(root: Node, versions: Versions, key: Key): number {
  let node = root;
  let before = 0;
  while (node.live > 0) {
    const { children } = materialize(node);
    if (children === undefined) break;
    const index = childIndex(node.separators, key);
    for (let sibling = 0; sibling < index; sibling++) before += (children[sibling] as Node).live;
    node = children[index] as Node;
  }
  if (node.live === 0) return before;

  const index = versions.lowerBound(node.versions, key);
  for (let position = 0; position < index; position++) {
    if (!isTombstone(node.versions[position] as Version)) before++;
  }
  return before;
}

/** Returns the newest version of `key` in the tree, or NO_VERSION. */
export function newestVersion(root: Node, versions: Versions, key: Key): Version {
  let node = materialize(root);
  let children = node.children;
  while (children !== undefined) {
    node = materialize(children[childIndex(node.separators, key)] as Node);
    children = node.children;
  }
  const index = versions.searchLeaf(node.versions, key);
  return index < 0 ? NO_VERSION : (node.versions[index] as Version);
}

export class Tree {
  readonly #versions: Versions;
  #generation = 0;
  #root: Node;
  /** Number of leaves that writes have copied because a frozen view may share them. */
  copiedLeaves = 0;
  // The path that the last locate() took: each inner node with the chosen child's index, then the leaf with the key's
  // index.
  readonly #pathNodes: Node[] = [];
  readonly #pathIndexes: number[] = [];
  #depth = 0;
  #leaf: Node;
  #index = 0;

  constructor(versions: Versions, root: Node = Node.leaf(0, 0, [])) {
    this.#versions = versions;
    this.#root = root;
    this.#leaf = root;
  }

  get root(): Node {
    return this.#root;
  }

  /** Number of live keys. */
  get liveCount(): number {
    return this.#root.live;
  }

  /** Returns the current root as an immutable view that later writes do not affect. O(1). */
  freeze(): Node {
    this.#generation++;
    return this.#root;
  }

  /** Drops all changes since freeze() returned `root`. */
  rollBackTo(root: Node): void {
    this.#root = root;
  }

  /**
   * Replaces the root with the result of `change`. The callback receives the current copy-on-write generation. New
   * nodes must belong to that generation.
   */
  edit(change: (root: Node, generation: number) => Node): void {
    this.#root = change(materialize(this.#root), this.#generation);
  }

  /** The newest version of `key`, or NO_VERSION. */
  find(key: Key): Version {
    return newestVersion(this.#root, this.#versions, key);
  }

  /**
   * Like find(), but also saves the key's position in the tree for one following call of replace(), insert() or
   * remove().
   */
  locate(key: Key): Version {
    let node = materialize(this.#root);
    let depth = 0;
    let children = node.children;
    while (children !== undefined) {
      const index = childIndex(node.separators, key);
      this.#pathNodes[depth] = node;
      this.#pathIndexes[depth] = index;
      depth++;
      node = materialize(children[index] as Node);
      children = node.children;
    }
    this.#depth = depth;

    // Ascending keys, as in an import or a queue, follow the last located key at the end of its leaf. One comparison
    // finds their position.
    const isAtEnd = node === this.#leaf && this.#index === node.versions.length - 1;
    this.#leaf = node;
    const index = isAtEnd
      ? this.#versions.search(node.versions, key, this.#index)
      : this.#versions.searchLeaf(node.versions, key);
    this.#index = index < 0 ? ~index : index;
    return index < 0 ? NO_VERSION : (node.versions[index] as Version);
  }

  /** Sets the newest version of the key that locate() found. */
  replace(version: Version): void {
    this.#makePathWritable();
    const before = this.#leaf.versions[this.#index];
    if (before === undefined) throw new Error('cannot replace a key that locate() did not find');
    this.#leaf.versions[this.#index] = version;
    this.#addLive((isTombstone(version) ? 0 : 1) - (isTombstone(before) ? 0 : 1));
  }

  /**
   * Inserts a version at the position that locate() saved. That call must have searched for the version's key without
   * finding it.
   */
  insert(version: Version): void {
    this.#makePathWritable();
    insertAt(this.#leaf.versions, this.#index, version);
    this.#addLive(isTombstone(version) ? 0 : 1);
    if (this.#leaf.versions.length > NODE_ITEMS_MAX) this.#split();
  }

  /** Removes the key that locate() found. */
  remove(): void {
    this.#makePathWritable();
    const before = this.#leaf.versions[this.#index];
    if (before === undefined) throw new Error('cannot remove a key that locate() did not find');
    this.#addLive(isTombstone(before) ? 0 : -1);
    removeAt(this.#leaf.versions, this.#index);
    // Copy the array now and then, because V8 does not shrink an array when items are removed. Without the copies, a
    // tree that has lost many keys would take twice its estimated memory.
    if (this.#leaf.versions.length % NODE_ITEMS_MIN === 0) this.#leaf.versions = this.#leaf.versions.slice();
    const separator = this.#index === 0 ? this.#separatorBefore() : '';
    this.#shrink();
    if (separator.length > PACKED_BYTES_MAX) this.#replaceSeparator(separator);
  }

  /** Returns the lower bound of the leaf that locate() found. */
  #separatorBefore(): Key {
    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const index = this.#pathIndexes[depth] as number;
      if (index > 0) return (this.#pathNodes[depth] as Node).separators[index - 1] as Key;
    }
    return '';
  }

  /**
   * Replaces a separator, if it is still there, by the first key after it. A long separator is thus always the string
   * of a stored key, and takes no memory that the quota does not count. Its node is on the path of the removal, and so
   * is writable.
   */
  #replaceSeparator(separator: Key): void {
    for (let node = materialize(this.#root); node.children !== undefined; ) {
      const { separators, children } = node;
      const index = childIndex(separators, separator);
      node = materialize(children[index] as Node);
      if (separators[index - 1] !== separator) continue;
      while (node.children !== undefined) node = materialize(node.children[0] as Node);
      separators[index - 1] = this.#versions.key(node.versions[0] as Version);
    }
  }

  #addLive(delta: number): void {
    if (delta === 0) return;
    this.#leaf.live += delta;
    for (let depth = 0; depth < this.#depth; depth++) (this.#pathNodes[depth] as Node).live += delta;
  }

  /**
   * Makes the path that locate() saved writable, by copying each node that a frozen view may share. If a node is
   * already writable, so are its ancestors.
   */
  #makePathWritable(): void {
    const generation = this.#generation;
    if (this.#leaf.generation === generation) return;
    for (let depth = 0; depth < this.#depth; depth++) {
      const node = this.#pathNodes[depth] as Node;
      if (node.generation !== generation) {
        const copy = node.copy(generation);
        this.#pathNodes[depth] = copy;
        this.#link(depth, copy);
      }
    }
    this.#leaf = this.#leaf.copy(generation);
    this.copiedLeaves++;
    this.#link(this.#depth, this.#leaf);
  }

  /** Replaces the node at `depth` on the path that locate() saved. */
  #link(depth: number, node: Node): void {
    if (depth === 0) {
      this.#root = node;
    } else {
      const parent = this.#pathNodes[depth - 1] as Node;
      (parent.children as Node[])[this.#pathIndexes[depth - 1] as number] = node;
    }
  }

  /** True if the path that locate() saved leads to the last leaf of the tree. */
  #isRightEdge(): boolean {
    for (let depth = 0; depth < this.#depth; depth++) {
      if (this.#pathIndexes[depth] !== (this.#pathNodes[depth] as Node).separators.length) return false;
    }
    return true;
  }

  #split(): void {
    // If keys are being inserted in ascending order, split at the end of the node. A split in the middle would leave
    // every node half full.
    const ascending = this.#index === NODE_ITEMS_MAX && this.#isRightEdge();
    const leaf = this.#leaf;
    const at = ascending ? NODE_ITEMS_MAX : NODE_ITEMS_MAX >> 1;
    const versions = leaf.versions.slice(at);
    let right = Node.leaf(this.#generation, countLive(versions), versions);
    leaf.versions = leaf.versions.slice(0, at);
    leaf.live -= right.live;
    let separator = this.#versions.key(versions[0] as Version);

    for (let depth = this.#depth - 1; depth >= 0; depth--) {
      const parent = this.#pathNodes[depth] as Node;
      const index = this.#pathIndexes[depth] as number;
      const children = parent.children as Node[];
      insertAt(parent.separators, index, separator);
      insertAt(children, index + 1, right);
      if (children.length <= NODE_ITEMS_MAX) return;

      const middle = ascending ? NODE_ITEMS_MAX - 1 : NODE_ITEMS_MAX >> 1;
      const moved = children.slice(middle);
      right = Node.inner(this.#generation, sumLiveKeys(moved), parent.separators.slice(middle), moved);
      separator = parent.separators[middle - 1] as Key;
      parent.separators = parent.separators.slice(0, middle - 1);
      parent.children = children.slice(0, middle);
      parent.live -= right.live;
    }

    const left = this.#root;
    this.#root = Node.inner(this.#generation, left.live + right.live, [separator], [left, right]);
  }

  /** After a removal, merges nodes that have become too small, from the leaf upwards. */
  #shrink(): void {
    let node = this.#leaf;
    for (let depth = this.#depth - 1; depth >= 0 && node.items < NODE_ITEMS_MIN; depth--) {
      const parent = this.#pathNodes[depth] as Node;
      const index = this.#pathIndexes[depth] as number;
      const children = parent.children as Node[];
      if (node.items === 0) {
        removeAt(children, index);
        if (parent.separators.length > 0) removeAt(parent.separators, index === 0 ? 0 : index - 1);
      } else if (index + 1 < children.length) {
        this.#merge(parent, index);
      } else if (index > 0) {
        this.#merge(parent, index - 1);
      }
      node = parent;
    }

    while (this.#root.children !== undefined && this.#root.children.length < 2) {
      this.#root = this.#root.children[0] ?? Node.leaf(this.#generation, 0, []);
    }
  }

  /**
   * Merges children `index` and `index + 1` of `parent` into a new node if they fit. The originals may be frozen, so
   * they are not modified.
   */
  #merge(parent: Node, index: number): void {
    const children = parent.children as Node[];
    const left = materialize(children[index] as Node);
    const right = materialize(children[index + 1] as Node);
    if (left.items + right.items > NODE_ITEMS_MAX) return;
    const live = left.live + right.live;
    if (left.children !== undefined && right.children !== undefined) {
      const separators = left.separators.concat([parent.separators[index] as Key], right.separators);
      children[index] = Node.inner(this.#generation, live, separators, left.children.concat(right.children));
    } else {
      children[index] = Node.leaf(this.#generation, live, left.versions.concat(right.versions));
    }
    removeAt(children, index + 1);
    removeAt(parent.separators, index);
  }
}

/**
 * Builds a tree from versions in ascending order of keys: the leaves from left to right, then the levels above them.
 */
export class TreeBuilder {
  readonly #versions: Versions;
  readonly #leaves: Node[] = [];
  readonly #separators: Key[] = [];
  /** The versions of the leaf that is being filled. */
  readonly #pendingVersions: Version[] = [];

  constructor(versions: Versions) {
    this.#versions = versions;
  }

  push(version: Version): void {
    if (this.#pendingVersions.length === NODE_ITEMS_LOADED) this.#closeLeaf();
    this.#pendingVersions.push(version);
  }

  finish(): Tree {
    this.#closeLeaf();

    let nodes = this.#leaves;
    let firstKeys = this.#separators;
    while (nodes.length > 1) {
      const parents: Node[] = [];
      const parentKeys: Key[] = [];
      for (let start = 0; start < nodes.length; start += NODE_ITEMS_LOADED) {
        const children = nodes.slice(start, start + NODE_ITEMS_LOADED);
        const keys = firstKeys.slice(start + 1, start + children.length);
        parents.push(Node.inner(0, sumLiveKeys(children), keys, children));
        parentKeys.push(firstKeys[start] as Key);
      }
      nodes = parents;
      firstKeys = parentKeys;
    }

    return new Tree(this.#versions, nodes[0]);
  }

  #closeLeaf(): void {
    const [first] = this.#pendingVersions;
    if (first === undefined) return;
    this.#separators.push(this.#versions.key(first));
    // slice() copies the array at its exact size, without the spare capacity that push() reserved.
    this.#leaves.push(Node.leaf(0, countLive(this.#pendingVersions), this.#pendingVersions.slice()));
    this.#pendingVersions.length = 0;
  }
}
