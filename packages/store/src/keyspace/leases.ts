/**
 * Stores leases and their attached keys, indexed by lease id and by deadline.
 *
 * A granted lease has its deadline in cluster time, and a key lease, which a put with a TTL creates, in key time (control.ts). Each kind
 * has a heap ordered by deadline. A renewal, the most frequent change, therefore takes O(log n), and finding expired leases needs no full
 * scan. Results are sorted, because a heap's internal order may differ between members.
 *
 * Snapshots omit each lease's set of keys. The loader rebuilds the sets from the keys, whose newest version names their lease. At run time,
 * keyspace.ts updates the sets with every change.
 */
import { assert } from '@quorate/common/assert';
import type { Key, KeyRange, LeaseId, LeaseInfo } from '../model/types.js';
import { NO_LEASE } from '../model/types.js';
import { type FrozenGrants, GrantOrder, type GrantPosition } from './grant-order.js';
import { Heap } from './heap.js';
import { PACKED_BYTES_MAX } from './key-table.js';
import { MARKERS, MarkerAccount, type MarkerUse } from './marker-account.js';
import { SortedKeys } from './sorted-keys.js';

/** Longest time to live, in seconds [E27]. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/** Maximum number of leases that count (Leases.countedAt()). */
export const LEASES_MAX = 1_000_000;
/** First cluster version in which only the quota limits key leases. */
export const LIGHT_KEY_LEASE_VERSION = 7;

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
  position = 0;
  /** This lease's part of Leases.copiedBytes. */
  copiedBytes = 0;
  /** Present once a lease that a user has asked for has had a marker of `once`. */
  markers: MarkerAccount | undefined;

  constructor(info: LeaseInfo, grant: GrantPosition) {
    this.info = info;
    this.grant = grant;
  }

  get priority(): number {
    return this.info.deadlineMs;
  }
}

export class Leases {
  readonly #byId: Map<LeaseId, Lease> = new Map();
  readonly #order: GrantOrder = new GrantOrder();
  readonly #granted: Heap<Lease> = new Heap();
  readonly #ofKeys: Heap<Lease> = new Heap();
  /** The leases that were created for a key's TTL and have no key. */
  readonly #abandoned: Set<LeaseId> = new Set();
  /** Each user who has leases, and their number. All leases of a user share the string in `user`. */
  readonly #holders: Map<string, { readonly user: string; leases: number; readonly markers: MarkerUse }> = new Map();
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
    return this.#byId.size;
  }

  /** Returns the number of leases that count towards LEASES_MAX. */
  countedAt(clusterVersion: number): number {
    return clusterVersion < LIGHT_KEY_LEASE_VERSION ? this.size : this.#granted.size;
  }

  /** Estimated memory, in bytes. */
  get bytes(): number {
    return this.size * LEASE_OVERHEAD_BYTES + this.#attachments * ATTACHMENT_OVERHEAD_BYTES;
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

  /** Earliest deadline of a granted lease, in cluster time. Infinity without such leases. */
  get nextGrantedMs(): number {
    return this.#granted.first?.priority ?? Number.POSITIVE_INFINITY;
  }

  /** Earliest deadline of a key lease, in key time. Infinity without such leases. */
  get nextOfKeyMs(): number {
    return this.#ofKeys.first?.priority ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns granted leases that have expired by `timeMs`, and key leases that have expired by `keyTimeMs`, in no particular order.
   *
   * `max` limits the size of the result: each lease counts as one, plus one for each of its keys. A limited result has at least one lease,
   * but not necessarily the leases that expired first.
   */
  due(timeMs: number, keyTimeMs: number, max: number): LeaseInfo[] {
    const found: LeaseInfo[] = [];
    let left = max;
    const take = ({ info, keys }: Lease): boolean => {
      if (left <= 0) return false;
      found.push(info);
      left -= 1 + keys.size;
      return true;
    };
    this.#granted.visitUpTo(timeMs, take);
    this.#ofKeys.visitUpTo(keyTimeMs, take);
    return found;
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

  /** Returns the memory of the markers on the leases that `user` has asked for. */
  markersOf(user: string): Readonly<MarkerUse> {
    return this.#holders.get(user)?.markers ?? { bytes: 0, heapBytes: 0 };
  }

  /** Returns the account in which a key of this lease counts, if there is one. */
  #accountOf(lease: Lease | undefined, key: Key): MarkerAccount | undefined {
    if (lease?.info.user === undefined || !key.startsWith(MARKERS)) return undefined;
    lease.markers ??= new MarkerAccount(this.markersOf(lease.info.user));
    return lease.markers;
  }

  /** Changes a user's number of leases, and returns the shared copy of the name. */
  #countFor(user: string, leases: number): string {
    const holder = this.#holders.get(user) ?? { user, leases: 0, markers: { bytes: 0, heapBytes: 0 } };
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
    const lease = new Lease(info, this.#order.push(info));
    this.#byId.set(info.lease, lease);
    this.#heapOf(info).add(lease);
  }

  #heapOf({ ttlMs }: LeaseInfo): Heap<Lease> {
    return ttlMs === undefined ? this.#granted : this.#ofKeys;
  }

  /** Replaces the deadline of an existing lease. */
  renew(info: LeaseInfo): void {
    const lease = this.#byId.get(info.lease);
    if (lease === undefined) throw new Error(`lease ${info.lease} is renewed and not there`);
    lease.info = info;
    this.#order.replace(lease.grant, info);
    this.#heapOf(info).update(lease);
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
    this.#heapOf(lease.info).remove(lease);
  }

  /** Detaches all keys from a lease. The caller deletes the keys in the same command. */
  clear(id: LeaseId): void {
    const lease = this.#byId.get(id);
    if (lease === undefined) return;
    const { size } = lease.keys;
    lease.keys.clear();
    lease.markers?.clear();
    this.#count(lease, -size, -lease.copiedBytes);
  }

  /** Detaches a key from its lease without ending the lease. */
  detach(key: Key, from: LeaseId): void {
    const lease = this.#byId.get(from);
    if (lease?.keys.delete(key) !== true) return;
    this.#count(lease, -1, -copiedBytesOf(key));
    this.#accountOf(lease, key)?.remove(key);
  }

  /** Moves `key` from one lease to another; either may be NO_LEASE, and both may be the same. `recordBytes` is the key's new size. */
  move(key: Key, from: LeaseId, to: LeaseId, recordBytes: number): void {
    if (from === to) {
      const account = to === NO_LEASE ? undefined : this.#accountOf(this.#byId.get(to), key);
      account?.remove(key);
      account?.add(key, recordBytes);
      return;
    }
    if (from !== NO_LEASE) {
      this.detach(key, from);
      if (this.get(from)?.ttlMs !== undefined && this.left.at(-1) !== from) this.left.push(from);
    }
    if (to !== NO_LEASE) {
      const lease = this.#byId.get(to);
      if (lease === undefined) throw new Error(`lease ${to} is not there to hold a key`);
      lease.keys.add(key);
      this.#count(lease, 1, copiedBytesOf(key));
      this.#accountOf(lease, key)?.add(key, recordBytes);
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

  /** Throws if a heap or the grant order is inconsistent. Used by tests. */
  check(): void {
    for (const heap of [this.#granted, this.#ofKeys]) {
      heap.check((lease) => this.#byId.get(lease.info.lease) === lease && this.#heapOf(lease.info) === heap);
    }
    for (const [id, { info, keys }] of this.#byId) {
      assert(this.#abandoned.has(id) === (info.ttlMs !== undefined && keys.size === 0), 'abandoned leases are listed');
    }
    for (const id of this.#abandoned) assert(this.#byId.has(id), 'an abandoned lease exists');
    const grants = this.#order.freeze();
    for (const info of grants) assert(this.get(info.lease) === info, 'the order of grants is up to date');
    assert(
      grants.size === this.size && this.#granted.size + this.#ofKeys.size === this.size,
      'every index has all leases',
    );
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

/** Builds the lease for a key whose TTL starts at key time `timeMs`. */
export function lastingMs(lease: LeaseId, ttlMs: number, timeMs: number): LeaseInfo {
  return { lease, ttlSeconds: Math.ceil(ttlMs / 1000), ttlMs, deadlineMs: timeMs + ttlMs };
}

/** The order in which leases are listed [E30]. */
export function compareByDeadline(left: LeaseInfo, right: LeaseInfo): number {
  if (left.deadlineMs !== right.deadlineMs) return left.deadlineMs - right.deadlineMs;
  return left.lease < right.lease ? -1 : 1;
}
