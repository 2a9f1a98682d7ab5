/**
 * Stores leases and their attached keys, indexed by lease id and by deadline.
 *
 * A granted lease has its deadline in cluster time, and a key lease, which a put with a TTL creates, in key time
 * (control.ts). Each kind has a heap ordered by deadline. A renewal, the most frequent change, therefore takes O(log
 * n), and finding expired leases needs no full scan. Results are sorted, because a heap's internal order may differ
 * between members.
 *
 * Every lease has a row (lease-rows.ts). A key lease with at most one key is packed: it has nothing but its row, which
 * holds the key's handle. Any other lease also has a KeySet. The form follows from the lease's present keys alone, so a
 * snapshot does not change it. The row of a key lease with several keys holds the XOR of their handles, which is the
 * handle of the last key when the others have left.
 *
 * Snapshots omit each lease's keys. The loader attaches the keys again, since their newest version names their lease.
 * At run time, keyspace.ts reports every change.
 */
import { assert } from '@quorate/common/assert';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import type { Key, KeyRange, LeaseId, LeaseInfo } from '../model/types.js';
import { NO_LEASE } from '../model/types.js';
import { type KeyHandle, type KeyTable, PACKED_BYTES_MAX } from './key-table.js';
import {
  ABANDONED_POSITION_FIELD,
  DEADLINE_POSITION_FIELD,
  type FrozenLeases,
  KEYS_FIELD,
  LeaseRows,
  NO_ROW,
  type Row,
} from './lease-rows.js';
import { type MarkerUsage, MarkerUsageTracker, ONCE_MARKER_PREFIX } from './marker-usage.js';
import { RowHeap } from './row-heap.js';
import { SortedKeys } from './sorted-keys.js';

/** Longest time to live, in seconds [E27]. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/** Maximum number of leases. LeaseTable.countForLimit() says which leases count. */
export const LEASES_MAX = 1_000_000;

/** Estimated bytes per lease that has a KeySet, and per key attached to such a lease. */
export const LEASE_OVERHEAD_BYTES = 384;
export const ATTACHMENT_OVERHEAD_BYTES = 24;
/**
 * Maximum bytes of a packed lease (a row without a KeySet): 72 in a block that is half empty, 12 in its heap, 27 in the
 * index of ids, and the block's objects.
 */
export const PACKED_LEASE_BYTES = 116;
/** The part of PACKED_LEASE_BYTES that is on the heap. */
export const PACKED_LEASE_HEAP_BYTES = 8;

/**
 * A listing may return one lease per this many bytes of the heap limit. Its objects then take about a quarter of the
 * heap.
 */
const HEAP_BYTES_PER_LISTED_LEASE = 1000;

/** No key has this handle. */
const NO_KEY = 0;

/**
 * A read-only set of a lease's keys. It is outdated by the next change of the lease, including the lookup of a lazily
 * deleted key.
 */
type AttachedKeys = Omit<SortedKeys, 'add' | 'delete' | 'clear'>;

const NO_KEYS: AttachedKeys = new SortedKeys();

/** The keys of a granted lease, or of a key TTL's lease that has several keys. */
class KeySet {
  readonly keys: SortedKeys = new SortedKeys();
  readonly user: string | undefined;
  /**
   * Total length of the keys that are short. The key table keeps such keys outside the heap, so the set holds its own
   * copy.
   */
  copiedBytes = 0;
  /** Memory usage of the lease's idempotency markers (`once`). Set when a user's lease gets its first marker. */
  markers: MarkerUsageTracker | undefined;

  constructor(user: string | undefined) {
    this.user = user;
  }
}

export class LeaseTable {
  readonly #keys: KeyTable;
  readonly #listedMax: number;
  readonly #rows: LeaseRows<KeySet>;
  readonly #grantedDeadlines: RowHeap;
  readonly #keyTtlDeadlines: RowHeap;
  /**
   * Leases that were created for a key's TTL and have no key left. They all have priority 0, so each change takes O(1).
   */
  readonly #abandoned: RowHeap;
  /** The lease count and marker memory of each user who has leases. All leases of a user share the string in `user`. */
  readonly #usageByUser: Map<string, { readonly user: string; leases: number; readonly markers: MarkerUsage }> =
    new Map();
  /** Number of KeySets, of their keys, and the sum of their `copiedBytes`. */
  readonly #keySetTotals = { count: 0, keys: 0, copiedBytes: 0 };
  /** Number of keys whose lease is packed (has no KeySet), and the total length of the short ones. */
  readonly #packedTotals = { keys: 0, shortBytes: 0 };
  /** Total number of leases added to this table. Not replicated, so it differs between members. */
  grants = 0;
  /**
   * Callback that detaches a key from its lease if a lazy range deletion (lazy-deletion.ts) has deleted the key.
   * Undefined while no such deletion is pending.
   */
  detachIfDeleted: ((key: Key) => void) | undefined;
  /** Number of lazy range deletions so far. Not replicated, so it differs between members. */
  lazyDeletions = 0;
  /**
   * Leases from which the current command has detached a key. Lists only the leases that the store created itself, for
   * puts with `ttlMs`. After the command, Keyspace.endEmptyLeases() ends each listed lease that is empty.
   */
  readonly detachedFrom: LeaseId[] = [];

  constructor(platform: Platform, keys: KeyTable) {
    this.#keys = keys;
    this.#listedMax = Math.min(LEASES_MAX, (platform.heapBytes ?? Infinity) / HEAP_BYTES_PER_LISTED_LEASE);
    this.#rows = new LeaseRows(platform, (row) => {
      this.#heapOf(row).onRowMoved(row);
      if (this.#isAbandoned(row)) this.#abandoned.onRowMoved(row);
    });
    this.#grantedDeadlines = new RowHeap(this.#rows, DEADLINE_POSITION_FIELD);
    this.#keyTtlDeadlines = new RowHeap(this.#rows, DEADLINE_POSITION_FIELD);
    this.#abandoned = new RowHeap(this.#rows, ABANDONED_POSITION_FIELD);
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Returns the number of leases that count towards LEASES_MAX. */
  countForLimit(clusterVersion: number): number {
    return clusterVersion < SINCE.lightKeyLeases ? this.size : this.#grantedDeadlines.size;
  }

  /**
   * Returns the bytes charged to the quota. Earlier cluster versions charge more: their releases keep an object per
   * lease.
   */
  bytesAt(clusterVersion: number): number {
    return this.#quotaBytes(clusterVersion, PACKED_LEASE_BYTES);
  }

  /** Like bytesAt(), for the JavaScript heap. */
  heapBytesAt(clusterVersion: number): number {
    const shortBytes = clusterVersion < SINCE.lightKeyLeases ? this.#packedTotals.shortBytes : 0;
    return this.#quotaBytes(clusterVersion, PACKED_LEASE_HEAP_BYTES) + this.#keySetTotals.copiedBytes + shortBytes;
  }

  #quotaBytes(clusterVersion: number, packedLeaseBytes: number): number {
    const { count, keys } = this.#keySetTotals;
    const bytes = count * LEASE_OVERHEAD_BYTES + keys * ATTACHMENT_OVERHEAD_BYTES;
    const packed = this.size - count;
    if (clusterVersion >= SINCE.lightKeyLeases) return bytes + packed * packedLeaseBytes;
    return bytes + packed * LEASE_OVERHEAD_BYTES + this.#packedTotals.keys * ATTACHMENT_OVERHEAD_BYTES;
  }

  /** Memory of the rows and their indexes outside the heap, in bytes. */
  get allocatedBytes(): number {
    const parts = [this.#rows, this.#grantedDeadlines, this.#keyTtlDeadlines, this.#abandoned];
    return parts.reduce((sum, { allocatedBytes }) => sum + allocatedBytes, 0);
  }

  has(lease: LeaseId): boolean {
    return this.#rows.find(lease) !== NO_ROW;
  }

  get(lease: LeaseId): LeaseInfo | undefined {
    const row = this.#rows.find(lease);
    return row === NO_ROW ? undefined : this.#rows.info(row);
  }

  /** Returns a lease's keys, or an empty set if the lease does not exist. */
  keysOf(lease: LeaseId): AttachedKeys {
    if (this.detachIfDeleted !== undefined) for (const key of this.attachedKeys(lease)) this.detachIfDeleted(key);
    return this.attachedKeys(lease);
  }

  /**
   * Like keysOf(), but does no work for the keys after the caller stops. Calls `onVisit` for each key, even a deleted
   * one.
   */
  *visitKeys(
    lease: LeaseId,
    onVisit: (key: Key) => void,
    isSkipped?: (range: KeyRange) => boolean,
  ): Generator<Key, void> {
    const keys = this.attachedKeys(lease);
    for (const key of isSkipped === undefined ? keys : keys.except(isSkipped)) {
      onVisit(key);
      this.detachIfDeleted?.(key);
      if (this.detachIfDeleted === undefined || this.attachedKeys(lease).has(key)) yield key;
    }
  }

  /** Like keysOf(), but the result may include deleted keys, because a range deletion detaches its keys lazily. */
  attachedKeys(lease: LeaseId): AttachedKeys {
    const row = this.#rows.find(lease);
    if (row === NO_ROW || this.#isAbandoned(row)) return NO_KEYS;
    const set = this.#rows.extra(row);
    if (set !== undefined) return set.keys;
    const keys = new SortedKeys();
    keys.add(this.#keys.text(this.#handleIn(row)));
    return keys;
  }

  /** Returns the size of attachedKeys(), without creating a set. */
  attachedKeyCount(lease: LeaseId): number {
    const row = this.#rows.find(lease);
    return row === NO_ROW ? 0 : this.#keyCountOf(row);
  }

  /** Returns a range that covers all of the lease's keys, or undefined if the lease has no keys. */
  span(lease: LeaseId): KeyRange | undefined {
    const { first, last } = this.attachedKeys(lease);
    return first === undefined ? undefined : { key: first, rangeEnd: `${last}\0` };
  }

  /**
   * Yields the leases for a listing. A long listing omits the leases of key TTLs, because the quota reserves no heap
   * for their objects.
   */
  *listed(): Generator<LeaseInfo, void> {
    if (this.size > this.#listedMax) yield* this.findExpired(Infinity, -Infinity, Infinity);
    else for (const row of this.#rows) yield this.#rows.info(row);
  }

  /** The ids of listed(). */
  *ids(): Iterable<LeaseId> {
    for (const { lease } of this.listed()) yield lease;
  }

  /** Returns all leases in grant order. Later changes do not affect the result. */
  freeze(): FrozenLeases {
    return this.#rows.freeze();
  }

  /** Earliest deadline of a granted lease, in cluster time. Infinity without such leases. */
  get nextGrantedDeadlineMs(): number {
    return this.#grantedDeadlines.lowest;
  }

  /** Earliest deadline among the leases of key TTLs, in key time (control.ts). Infinity without such leases. */
  get nextKeyTtlDeadlineMs(): number {
    return this.#keyTtlDeadlines.lowest;
  }

  /**
   * Returns granted leases that have expired by `timeMs`, and leases of key TTLs that have expired by `keyTimeMs`, in
   * no particular order.
   *
   * `max` limits the size of the result: each lease counts as one, plus one for each of its keys. A limited result has
   * at least one lease, but not necessarily the leases that expired first.
   */
  findExpired(timeMs: number, keyTimeMs: number, max: number): LeaseInfo[] {
    const found: LeaseInfo[] = [];
    let left = max;
    const take = (row: Row): boolean => {
      if (left <= 0) return false;
      found.push(this.#rows.info(row));
      left -= 1 + this.#keyCountOf(row);
      return true;
    };
    this.#grantedDeadlines.visitUpTo(timeMs, take);
    this.#keyTtlDeadlines.visitUpTo(keyTimeMs, take);
    return found;
  }

  /**
   * Returns up to `max` leases that were created for a key's TTL and have no key. A lazy deletion adds to them as it
   * detaches its keys.
   */
  abandoned(max: number): LeaseId[] {
    const found: LeaseId[] = [];
    if (max > 0) this.#abandoned.visitUpTo(0, (row) => found.push(this.#rows.id(row)) < max);
    return found;
  }

  /** Returns the number of leases granted to `user`. */
  countOf(user: string): number {
    return this.#usageByUser.get(user)?.leases ?? 0;
  }

  /** Returns the memory usage of the idempotency markers (`once`) on the leases granted to `user`. */
  markersOf(user: string): Readonly<MarkerUsage> {
    return this.#usageByUser.get(user)?.markers ?? { bytes: 0, heapBytes: 0 };
  }

  /** Returns the lease's usage tracker if `key` is an idempotency marker and the lease has a user. */
  #markerTrackerOf(set: KeySet, key: Key): MarkerUsageTracker | undefined {
    if (set.user === undefined || !key.startsWith(ONCE_MARKER_PREFIX)) return undefined;
    set.markers ??= new MarkerUsageTracker(this.markersOf(set.user));
    return set.markers;
  }

  /** Changes a user's number of leases, and returns the shared copy of the name. */
  #adjustLeaseCount(user: string, leases: number): string {
    const holder = this.#usageByUser.get(user) ?? { user, leases: 0, markers: { bytes: 0, heapBytes: 0 } };
    holder.leases += leases;
    if (holder.leases === 0) this.#usageByUser.delete(user);
    else this.#usageByUser.set(user, holder);
    return holder.user;
  }

  /** Adds a lease with a new id. */
  grant(info: LeaseInfo): void {
    if (this.has(info.lease)) throw new Error(`lease ${info.lease} already exists`);
    const row = this.#rows.add(info);
    this.grants++;
    this.#heapOf(row).add(row, info.deadlineMs);
    if (info.ttlMs === undefined) {
      this.#addSet(row, info.user === undefined ? undefined : this.#adjustLeaseCount(info.user, 1));
    } else this.#abandoned.add(row, 0);
  }

  /** Replaces the TTL and deadline of an existing lease. */
  renew(info: LeaseInfo): void {
    const row = this.#rows.find(info.lease);
    if (row === NO_ROW) throw new Error(`cannot renew lease ${info.lease}: not found`);
    this.#rows.setTimes(row, info);
    this.#heapOf(row).update(row, info.deadlineMs);
  }

  /** Removes a lease. The caller must delete the lease's keys first. */
  end(id: LeaseId): void {
    const row = this.#rows.find(id);
    if (row === NO_ROW || this.#keyCountOf(row) > 0) {
      throw new Error(
        `cannot remove lease ${id}: ${row === NO_ROW ? 'not found' : `${this.#keyCountOf(row)} keys are still attached`}`,
      );
    }
    const set = this.#rows.extra(row);
    if (set === undefined) this.#abandoned.remove(row);
    else this.#dropSet(row, set);
    if (set?.user !== undefined) this.#adjustLeaseCount(set.user, -1);
    this.#heapOf(row).remove(row);
    this.#rows.remove(row);
  }

  /** Detaches all keys from a lease. The caller deletes the keys in the same command. */
  clear(id: LeaseId): void {
    const row = this.#rows.find(id);
    if (row === NO_ROW || this.#keyCountOf(row) === 0) return;

    const set = this.#rows.extra(row);
    if (set === undefined) {
      this.#detach(this.#handleIn(row), row);
      return;
    }

    set.markers?.clear();
    this.#dropSet(row, set);
    // Release the keys, because a frozen view may still reference the set for its `user` field.
    set.keys.clear();

    this.#rows.setField(row, KEYS_FIELD, NO_KEY);
    if (this.#rows.isKeyTtlLease(row)) this.#abandoned.add(row, 0);
    else this.#addSet(row, set.user);
  }

  /** Detaches a key from its lease without ending the lease. */
  detach(key: KeyHandle, from: LeaseId): void {
    const row = this.#rows.find(from);
    if (row !== NO_ROW) this.#detach(key, row);
  }

  /**
   * Moves `key` from one lease to another; either may be NO_LEASE, and both may be the same. `recordBytes` is the key's
   * new size.
   */
  move(key: KeyHandle, from: LeaseId, to: LeaseId, recordBytes: number): void {
    const left = from === NO_LEASE ? NO_ROW : this.#rows.find(from);
    if (from === to) {
      if (left !== NO_ROW) this.#updateMarkerSize(key, left, recordBytes);
      return;
    }
    if (left !== NO_ROW) {
      this.#detach(key, left);
      if (this.#rows.isKeyTtlLease(left) && this.detachedFrom.at(-1) !== from) this.detachedFrom.push(from);
    }
    if (to === NO_LEASE) return;
    const row = this.#rows.find(to);
    if (row === NO_ROW) throw new Error(`cannot attach a key to lease ${to}: lease not found`);
    this.#attach(key, row, recordBytes);
  }

  /** Call this when a key that names `lease` gets another handle. */
  replaceKeyHandle(lease: LeaseId, old: KeyHandle, key: KeyHandle): void {
    const row = this.#rows.find(lease);
    if (row === NO_ROW) return;
    const isAttached = this.#rows.extra(row)?.keys.has(this.#keys.text(key)) ?? this.#handleIn(row) === old;
    if (isAttached) this.#toggleHandle(row, old ^ key);
  }

  #updateMarkerSize(handle: KeyHandle, row: Row, recordBytes: number): void {
    const set = this.#rows.extra(row);
    if (set?.user === undefined) return;
    const key = this.#keys.text(handle);
    const tracker = this.#markerTrackerOf(set, key);
    tracker?.remove(key);
    tracker?.add(key, recordBytes);
  }

  #attach(key: KeyHandle, row: Row, recordBytes: number): void {
    if (this.#isAbandoned(row)) {
      this.#abandoned.remove(row);
      this.#countPacked(key, 1);
    } else {
      this.#addToSet(this.#rows.extra(row) ?? this.#unpack(row), key, recordBytes);
    }
    this.#toggleHandle(row, key);
  }

  /** Does nothing if the key is not attached to this lease. */
  #detach(handle: KeyHandle, row: Row): void {
    const set = this.#rows.extra(row);
    if (set === undefined) {
      if (this.#handleIn(row) !== handle) return;
      this.#toggleHandle(row, handle);
      this.#countPacked(handle, -1);
      this.#abandoned.add(row, 0);
      return;
    }

    const key = this.#keys.text(handle);
    if (!set.keys.delete(key)) return;
    this.#toggleHandle(row, handle);
    this.#countInSet(set, key, -1);
    this.#markerTrackerOf(set, key)?.remove(key);

    if (set.keys.size > 1 || !this.#rows.isKeyTtlLease(row)) return;
    this.#dropSet(row, set);
    this.#countPacked(this.#handleIn(row), 1);
  }

  /** Moves the only key of a packed lease from its row into a new KeySet. */
  #unpack(row: Row): KeySet {
    const set = this.#addSet(row, undefined);
    this.#countPacked(this.#handleIn(row), -1);
    this.#addToSet(set, this.#handleIn(row), 0);
    return set;
  }

  #addSet(row: Row, user: string | undefined): KeySet {
    const set = new KeySet(user);
    this.#rows.setExtra(row, set);
    this.#keySetTotals.count++;
    return set;
  }

  #dropSet(row: Row, set: KeySet): void {
    this.#rows.deleteExtra(row);
    this.#keySetTotals.count--;
    this.#keySetTotals.keys -= set.keys.size;
    this.#keySetTotals.copiedBytes -= set.copiedBytes;
  }

  /** The set gets the key table's string, so that a long key is not in memory twice. */
  #addToSet(set: KeySet, handle: KeyHandle, recordBytes: number): void {
    const key = this.#keys.text(handle);
    set.keys.add(key);
    this.#countInSet(set, key, 1);
    this.#markerTrackerOf(set, key)?.add(key, recordBytes);
  }

  #countInSet(set: KeySet, key: Key, sign: 1 | -1): void {
    const bytes = sign * shortBytesOf(key.length);
    set.copiedBytes += bytes;
    this.#keySetTotals.copiedBytes += bytes;
    this.#keySetTotals.keys += sign;
  }

  #countPacked(key: KeyHandle, sign: 1 | -1): void {
    this.#packedTotals.keys += sign;
    this.#packedTotals.shortBytes += sign * shortBytesOf(this.#keys.length(key));
  }

  /** The row stores the XOR of its keys' handles, so this call either adds or removes a handle. */
  #toggleHandle(row: Row, handle: number): void {
    this.#rows.setField(row, KEYS_FIELD, this.#handleIn(row) ^ handle);
  }

  /** The XOR of the lease's key handles: the key itself if there is only one, or NO_KEY if there is none. */
  #handleIn(row: Row): KeyHandle {
    return this.#rows.field(row, KEYS_FIELD) as KeyHandle;
  }

  #keyCountOf(row: Row): number {
    return this.#rows.extra(row)?.keys.size ?? (this.#handleIn(row) === NO_KEY ? 0 : 1);
  }

  #isAbandoned(row: Row): boolean {
    return this.#handleIn(row) === NO_KEY && this.#rows.extra(row) === undefined;
  }

  #heapOf(row: Row): RowHeap {
    return this.#rows.isKeyTtlLease(row) ? this.#keyTtlDeadlines : this.#grantedDeadlines;
  }

  /** Throws if the rows or a heap are inconsistent. Used by tests. */
  check(): void {
    const rows = this.#rows;
    rows.check();
    for (const heap of [this.#grantedDeadlines, this.#keyTtlDeadlines]) {
      heap.check((row, deadlineMs) => this.#heapOf(row) === heap && rows.info(row).deadlineMs === deadlineMs);
    }
    this.#abandoned.check((row) => rows.isKeyTtlLease(row) && this.#isAbandoned(row));

    let sets = 0;
    for (const row of rows) {
      const isPacked = rows.extra(row) === undefined;
      assert(
        isPacked === (rows.isKeyTtlLease(row) && this.#keyCountOf(row) <= 1),
        "a lease's representation must match its keys",
      );
      if (!isPacked) sets++;
    }

    assert(sets === this.#keySetTotals.count, 'key set count mismatch');
    assert(this.#abandoned.size === this.size - sets - this.#packedTotals.keys, 'abandoned lease count mismatch');
    assert(this.#grantedDeadlines.size + this.#keyTtlDeadlines.size === this.size, 'every lease must have a deadline');
  }

  /** Maps each leased key to its lease. Used by tests. */
  attached(): Map<Key, LeaseId> {
    const attached = new Map<Key, LeaseId>();
    let shortBytes = 0;
    for (const row of this.#rows) {
      const lease = this.#rows.id(row);
      for (const key of this.attachedKeys(lease)) {
        assert(!attached.has(key), 'a key must be attached to at most one lease');
        attached.set(key, lease);
        shortBytes += shortBytesOf(key.length);
      }
    }

    assert(attached.size === this.#keySetTotals.keys + this.#packedTotals.keys, 'attached key count mismatch');
    assert(
      shortBytes === this.#keySetTotals.copiedBytes + this.#packedTotals.shortBytes,
      'byte count mismatch for attached keys',
    );
    return attached;
  }
}

function shortBytesOf(keyBytes: number): number {
  return keyBytes > PACKED_BYTES_MAX ? 0 : keyBytes;
}

/** Builds the lease for a key whose TTL starts at key time `timeMs`. */
export function keyTtlLease(lease: LeaseId, ttlMs: number, timeMs: number): LeaseInfo {
  return { lease, ttlSeconds: Math.ceil(ttlMs / 1000), ttlMs, deadlineMs: timeMs + ttlMs };
}

/** The order in which leases are listed [E30]. */
export function compareByDeadline(left: LeaseInfo, right: LeaseInfo): number {
  if (left.deadlineMs !== right.deadlineMs) return left.deadlineMs - right.deadlineMs;
  return left.lease < right.lease ? -1 : 1;
}
