/**
 * Deletes many keys that lie between other keys, as the keys of a lease do. Like range-deletion.ts, it marks nodes instead of touching each
 * key, and the same invariants hold. But a marked node keeps live keys, so its mark names the part of the sorted keys that the node loses.
 *
 *     [ m ]* {a f n q}       opened()        [ m ]
 *     /   \                  ------->        /   \
 *  [d h]  [q]                        {a f} *[d h] [q]* {n q}
 *
 * The deletion marks only the root. The length of a part corrects the node's count of live keys. Opening an inner node divides its part among
 * the children by binary search, and opening a leaf writes the tombstones.
 *
 * A node that is marked already can be marked again without being opened, so leases that end together do not expand each other.
 */
import { isBeforeEnd } from './cursor.js';
import type { Keyspace } from './keyspace.js';
import type { LazyDeletion } from './range-deletion.js';
import type { ChangesWalk } from './revision-index.js';
import { lowerBound, type Mark, Node, opened } from './tree.js';
import type { Key, KeyRange } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

export class ScatteredDeletion implements LazyDeletion {
  readonly revision: number;
  readonly keys: readonly Key[];
  readonly #order: number;
  readonly #keyspace: Keyspace;
  /** The tombstone of each key; NO_VERSION until the key's leaf is opened. */
  readonly #tombstones: Int32Array;
  /** Number of keys that expand() has visited. */
  #expanded = 0;

  /** `keys` must be live, and in strictly ascending order. */
  constructor(keyspace: Keyspace, keys: readonly Key[], revision: number, order: number) {
    this.#keyspace = keyspace;
    this.keys = keys;
    this.#tombstones = new Int32Array(keys.length);
    this.revision = revision;
    this.#order = order;
  }

  /** Deletes the keys. */
  run(): void {
    const { tree, changes } = this.#keyspace;
    tree.edit((root, edition) => marked(root, edition, this, 0, this.keys.length));
    changes.pushDeletion(this);
  }

  /** Writes the tombstones of keys[from, to) into the versions of the leaf that has these keys. */
  buryIn(leaf: Node, from: number, to: number): void {
    for (let at = from; at < to; at++) {
      const key = this.keys[at] as Key;
      const index = lowerBound(leaf.keys, key);
      const head = leaf.versions[index] as Version;
      if (leaf.keys[index] !== key || isTombstone(head)) throw new Error('a key to be deleted is not there');
      const tombstone = this.#keyspace.bury(key, head, this.revision, this.#order);
      leaf.versions[index] = tombstone;
      this.#tombstones[at] = tombstone;
    }
  }

  /** Returns the tombstone of keys[at]. A missing tombstone is written by the lookup, which opens the key's leaf. */
  #tombstoneAt(at: number): Version {
    if (this.#tombstones[at] === NO_VERSION) this.#keyspace.tree.find(this.keys[at] as Key);
    return this.#tombstones[at] as Version;
  }

  expand(keysMax: number): boolean {
    const end = Math.min(this.keys.length, this.#expanded + keysMax);
    while (this.#expanded < end) this.#tombstoneAt(this.#expanded++);
    return end < this.keys.length;
  }

  walk(within: KeyRange): ChangesWalk {
    let at = lowerBound(this.keys, within.key);
    const walk = {
      key: '',
      version: NO_VERSION,
      next: (): boolean => {
        const key = this.keys[at];
        if (key === undefined || !isBeforeEnd(key, within)) return false;
        walk.key = key;
        walk.version = this.#tombstoneAt(at++);
        return true;
      },
    };
    return walk;
  }
}

/** Returns a replacement for `source` in which deletion.keys[from, to) count as deleted. */
function marked(source: Node, edition: number, deletion: ScatteredDeletion, from: number, to: number): Node {
  if (from === to) return source;
  const { live, keys, children, versions } = source;
  return new Node(edition, live - (to - from), keys, children, versions, new Part(source, deletion, from, to));
}

/** The mark of a node that loses deletion.keys[from, to). */
class Part implements Mark {
  readonly source: Node;
  readonly #deletion: ScatteredDeletion;
  readonly #from: number;
  readonly #to: number;

  constructor(source: Node, deletion: ScatteredDeletion, from: number, to: number) {
    this.source = source;
    this.#deletion = deletion;
    this.#from = from;
    this.#to = to;
  }

  open(node: Node): void {
    const { keys, children, versions } = openedOldestFirst(this.source);
    const deletion = this.#deletion;
    node.keys = keys.slice();
    node.mark = undefined;
    if (children === undefined) {
      node.versions = versions.slice();
      deletion.buryIn(node, this.#from, this.#to);
      return;
    }
    let from = this.#from;
    node.children = children.map((child, index) => {
      const end = keys[index];
      const to = end === undefined ? this.#to : lowerBound(deletion.keys, end);
      // Children inherit the parent's edition, because any view that shares the parent also shares the children.
      const replacement = marked(child, node.edition, deletion, from, to);
      from = to;
      return replacement;
    });
  }
}

/** Like opened(), but without recursion: thousands of deletions may have marked the same node. */
function openedOldestFirst(node: Node): Node {
  const layers: Node[] = [];
  for (let layer = node; layer.mark?.source !== undefined; layer = layer.mark.source) layers.push(layer);
  for (const layer of layers.toReversed()) opened(layer);
  return node;
}
