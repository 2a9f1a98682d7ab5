/** Reads the order keys of addMany() (order-keys.ts) for a dispatcher, and finds those that are no longer needed. */

import type { KeyState, QueueKeys } from '../common/keys.js';
import { DIGEST_CHARS, digestOf } from '../common/order-keys.js';
import type { BacklogJob } from './backlog-job.js';
import type { Rank } from './ready-jobs.js';

/** An order key. Its rank is that of the job that a dispatcher loads last. */
interface BatchOrder extends Rank {
  readonly marker: KeyState;
  readonly digests: string;
}

export class BatchOrders {
  readonly #prefix: string;
  /** The keys, by name. An import may write several at one revision. */
  readonly #byKey = new Map<string, BatchOrder>();
  readonly #byRevision = new Map<number, BatchOrder>();
  /** Number of jobs that have changed since the last search for stale keys. */
  #changedJobs = 0;

  constructor(keys: QueueKeys) {
    this.#prefix = keys.orders;
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** Takes note of a key that was written or deleted, if it is an order key. */
  apply(marker: KeyState, exists: boolean): void {
    if (!marker.key.startsWith(this.#prefix)) return;
    this.#forget(marker.key);
    if (!exists) return;

    const [priority, digests = ''] = marker.key.slice(this.#prefix.length).split('/');
    const order = { marker, digests, priority: Number(priority) || 0, rankRevision: marker.modRevision };
    this.#byKey.set(marker.key, order);
    this.#byRevision.set(order.rankRevision, order);
    this.#changedJobs += digests.length / DIGEST_CHARS;
  }

  /** Returns a number that orders a job among the others that were added at its revision. */
  positionOf(id: string, addedRevision: number): number {
    return this.#byRevision.get(addedRevision)?.digests.indexOf(digestOf(id)) ?? 0;
  }

  /**
   * Returns and forgets the keys whose jobs are gone. The search visits all loaded jobs, so it runs only after as many
   * have changed. `isUnread` tells whether jobs of a rank may be waiting without being loaded.
   */
  takeStale(changed: number, jobs: ReadonlyMap<string, BacklogJob>, isUnread: (rank: Rank) => boolean): KeyState[] {
    this.#changedJobs += changed;
    if (this.size === 0 || this.#changedJobs < jobs.size) return [];
    this.#changedJobs = 0;

    const inUse = new Set(Array.from(jobs.values(), ({ addedRevision }) => addedRevision));
    const stale = [...this.#byKey.values()].filter((order) => !inUse.has(order.rankRevision) && !isUnread(order));
    for (const { marker } of stale) this.#forget(marker.key);
    return stale.map(({ marker }) => marker);
  }

  #forget(key: string): void {
    this.#byRevision.delete(this.#byKey.get(key)?.rankRevision ?? 0);
    this.#byKey.delete(key);
  }
}
