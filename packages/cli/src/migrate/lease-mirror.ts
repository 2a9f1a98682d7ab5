/**
 * Mirrors the source's leases to the target, preserving their ids.
 *
 * A mirrored lease starts with a full TTL and is renewed as needed, so it never expires before the original. It may
 * expire later:
 * - If the original is renewed after the copy, the mirror can outlive it by one polling interval. TTL rounding adds up
 *   to a second.
 * - If the original is never renewed again, the mirror outlives it by the time that the original had already used up
 *   when it was copied.
 *
 * When a lease expires in the source, the migration replays the deletion of its keys. The target's lease is left to
 * expire.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { ClientStore } from '@quorate/client';
import { StoreError } from '@quorate/client';
import { withRetries } from './target.js';

const POLL_INTERVAL_MIN_MS = 500;
/** Number of times per TTL that a lease is polled at the source. */
const POLLS_PER_TTL = 6;
const CONCURRENCY_MAX = 16;

interface MirroredLease {
  readonly id: bigint;
  grantedMs: number;
  /** Time at which the lease will expire in the target unless it is renewed. */
  expiresAtMs: number;
  nextPollAtMs: number;
}

export class LeaseMirror {
  readonly #source: ClientStore;
  readonly #target: ClientStore;
  readonly #leases = new Map<bigint, MirroredLease>();
  /** Whether a lease and its keys have disappeared from the target while the lease still exists in the source. */
  #hasLostLease = false;

  constructor(source: ClientStore, target: ClientStore) {
    this.#source = source;
    this.#target = target;
  }

  get size(): number {
    return this.#leases.size;
  }

  /**
   * Returns whether the target has lost a lease since the last call, and clears that flag. After a loss, the caller
   * must compare the source's and the target's keys again.
   */
  takeLostLeaseFlag(): boolean {
    const hasLost = this.#hasLostLease;
    this.#hasLostLease = false;
    return hasLost;
  }

  /**
   * Returns the lease id that a copied key gets in the target. Returns 0 (no lease) if the lease has expired in the
   * source. The source is then about to delete the key anyway.
   */
  async leaseFor(id: bigint): Promise<bigint> {
    if (id === 0n || this.#leases.has(id)) return id;
    return (await this.#copy(id)) ? id : 0n;
  }

  /**
   * Returns a map from each leased key in the source (as a latin1 string) to its lease id. This takes one query per
   * lease. A single keys-only range would not do, because etcd 3.7 and later omit the leases from its response.
   */
  async leasesByKey(): Promise<ReadonlyMap<string, bigint>> {
    const ids = await withRetries(() => this.#source.leases.list());
    const attached = new Map<string, bigint>();
    await runInBatches(
      ids.map((id) => async () => {
        const { keys } = await withRetries(() => this.#source.leases.timeToLive(id, { keys: true }));
        for (const key of keys) attached.set(key.toString('latin1'), id);
      }),
    );
    return attached;
  }

  /** Clears the tracked leases, so that they are granted again. Used after the target has lost data. */
  reset(): void {
    this.#leases.clear();
  }

  /**
   * Copies the source's new leases to the target, including leases without keys. Also checks each known lease whose
   * polling interval has passed, or every one with `isFinal`, and repeats its renewals in the target.
   */
  async poll(isFinal: boolean = false): Promise<void> {
    const ids = await withRetries(() => this.#source.leases.list());
    const dueMs = isFinal ? Infinity : performance.now();
    await runInBatches([
      ...ids.filter((id) => !this.#leases.has(id)).map((id) => () => this.#copy(id).then(() => undefined)),
      ...[...this.#leases.values()]
        .filter(({ nextPollAtMs: lookMs }) => lookMs <= dueMs)
        .map((one) => () => this.#mirrorRenewal(one)),
    ]);
  }

  /**
   * Polls the leases while `work` runs, so that none expires in the target during a long step. Then checks every lease
   * once more, because no later poll would copy the source's latest renewals.
   */
  async pollDuring<T>(work: Promise<T>): Promise<T> {
    const ended = Promise.allSettled([work]).then(() => true);
    for (let hasEnded = false; !hasEnded; ) {
      hasEnded = await Promise.race([ended, delay(POLL_INTERVAL_MIN_MS, false, { ref: false })]);
      await this.poll(hasEnded);
    }
    return work;
  }

  /** Copies a lease to the target. Returns false if the source no longer has it. */
  async #copy(id: bigint): Promise<boolean> {
    const { remainingSeconds, grantedSeconds } = await withRetries(() => this.#source.leases.timeToLive(id));
    if (remainingSeconds < 0) return false;
    const { ttlSeconds, renewedMs } = await this.#grant(id, grantedSeconds);
    const grantedMs = ttlSeconds * 1000;
    this.#leases.set(id, {
      id,
      grantedMs,
      expiresAtMs: renewedMs + grantedMs,
      nextPollAtMs: performance.now() + pollIntervalMs(grantedMs),
    });
    return true;
  }

  async #grant(id: bigint, ttl: number): Promise<{ readonly ttlSeconds: number; readonly renewedMs: number }> {
    const renewedMs = performance.now();
    try {
      const lease = await withRetries(() => this.#target.leases.grant(Math.max(1, ttl), { id, keepAlive: false }));
      return { ttlSeconds: lease.ttlSeconds, renewedMs };
    } catch (error) {
      if (!(error instanceof StoreError) || error.etcdName !== 'LeaseExists') throw error;
    }
    // The lease already exists in the target, so renew it instead. Either an earlier migration run created the lease,
    // or this run did and the response was lost.
    const ttlSeconds = await withRetries(() => this.#target.leases.keepAliveOnce(id));
    return ttlSeconds > 0 ? { ttlSeconds, renewedMs } : this.#grant(id, ttl);
  }

  async #mirrorRenewal(lease: MirroredLease): Promise<void> {
    const { id } = lease;
    const askedMs = performance.now();
    lease.nextPollAtMs = askedMs + pollIntervalMs(lease.grantedMs);
    const { remainingSeconds } = await withRetries(() => this.#source.leases.timeToLive(id));
    if (remainingSeconds < 0) {
      this.#leases.delete(id);
      return;
    }

    // Add one second, because the source rounds the remaining TTL down.
    const sourceEndsMs = performance.now() + (remainingSeconds + 1) * 1000;
    if (sourceEndsMs <= lease.expiresAtMs) return;

    const ttlSeconds = await withRetries(() => this.#target.leases.keepAliveOnce(id));
    if (ttlSeconds > 0) {
      lease.expiresAtMs = askedMs + ttlSeconds * 1000;
      return;
    }

    this.#leases.delete(id);
    this.#hasLostLease = true;
  }
}

async function runInBatches(work: readonly (() => Promise<void>)[]): Promise<void> {
  for (let from = 0; from < work.length; from += CONCURRENCY_MAX) {
    await Promise.all(work.slice(from, from + CONCURRENCY_MAX).map((step) => step()));
  }
}

function pollIntervalMs(grantedMs: number): number {
  return Math.max(POLL_INTERVAL_MIN_MS, grantedMs / POLLS_PER_TTL);
}
