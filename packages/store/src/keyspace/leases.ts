/**
 * Stores leases and their attached keys, indexed by lease id and by deadline.
 *
 * Deadlines are measured in cluster time (control.ts). The leases form a binary min-heap ordered by deadline, and each lease stores its
 * heap index. A renewal, the most frequent change, therefore takes O(log n). Expired leases are at the top of the heap, so finding them
 * needs no full scan. Results are sorted, because the heap's internal order may differ between members.
 *
 * Snapshots omit each lease's set of keys. The loader rebuilds the sets from the keys, whose newest version names their lease. At run time,
 * keyspace.ts updates the sets with every change.
 */
import { assert } from '@quorate/common/assert';
import type { Key, KeyRange, LeaseId, LeaseInfo } from '../model/types.js';
import { NO_LEASE } from '../model/types.js';
import { type FrozenGrants, GrantOrder, type GrantPosition } from './grant-order.js';
import { PACKED_BYTES_MAX } from './key-table.js';
import { SortedKeys } from './sorted-keys.js';

/** Longest time to live, in seconds [E27]. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/** Maximum number of leases. */
export const LEASES_MAX = 1_000_000;

/** Estimated memory per lease and per attached key, in bytes. */
export const LEASE_OVERHEAD_BYTES = 384;
const ATTACHMENT_OVERHEAD_BYTES = 24;

/** A read-only view of a lease's keys. */
type AttachedKeys = Omit<SortedKeys, 'add' | 'delete' | 'clear'>;

const NO_KEYS: AttachedKeys = new SortedKeys();

class Lease {
  /** The lease's id, TTL and deadline. The object is replaced rather than modified, because read-only views of the store share it. */
  info: LeaseInfo;
  readonly keys: SortedKeys = new SortedKeys();
  readonly grant: GrantPosition;
  /** The lease's index in the heap that orders leases by deadline. */
  position: number;
  /** This lease's part of Leases.copiedBytes. */
  copiedBytes = 0;

  constructor(info: LeaseInfo, grant: GrantPosition, position: number) {
    this.info = info;
    this.grant = grant;
    this.position = position;
  }
}

export class Leases {
  readonly #byId: Map<LeaseId, Lease> = new Map();
  readonly #order: GrantOrder = new GrantOrder();
  /** Min-heap of leases, ordered by deadline. */
  readonly #heap: Lease[] = [];
  /** The leases that were created for a key's TTL and have no key. */
  readonly #abandoned: Set<LeaseId> = new Set();
  /** Each user who has leases, and their number. All leases of a user share the string in `user`. */
  readonly #holders: Map<string, { readonly user: string; leases: number }> = new Map();
  #attachments = 0;
  /** Total length of the attached keys that are short. The key table keeps such keys outside the heap, so a lease holds its own copy. */
  copiedBytes = 0;
  /**
   * Callback that detaches a key from its lease if a lazy range deletion (lazy-deletion.ts) has deleted the key. Undefined while no such
   * deletion is pending.
   */
  expandAt: ((key: Key) => void) | undefined;
  /**
   * Leases from which the current command has detached a key. Lists only the leases that the store created itself, for puts with `ttlMs`.
   * After the command, Keyspace.endLeft() ends each listed lease that is empty.
   */
  readonly left: LeaseId[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** Estimated memory, in bytes. */
  get bytes(): number {
    return this.#heap.length * LEASE_OVERHEAD_BYTES + this.#attachments * ATTACHMENT_OVERHEAD_BYTES;
  }

  has(lease: LeaseId): boolean {
    return this.#byId.has(lease);
  }

  get(lease: LeaseId): LeaseInfo | undefined {
    return this.#byId.get(lease)?.info;
  }

  /** Returns a lease's own set of keys, or an empty set if the lease does not exist. */
  keysOf(lease: LeaseId): AttachedKeys {
    const keys = this.keysNow(lease);
    if (this.expandAt !== undefined) for (const key of keys) this.expandAt(key);
    return keys;
  }

  /** Like keysOf(), but does no work for the keys after the caller stops. Calls `onVisit` for each key, even a deleted one. */
  *visitKeys(lease: LeaseId, onVisit: () => void): Generator<Key, void> {
    const keys = this.keysNow(lease);
    for (const key of keys) {
      onVisit();
      this.expandAt?.(key);
      if (this.expandAt === undefined || keys.has(key)) yield key;
    }
  }

  /** Like keysOf(), but the result may include deleted keys, because a range deletion detaches its keys lazily. */
  keysNow(lease: LeaseId): AttachedKeys {
    return this.#byId.get(lease)?.keys ?? NO_KEYS;
  }

  /** Returns a range that covers all of the lease's keys, or undefined if the lease has no keys. */
  span(lease: LeaseId): KeyRange | undefined {
    const { first, last } = this.keysNow(lease);
    return first === undefined ? undefined : { key: first, rangeEnd: `${last}\0` };
  }

  ids(): Iterable<LeaseId> {
    return this.#byId.keys();
  }

  /** Returns all leases in grant order. Later changes do not affect the result. */
  freeze(): FrozenGrants {
    return this.#order.freeze();
  }

  get nextDeadlineMs(): number | undefined {
    return this.#heap[0]?.info.deadlineMs;
  }

  /**
   * Returns leases that have expired by `timeMs`, sorted by deadline.
   *
   * `max` limits the size of the result: each lease counts as one, plus one for each of its keys. A limited result has at least one lease,
   * but not necessarily the leases that expired first.
   */
  due(timeMs: number, max: number): LeaseId[] {
    const found: LeaseInfo[] = [];
    const positions = [0];
    let left = max;
    for (let position = positions.pop(); position !== undefined && left > 0; position = positions.pop()) {
      const lease = this.#heap[position];
      if (lease !== undefined && lease.info.deadlineMs <= timeMs) {
        found.push(lease.info);
        left -= 1 + lease.keys.size;
        positions.push(2 * position + 2, 2 * position + 1);
      }
    }
    return found.toSorted(compareByDeadline).map(({ lease }) => lease);
  }

  /** Returns up to `max` leases that were created for a key's TTL and have no key. A lazy deletion adds to them as it detaches its keys. */
  abandoned(max: number): LeaseId[] {
    const found: LeaseId[] = [];
    for (const lease of this.#abandoned) {
      if (found.length >= max) break;
      found.push(lease);
    }
    return found;
  }

  /** Returns the number of leases that `user` has asked for. */
  countOf(user: string): number {
    return this.#holders.get(user)?.leases ?? 0;
  }

  /** Changes a user's number of leases, and returns the shared copy of the name. */
  #countFor(user: string, leases: number): string {
    const holder = this.#holders.get(user) ?? { user, leases: 0 };
    holder.leases += leases;
    if (holder.leases === 0) this.#holders.delete(user);
    else this.#holders.set(user, holder);
    return holder.user;
  }

  /** Adds a lease with a new id. */
  grant(given: LeaseInfo): void {
    if (this.#byId.has(given.lease)) throw new Error(`lease ${given.lease} is granted twice`);
    const info = given.user === undefined ? given : { ...given, user: this.#countFor(given.user, 1) };
    if (info.ttlMs !== undefined) this.#abandoned.add(info.lease);
    const lease = new Lease(info, this.#order.push(info), this.#heap.length);
    this.#byId.set(info.lease, lease);
    this.#heap.push(lease);
    this.#rise(lease);
  }

  /** Replaces the deadline of an existing lease. */
  renew(info: LeaseInfo): void {
    const lease = this.#byId.get(info.lease);
    if (lease === undefined) throw new Error(`lease ${info.lease} is renewed and not there`);
    lease.info = info;
    this.#order.replace(lease.grant, info);
    this.#rise(lease);
    this.#sink(lease);
  }

  /** Removes a lease. The caller must delete the lease's keys first. */
  end(id: LeaseId): void {
    const lease = this.#byId.get(id);
    if (lease === undefined || lease.keys.size > 0) {
      throw new Error(`lease ${id} cannot end: ${lease?.keys.size ?? 'not there'}`);
    }
    this.#byId.delete(id);
    this.#abandoned.delete(id);
    if (lease.info.user !== undefined) this.#countFor(lease.info.user, -1);
    this.#order.remove(lease.grant);
    const last = this.#heap.pop();
    if (last !== undefined && last !== lease) {
      this.#heap[lease.position] = last;
      last.position = lease.position;
      this.#rise(last);
      this.#sink(last);
    }
  }

  /** Detaches all keys from a lease. The caller deletes the keys in the same command. */
  clear(id: LeaseId): void {
    const lease = this.#byId.get(id);
    if (lease === undefined) return;
    const { size } = lease.keys;
    lease.keys.clear();
    this.#count(lease, -size, -lease.copiedBytes);
  }

  /** Detaches a key from its lease without ending the lease. */
  detach(key: Key, from: LeaseId): void {
    const lease = this.#byId.get(from);
    if (lease?.keys.delete(key) === true) this.#count(lease, -1, -copiedBytesOf(key));
  }

  /** Moves `key` from one lease to another; either may be NO_LEASE. */
  move(key: Key, from: LeaseId, to: LeaseId): void {
    if (from === to) return;
    if (from !== NO_LEASE) {
      this.detach(key, from);
      if (this.get(from)?.ttlMs !== undefined && this.left.at(-1) !== from) this.left.push(from);
    }
    if (to !== NO_LEASE) {
      const lease = this.#byId.get(to);
      if (lease === undefined) throw new Error(`lease ${to} is not there to hold a key`);
      lease.keys.add(key);
      this.#count(lease, 1, copiedBytesOf(key));
    }
  }

  #count(lease: Lease, attachments: number, copiedBytes: number): void {
    this.#attachments += attachments;
    this.copiedBytes += copiedBytes;
    lease.copiedBytes += copiedBytes;
    if (lease.info.ttlMs === undefined) return;
    if (lease.keys.size === 0) this.#abandoned.add(lease.info.lease);
    else this.#abandoned.delete(lease.info.lease);
  }

  #rise(lease: Lease): void {
    const heap = this.#heap;
    const { deadlineMs } = lease.info;
    let position = lease.position;
    while (position > 0) {
      const above = (position - 1) >>> 1;
      const parent = heap[above] as Lease;
      if (parent.info.deadlineMs <= deadlineMs) break;
      heap[position] = parent;
      parent.position = position;
      position = above;
    }
    heap[position] = lease;
    lease.position = position;
  }

  #sink(lease: Lease): void {
    const heap = this.#heap;
    const { deadlineMs } = lease.info;
    let position = lease.position;
    for (;;) {
      let below = 2 * position + 1;
      if (below >= heap.length) break;
      const right = heap[below + 1];
      if (right !== undefined && right.info.deadlineMs < (heap[below] as Lease).info.deadlineMs) below++;
      const child = heap[below] as Lease;
      if (child.info.deadlineMs >= deadlineMs) break;
      heap[position] = child;
      child.position = position;
      position = below;
    }
    heap[position] = lease;
    lease.position = position;
  }

  /** Throws if the deadline heap or the grant order is inconsistent. Used by tests. */
  check(): void {
    this.#heap.forEach((lease, position) => {
      const { lease: id, deadlineMs, ttlMs } = lease.info;
      const parent = this.#heap[(position - 1) >>> 1] ?? lease;
      assert(lease.position === position && this.#byId.get(id) === lease, 'a lease knows its position');
      assert(parent.info.deadlineMs <= deadlineMs, 'no lease is below one that ends later');
      assert(this.#abandoned.has(id) === (ttlMs !== undefined && lease.keys.size === 0), 'abandoned leases are listed');
    });
    for (const id of this.#abandoned) assert(this.#byId.has(id), 'an abandoned lease exists');
    const grants = this.#order.freeze();
    for (const info of grants) assert(this.get(info.lease) === info, 'the order of grants is up to date');
    assert(grants.size === this.size && this.#byId.size === this.size, 'every index has all leases');
  }

  /** Maps each leased key to its lease. Used by tests. */
  attached(): Map<Key, LeaseId> {
    const attached = new Map<Key, LeaseId>();
    let copiedBytes = 0;
    for (const { info, keys } of this.#byId.values()) {
      for (const key of keys) {
        assert(!attached.has(key), 'a key is attached to one lease');
        attached.set(key, info.lease);
        copiedBytes += copiedBytesOf(key);
      }
    }
    assert(attached.size === this.#attachments, `${attached.size} attachments, ${this.#attachments} on the account`);
    assert(copiedBytes === this.copiedBytes, `${copiedBytes} bytes of keys, ${this.copiedBytes} on the account`);
    return attached;
  }
}

function copiedBytesOf({ length }: Key): number {
  return length > PACKED_BYTES_MAX ? 0 : length;
}

/** Builds the lease for a key whose TTL starts at cluster time `timeMs`. */
export function lastingMs(lease: LeaseId, ttlMs: number, timeMs: number): LeaseInfo {
  return { lease, ttlSeconds: Math.ceil(ttlMs / 1000), ttlMs, deadlineMs: timeMs + ttlMs };
}

/** The order in which leases are listed [E30]. */
export function compareByDeadline(left: LeaseInfo, right: LeaseInfo): number {
  if (left.deadlineMs !== right.deadlineMs) return left.deadlineMs - right.deadlineMs;
  return left.lease < right.lease ? -1 : 1;
}
