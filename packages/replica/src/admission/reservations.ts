/**
 * The cost of the entries in the leader's log that are not applied yet. The store does not show that cost, so the quota
 * adds it.
 *
 * Costs are summed in two batches instead of being kept for each entry. The older batch is dropped once all its entries
 * are applied, and the newer batch takes its place. The sum may therefore include applied entries, which only makes a
 * command wait a little longer.
 *
 * The shares of rate limits and of `once` markers refuse a command instead, because a flood that waited would hold up
 * all other writes. So they have their own sum, without applied entries and without other kinds of write.
 */

import type { Platform } from '@quorate/io';
import type { Entry } from '@quorate/raft';
import { Cost, costOf, type Key, type LeaseId, type PutUpdate, type StateMachine } from '@quorate/state-machine';
import { containsCommand } from '../common/log-entries.js';
import { TTL_SECONDS_MAX } from './once-limits.js';
import { PendingMemory } from './pending-memory.js';
import type { Memory } from './quota.js';

export interface PendingLog {
  readonly applied: number;
  readonly lastIndex: number;
  entry(index: number): Entry;
}

export class Reservations {
  readonly #platform: Platform;
  readonly #store: () => StateMachine;
  #term: number | undefined;
  #olderBatch = new Cost();
  #newerBatch = new Cost();
  /** Index of the last entry in the older batch. */
  #olderIndex = 0;
  /**
   * Log indexes of each user's lease grants, in ascending order. A grant is refused instead of waiting, so this count
   * must be exact.
   */
  readonly #grants = new Map<string, number[]>();
  readonly #markers = new Map<string, PendingMemory>();
  #shares = new PendingMemory();
  /**
   * Log index of each pending lease grant whose TTL is too long for a `once` marker. After a revocation, such a grant
   * can replace a short lease with the same id.
   */
  readonly #longGrants = new Map<LeaseId, number>();
  /** The latest unapplied rate-limit update for each key, in each of the two batches. */
  #olderChecks: Map<Key, PutUpdate> | undefined;
  #newerChecks: Map<Key, PutUpdate> | undefined;

  constructor(platform: Platform, store: () => StateMachine) {
    this.#platform = platform;
    this.#store = store;
  }

  get bytes(): number {
    return this.#olderBatch.bytes + this.#newerBatch.bytes;
  }

  get heapBytes(): number {
    return this.#olderBatch.heapBytes + this.#newerBatch.heapBytes;
  }

  get workBytes(): number {
    return this.#olderBatch.workBytes + this.#newerBatch.workBytes;
  }

  /** Returns the number of pending entries in which `user` asks for a lease. */
  grantsOf(user: string, { applied, lastIndex }: PendingLog): number {
    const indexes = this.#grants.get(user) ?? [];
    while ((indexes[0] ?? Number.POSITIVE_INFINITY) <= applied) indexes.shift();
    // An index beyond the log belongs to a grant that was reserved, but then not proposed.
    while ((indexes.at(-1) ?? 0) > lastIndex) indexes.pop();
    return indexes.length;
  }

  hasLongGrant(lease: LeaseId, { applied }: PendingLog): boolean {
    return (this.#longGrants.get(lease) ?? 0) > applied;
  }

  /** Returns the memory of the `once` markers that `user` may put in pending entries. */
  markersOf(user: string, { applied, lastIndex }: PendingLog): Memory {
    return (this.#markers.get(user) ?? new PendingMemory()).release(applied, lastIndex);
  }

  /** The most memory that pending rate-limit checks and all users' pending `once` markers may take. */
  get shares(): Memory {
    return this.#shares;
  }

  /**
   * Releases the cost of applied entries. In a new term, reserves the cost of the entries that earlier leaders have
   * left.
   */
  syncWithLog(log: PendingLog, term: number): void {
    this.#shares.release(log.applied, log.lastIndex);
    const isNew = term !== this.#term;
    if (!isNew && log.applied < this.#olderIndex) return;

    const isReleased = isNew || log.applied === log.lastIndex;
    if (isReleased && this.#grants.size > 0) this.#grants.clear();
    if (isReleased && this.#markers.size > 0) this.#markers.clear();
    for (const [lease, index] of this.#longGrants) {
      if (isReleased || index <= log.applied) this.#longGrants.delete(lease);
    }

    this.#olderBatch = isReleased ? new Cost() : this.#newerBatch;
    this.#newerBatch = new Cost();
    this.#olderChecks = isReleased ? undefined : this.#newerChecks;
    this.#newerChecks = undefined;
    this.#olderIndex = log.lastIndex;
    this.#term = term;

    if (!isNew) return;
    this.#shares = new PendingMemory();
    for (let index = log.applied + 1; index <= log.lastIndex; index++) {
      const { type, data } = log.entry(index);
      if (type === 'normal' && containsCommand(data)) this.#add(this.#olderBatch, this.costOf(data), index);
    }
  }

  /** Returns the most that a command can cost if it is applied after the pending entries. */
  costOf(data: Uint8Array): Cost {
    return costOf(this.#platform, data, this.valueBytesBound, this.#store().clusterVersion);
  }

  /** Reserves the cost of the command that the leader proposes next, at `index`. */
  reserve(cost: Cost, index: number): void {
    this.#add(this.#newerBatch, cost, index);
  }

  #add(batch: Cost, cost: Cost, index: number): void {
    batch.add(cost);

    if (cost.rateLimitPuts !== undefined) {
      this.#shares.add(index, cost);
      this.#newerChecks ??= new Map();
      for (const { key, update } of cost.rateLimitPuts) if (update !== undefined) this.#newerChecks.set(key, update);
    }

    if (cost.markers !== undefined) {
      const { user } = cost.markers.author;
      const pending = this.#markers.get(user) ?? new PendingMemory();
      pending.add(index, cost.markers);
      this.#shares.add(index, cost.markers);
      this.#markers.set(user, pending);
    }

    if (cost.grant !== undefined && cost.grant.ttlSeconds > TTL_SECONDS_MAX) {
      this.#longGrants.set(cost.grant.lease, index);
    }

    if (cost.leaseUser === undefined) return;
    const indexes = this.#grants.get(cost.leaseUser) ?? [];
    indexes.push(index);
    this.#grants.set(cost.leaseUser, indexes);
  }

  readonly pendingRateLimitUpdate = (key: Key): PutUpdate | undefined =>
    this.#newerChecks?.get(key) ?? this.#olderChecks?.get(key);

  /** Whether a pending put may give the key a large or computed value. */
  mayGrow(key: Key): boolean {
    return this.#olderBatch.growth?.has(key) === true || this.#newerBatch.growth?.has(key) === true;
  }

  /**
   * Returns an upper bound on the length of a key's value. Any pending put of a small value may have replaced the
   * value, and every other pending put of the key may have lengthened it.
   */
  readonly valueBytesBound = (key: Key): number => {
    const [older, newer] = [this.#olderBatch, this.#newerBatch];
    const storedBytes = this.#store().get(key)?.value.length ?? 0;
    const grownBytes = (older.growth?.get(key) ?? 0) + (newer.growth?.get(key) ?? 0);
    return Math.max(storedBytes, older.sentValueBytes, newer.sentValueBytes) + grownBytes;
  };
}
