/**
 * The store's queries about leases. They need only the control state, and change nothing.
 *
 * The store inherits them instead of holding them in a field, because users call most of them on the store itself
 * (StoreReader).
 */
import { compareByDeadline } from '../keyspace/leases.js';
import type { MarkerUsage } from '../keyspace/marker-usage.js';
import type { Key, LeaseId, LeaseInfo } from '../model/types.js';
import type { Control } from './control.js';

export class LeaseQueries {
  readonly #control: Control;

  constructor(control: Control) {
    this.#control = control;
  }

  lease(lease: LeaseId): LeaseInfo | undefined {
    const info = this.#control.leases.get(lease);
    return info && this.#control.inClusterTime(info);
  }

  get leaseCount(): number {
    return this.#control.leases.size;
  }

  /**
   * Returns what counts against a user's limits: the number of granted leases, and the memory of the idempotency
   * markers (`once`).
   */
  usageOf(user: string): { readonly leases: number; readonly markers: Readonly<MarkerUsage> } {
    return { leases: this.#control.leases.countOf(user), markers: this.#control.leases.markersOf(user) };
  }

  abandonedLeases(max: number): LeaseId[] {
    return this.#control.abandoned(max);
  }

  /** Returns the leases (see LeaseTable.listed()), sorted by deadline and then by id [E30]. O(n log n). */
  leases(): LeaseInfo[] {
    return Array.from(this.#control.leases.listed(), (info) => this.#control.inClusterTime(info)).toSorted(
      compareByDeadline,
    );
  }

  /** The keys of a lease, sorted; none if the lease does not exist. */
  leaseKeys(lease: LeaseId): Key[] {
    return this.#control.leases.keysOf(lease).toArray();
  }

  /** Number of a lease's keys. It may include keys that a range deletion has just deleted. O(1). @internal */
  leaseKeyCount(lease: LeaseId): number {
    return this.#control.leases.attachedKeyCount(lease);
  }

  /** Earliest deadline in cluster time, in milliseconds; undefined without leases. O(1). */
  nextLeaseDeadline(): number | undefined {
    return this.leaseCount === 0
      ? undefined
      : Math.min(this.#control.leases.nextGrantedDeadlineMs, this.nextKeyDeadlineMs);
  }

  /** Earliest deadline of a key with a TTL, in cluster time; Infinity without such keys. O(1). */
  get nextKeyDeadlineMs(): number {
    return this.#control.leases.nextKeyTtlDeadlineMs - this.#control.date.skippedMs;
  }

  /**
   * Returns leases that have expired by `timeMs`, sorted by deadline. `max` limits the result: each lease counts as
   * one, plus one for each of its keys. If the limit is reached, the result may omit leases with earlier deadlines.
   */
  leasesDue(timeMs: number, max: number): LeaseId[] {
    return this.#control.expiredLeases(timeMs, timeMs, max);
  }

  /** Like leasesDue(), but granted leases must have expired by `grantedMs`. */
  keyLeasesDue(timeMs: number, max: number, grantedMs: number): LeaseId[] {
    return this.#control.expiredLeases(timeMs, grantedMs, max);
  }
}
