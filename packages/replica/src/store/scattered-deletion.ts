/**
 * Lazily deletes many keys that are scattered across the tree, such as the keys of a lease. Like range-deletion.ts, it marks nodes instead
 * of touching each key, and the same invariants hold. Here, however, some keys of a marked node survive, so each mark (a Part) records
 * which slice of the sorted deleted keys lies under the node.
 *
 *     [ m ]* {a f n q}       opened()        [ m ]
 *     /   \                  ------->        /   \
 *  [d h]  [q]                        {a f} *[d h] [q]* {n q}
 *
 * At first only the root is marked. A mark lowers the node's count of live keys by the length of the slice. The remaining work happens
 * when the node is opened. An inner node then divides its slice among its children by binary search, and a leaf writes the tombstones.
 *
 * A marked node can take another mark without being opened. So when several leases end together, a new deletion need not finish the
 * earlier ones. A reader that opens the node must then process all its marks, oldest first. SCATTERED_DELETIONS_MAX limits the number of
 * marks.
 */
import { isBeforeEnd } from './cursor.js';
import type { Keyspace } from './keyspace.js';
import type { LazyDeletion } from './range-deletion.js';
import type { ChangesWalk } from './revision-index.js';
import { lowerBound, type Mark, Node, opened } from './tree.js';
import type { Key, KeyRange } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

/**
 * Maximum number of ended leases whose keys are still being deleted lazily. Without a limit, ending a thousand leases at once could stall
 * a read for seconds.
 */
export const SCATTERED_DELETIONS_MAX = 8;

export class ScatteredDeletion implements LazyDeletion {
  readonly revision: number;
  readonly #keys: readonly Key[];
  readonly #order: number;
  readonly #keyspace: Keyspace;
  /** The tombstone of each key, or NO_VERSION if the tombstone has not been written yet. */
  readonly #tombstones: Int32Array;
  /**
   * Nodes on which this deletion was recorded and that expand() has not visited yet. A read may already have applied the deletion to some
   * of them.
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

  /** Returns a replacement for the node `source`. In the new node, the slice [from, to) of #keys is marked as deleted. */
  #marked(source: Node, edition: number, from: number, to: number): Node {
    if (from === to) return source;
    const { live, keys, children, versions } = source;
    const node = new Node(edition, live - (to - from), keys, children, versions, new Part(source, this, from, to));
    this.#unvisited.push(node);
    return node;
  }

  /**
   * Pushes the deletion down to the node's children, or writes the tombstones if the node is a leaf. `part` says which keys are deleted.
   */
  open(node: Node, part: Part): void {
    const { keys, children, versions } = opened(part.source);
    node.keys = keys.slice();
    node.mark = undefined;
    if (children === undefined) {
      node.versions = versions.slice();
      for (let at = part.from; at < part.to; at++) this.#bury(node, at);
      return;
    }
    let { from } = part;
    node.children = children.map((child, index) => {
      const end = keys[index];
      const to = end === undefined ? part.to : lowerBound(this.#keys, end, from, part.to);
      // The children get their parent's copy-on-write generation (`edition`), because a frozen view that shares the parent also shares its
      // children.
      const replacement = this.#marked(child, node.edition, from, to);
      from = to;
      return replacement;
    });
  }

  /** Writes the tombstone of `#keys[at]` into that key's leaf. */
  #bury(leaf: Node, at: number): void {
    const key = this.#keys[at] as Key;
    const index = lowerBound(leaf.keys, key);
    const head = leaf.versions[index] as Version;
    if (leaf.keys[index] !== key || isTombstone(head)) throw new Error('a key to be deleted is not there');
    const tombstone = this.#keyspace.bury(key, head, this.revision, this.#order);
    leaf.versions[index] = tombstone;
    this.#tombstones[at] = tombstone;
  }

  /** Returns the tombstone of `#keys[at]`. If the tombstone has not been written yet, looking up the key in the tree writes it. */
  #tombstoneAt(at: number): Version {
    if (this.#tombstones[at] === NO_VERSION) this.#keyspace.tree.find(this.#keys[at] as Key);
    return this.#tombstones[at] as Version;
  }

  /**
   * Writes more tombstones by expanding the nodes on which this deletion is still pending (#unvisited). Searching from the root would be
   * much slower, because the search would also expand every later deletion on its path.
   */
  expand(keysMax: number): boolean {
    const nodes = this.#unvisited;
    for (let work = 0; work < keysMax && nodes.length > 0; ) {
      const node = nodes.pop() as Node;
      const { mark } = node;
      work += mark instanceof Part ? Math.min(mark.to - mark.from, node.items) : 1;
      opened(node);
    }
    return nodes.length > 0;
  }

  walk(within: KeyRange): ChangesWalk {
    let at = lowerBound(this.#keys, within.key);
    const walk = {
      key: '',
      version: NO_VERSION,
      next: (): boolean => {
        const key = this.#keys[at];
        if (key === undefined || !isBeforeEnd(key, within)) return false;
        walk.key = key;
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
