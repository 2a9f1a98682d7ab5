/**
 * Tracks unfinished lazy deletions. Such a deletion has marked its keys as deleted, but has not yet written all their
 * tombstones.
 */
import type { Keyspace } from '../keyspace/keyspace.js';
import type { LazyDeletion } from './lazy-deletion.js';

/**
 * Maximum number of ended leases whose keys may await lazy deletion at once. A read may have to apply all these
 * deletions. Without a limit, a thousand ended leases could stall that read for seconds.
 */
export const SCATTERED_DELETIONS_MAX = 8;

export class PendingDeletions {
  readonly #keyspace: Keyspace;
  /** Pending lazy deletions, oldest first. Range deletions and deletions of a lease's keys have separate queues. */
  readonly #rangeDeletions: LazyDeletion[] = [];
  readonly #leaseDeletions: LazyDeletion[] = [];

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  get size(): number {
    return this.#rangeDeletions.length + this.#leaseDeletions.length;
  }

  /**
   * Queues new lazy deletions. If more than SCATTERED_DELETIONS_MAX lease deletions are pending, the oldest is
   * completed immediately.
   */
  add(deletions: readonly LazyDeletion[]): void {
    const { leases, tree } = this.#keyspace;
    const scattered = this.#leaseDeletions;

    for (const deletion of deletions) {
      if (deletion.isScattered) {
        scattered.push(deletion);
        if (scattered.length > SCATTERED_DELETIONS_MAX) scattered.shift()?.writeTombstones(Number.POSITIVE_INFINITY);
      } else {
        this.#rangeDeletions.push(deletion);
        leases.lazyDeletions++;
        // The deleted keys may still be attached to leases. A tree lookup detaches a deleted key as a side effect, so
        // give `leases` a callback for looking up its keys.
        leases.detachIfDeleted = (key) => tree.find(key);
      }
    }
  }

  /**
   * Writes tombstones for about `keysMax` more keys of the oldest deletions in each queue, and returns their number.
   */
  writeTombstones(keysMax: number): number {
    let expanded = 0;
    for (const queue of [this.#leaseDeletions, this.#rangeDeletions]) {
      let [left, done] = [keysMax, 0];
      for (const deletion of queue) {
        const { keysLeft } = deletion;
        if (left <= 0) break;
        expanded += Math.min(left, keysLeft);
        if (deletion.writeTombstones(left)) break;
        left -= keysLeft;
        done++;
      }
      queue.splice(0, done);
    }

    if (this.#rangeDeletions.length === 0) this.#keyspace.leases.detachIfDeleted = undefined;
    return expanded;
  }
}
