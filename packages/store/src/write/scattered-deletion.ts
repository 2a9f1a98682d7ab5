/**
 * Lazily deletes many keys that are scattered across the tree, such as the keys of a lease. As in range-deletion.ts, the deletion is first
 * only recorded on a tree node, as a "mark", and the same invariants hold. The difference is that some keys under a marked node survive.
 * Each mark (a Part) therefore lists the deleted keys under its node, as a slice of one sorted array.
 *
 *     [ m ]* {a f n q}       opened()        [ m ]
 *     /   \                  ------->        /   \
 *  [d h]  [q]                        {a f} *[d h] [q]* {n q}
 *
 * At first only the root is marked. A mark lowers the node's count of live keys by the length of the slice. The remaining work happens in
 * opened(), which is called before a node is read. An inner node then divides its slice among its children by binary search, and a leaf
 * writes the tombstones.
 *
 * A node can have several marks. When several leases end together, a new deletion therefore need not finish the earlier ones. opened()
 * processes all marks of a node, oldest first. SCATTERED_DELETIONS_MAX limits the number of marks.
 */
import { isBeforeEnd } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { ChangesWalk } from '../keyspace/revision-index.js';
import { lowerBound, type Mark, Node, opened } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { Key, KeyRange } from '../model/types.js';
import { type LazyDeletion, ListWalk } from './range-deletion.js';

/**
 * Maximum number of ended leases whose keys may await lazy deletion at once. A read may have to apply all these deletions. Without a limit,
 * a thousand ended leases could stall that read for seconds.
 */
export const SCATTERED_DELETIONS_MAX = 8;

export class ScatteredDeletion implements LazyDeletion {
  readonly revision: number;
  /** The deleted keys. They are released once all tombstones exist, because the heap quota does not count these strings. */
  #keys: readonly Key[];
  readonly #order: number;
  readonly #keyspace: Keyspace;
  /** The tombstone of each key, or NO_VERSION if the tombstone has not been written yet. */
  readonly #tombstones: Int32Array;
  /**
   * Tree nodes that were marked with this deletion and that expand() has yet to visit. A read may already have carried out the deletion on
   * some of these nodes.
   */
  readonly #unvisited: Node[] = [];

  /** `keys` must be live, and in strictly ascending order. */
  constructor(keyspace: Keyspace, keys: readonly Key[], revision: number, order: number) {
    this.#keyspace = keyspace;
    this.#keys = keys;
    this.#tombstones = new Int32Array(keys.length);
    this.revision = revision;
    this.#order = order;
  }

  /** Deletes the keys. */
  run(): void {
    const { tree, changes } = this.#keyspace;
    tree.edit((root, edition) => this.#marked(root, edition, 0, this.#keys.length));
    changes.pushDeletion(this);
  }

  /**
   * Returns a copy of the node `source` in which the keys #keys[from, to) are marked as deleted. Returns `source` itself if there are none.
   */
  #marked(source: Node, edition: number, from: number, to: number): Node {
    if (from === to) return source;
    const { live, separators, children, versions } = source;
    const node = new Node(
      edition,
      live - (to - from),
      separators,
      children,
      versions,
      new Part(source, this, from, to),
    );
    this.#unvisited.push(node);
    return node;
  }

  /**
   * Pushes the deletion down to the node's children, or writes the tombstones if the node is a leaf. `part` says which keys are deleted.
   */
  open(node: Node, part: Part): void {
    const { separators, children, versions } = opened(part.source);
    node.mark = undefined;
    if (children === undefined) {
      node.versions = versions.slice();
      for (let at = part.from; at < part.to; at++) this.#bury(node, at);
      return;
    }
    let { from } = part;
    node.separators = separators.slice();
    node.children = children.map((child, index) => {
      const end = separators[index];
      const to = end === undefined ? part.to : lowerBound(this.#keys, end, from, part.to);
      // Give each new child its parent's copy-on-write generation (`edition`). If a frozen view shares the parent, the view shares these
      // children too, so a later write must copy them.
      const replacement = this.#marked(child, node.edition, from, to);
      from = to;
      return replacement;
    });
  }

  /** Writes the tombstone of `#keys[at]` into that key's leaf. */
  #bury(leaf: Node, at: number): void {
    const index = this.#keyspace.versions.search(leaf.versions, this.#keys[at] as Key);
    const head = leaf.versions[index] as Version;
    if (index < 0 || isTombstone(head)) throw new Error('a key to be deleted is not there');
    const tombstone = this.#keyspace.bury(head, this.revision, this.#order);
    leaf.versions[index] = tombstone;
    this.#tombstones[at] = tombstone;
  }

  /**
   * Returns the tombstone of `#keys[at]`. If the tombstone does not exist yet, looks up the key in the tree, which writes the tombstone as
   * a side effect.
   */
  #tombstoneAt(at: number): Version {
    if (this.#tombstones[at] === NO_VERSION) this.#keyspace.tree.find(this.#keys[at] as Key);
    return this.#tombstones[at] as Version;
  }

  /**
   * Writes more of this deletion's tombstones, working directly on the tree nodes where the deletion is still pending (#unvisited).
   * Reaching those nodes from the root would be much slower, because that would also carry out every later deletion on the path.
   */
  expand(keysMax: number): boolean {
    const nodes = this.#unvisited;
    for (let work = 0; work < keysMax && nodes.length > 0; ) {
      const node = nodes.pop() as Node;
      const { mark } = node;
      work += mark instanceof Part ? Math.min(mark.to - mark.from, node.items) : 1;
      opened(node);
    }
    if (nodes.length === 0) this.#keys = [];
    return nodes.length > 0;
  }

  walk(within: KeyRange): ChangesWalk {
    const keys = this.#keys;
    if (keys.length === 0)
      return new ListWalk(
        this.#keyspace.versions,
        this.#tombstones.length,
        (index) => this.#tombstoneAt(index),
        within,
      );
    let at = lowerBound(keys, within.key);
    const walk = {
      version: NO_VERSION,
      next: (): boolean => {
        const key = keys[at];
        if (key === undefined || !isBeforeEnd(key, within)) return false;
        walk.version = this.#tombstoneAt(at++);
        return true;
      },
    };
    return walk;
  }
}

/** The part of a deletion that is still pending under one node. It covers the slice [from, to) of the deletion's sorted keys. */
class Part implements Mark {
  readonly source: Node;
  readonly from: number;
  readonly to: number;
  readonly #deletion: ScatteredDeletion;

  constructor(source: Node, deletion: ScatteredDeletion, from: number, to: number) {
    this.source = source;
    this.#deletion = deletion;
    this.from = from;
    this.to = to;
  }

  open(node: Node): void {
    this.#deletion.open(node, this);
  }
}
