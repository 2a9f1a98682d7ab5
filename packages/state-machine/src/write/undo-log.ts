/**
 * Rolls back the changes of a transaction that fails halfway. The work is at most that of the changes themselves, so a
 * lazy deletion stays lazy.
 *
 * Single changes are taken out of the tree one by one. That cannot be done for a lazy deletion, so the tree is frozen
 * before the first one, and a rollback returns to that root. Freezing at the start would make every check of a rate
 * limit copy its path in the tree.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Node } from '../keyspace/tree.js';
import type { Version } from '../keyspace/versions.js';
import type { KeyRange } from '../model/types.js';
import type { LeaseUndo } from './key-ttl.js';
import type { LazyDeletion } from './lazy-deletion.js';

type Change = Version | { readonly deletion: LazyDeletion; readonly span: KeyRange };

export class UndoLog {
  /** The leases that the transaction has granted or renewed, in order. */
  readonly leases: LeaseUndo[] = [];
  readonly #keyspace: Keyspace;
  /** The memory estimates before the transaction, without the tombstones of lazy deletions. */
  readonly #bytes: number;
  readonly #historyBytes: number;
  readonly #changes: Change[] = [];
  /** The tree before the first lazy deletion, and the number of changes in it. */
  #checkpoint: { readonly root: Node; readonly changes: number } | undefined;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
    this.#bytes = keyspace.bytes - keyspace.lazyTombstoneBytes;
    this.#historyBytes = keyspace.historyBytes - keyspace.lazyHistoryBytes;
  }

  add(change: Change): void {
    this.#changes.push(change);
  }

  /** Call this before each lazy deletion. */
  checkpointTree(): void {
    this.#checkpoint ??= { root: this.#keyspace.tree.freeze(), changes: this.#changes.length };
  }

  rollBack(): void {
    const keyspace = this.#keyspace;
    if (this.#checkpoint !== undefined) {
      keyspace.tree.rollBackTo(this.#checkpoint.root);
      for (const change of this.#changes.splice(this.#checkpoint.changes).toReversed()) {
        if (typeof change === 'number') {
          keyspace.discard(change);
        } else {
          change.deletion.undo();
          keyspace.slots.invalidate(change.span);
        }
      }
    }

    for (const version of this.#changes.toReversed()) keyspace.undoChange(version as Version);
    for (const { lease, before } of this.leases.toReversed()) {
      if (before === undefined) keyspace.leases.end(lease);
      else keyspace.leases.renew(before);
    }

    keyspace.leases.detachedFrom.length = 0;
    keyspace.bytes = this.#bytes + keyspace.lazyTombstoneBytes;
    keyspace.historyBytes = this.#historyBytes + keyspace.lazyHistoryBytes;
  }
}
