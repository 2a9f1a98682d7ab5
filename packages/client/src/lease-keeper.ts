/**
 * Keeps a client's leases alive over one stream. As in etcd's clients, each lease is renewed after a third of its TTL. If the stream fails
 * or goes silent, the renewals are sent again to the next endpoint. Renewing a lease twice is harmless.
 */
import { type LeaseKeepAliveRequest, type LeaseKeepAliveResponse, SERVICES } from '@quorate/proto';
import type { Calls } from './calls/calls.js';
import type { ClientStream } from './calls/stream.js';
import { LEASE_NOT_FOUND, type LeaseDeadlines } from './lease-deadlines.js';
import { pause } from './transport/backoff.js';
import { Cancellation } from './transport/cancellation.js';

interface Kept {
  readonly id: bigint;
  ttlMs: number;
  /** Time of the next renewal, in milliseconds of performance.now(). */
  dueMs: number;
  /** When the in-flight renewal was sent, or undefined if none is in flight. */
  askedMs: number | undefined;
}

type Stream = ClientStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;

/**
 * Number of renewals per TTL. For example, a lease with a TTL of 9 s is renewed every 3 s. The same interval is the timeout for a renewal:
 * after 3 s without a response, the client opens a new stream.
 */
const RENEWALS_PER_TTL = 3;
/** Interval between renewal checks. Well below the minimum TTL of one second. */
const TICK_MS = 100;

export class LeaseKeeper {
  readonly #calls: Calls;
  readonly #deadlines: LeaseDeadlines;
  readonly #kept = new Map<bigint, Kept>();
  #isRunning = false;
  #run: Promise<void> = Promise.resolve();
  #stream: Stream | undefined;
  /** Number of consecutive timer ticks spent waiting for a response to a renewal. */
  #silentTicks = 0;

  constructor(calls: Calls, deadlines: LeaseDeadlines) {
    this.#calls = calls;
    this.#deadlines = deadlines;
  }

  keep(id: bigint, ttlMs: number, grantedAtMs: number): void {
    const dueMs = grantedAtMs + ttlMs / RENEWALS_PER_TTL;
    this.#kept.set(id, { id, ttlMs, dueMs, askedMs: undefined });
    if (!this.#isRunning) this.#run = this.#renew();
  }

  /** Stops renewing a lease. */
  forget(id: bigint): void {
    this.#kept.delete(id);
    if (this.#kept.size === 0) this.#stream?.cancel();
  }

  /** Resolves when the last lease renewal stream has ended. Call Calls.close() first. */
  async close(): Promise<void> {
    this.#deadlines.close();
    await this.#run;
  }

  /** Keeps a renewal stream open, reconnecting as needed, while there are leases to renew. Never rejects. */
  async #renew(): Promise<void> {
    this.#isRunning = true;
    const timer = setInterval(() => this.#tick(), TICK_MS);
    const cancellation = new Cancellation(this.#calls.closing);
    const backoff = this.#calls.backoff();
    while (this.#kept.size > 0 && !cancellation.isCanceled) {
      let isOpen = false;
      try {
        // A member cannot renew leases without a leader. This metadata asks the member to close the stream whenever there is no leader.
        const options = { metadata: { hasleader: 'true' } };
        this.#stream = await this.#calls.stream(SERVICES['etcdserverpb.Lease'].LeaseKeepAlive, options);
        isOpen = true;
        this.#silentTicks = 0;
        for (const kept of this.#kept.values()) kept.askedMs = undefined;
        for await (const response of this.#stream) {
          backoff.reset();
          this.#renewed(response);
        }
      } catch (error) {
        for (const id of this.#kept.keys()) this.#deadlines.blame(id, error);
      } finally {
        this.#stream?.cancel();
        this.#stream = undefined;
      }
      if (this.#kept.size > 0) await pause(backoff.nextMs(!isOpen), cancellation);
    }
    clearInterval(timer);
    // No lease can have been added since the loop ended, because nothing was awaited in between. A later call to keep() sees the cleared
    // flag and restarts the loop.
    this.#isRunning = false;
  }

  #tick(): void {
    // End expired leases first: a lease that expired while this process was paused must not be renewed.
    this.#deadlines.endExpired();
    const nowMs = performance.now();
    let patienceMs = Infinity;
    for (const kept of this.#kept.values()) {
      if (!this.#deadlines.has(kept.id)) this.#kept.delete(kept.id);
      else if (kept.askedMs !== undefined) patienceMs = Math.min(patienceMs, kept.ttlMs / RENEWALS_PER_TTL);
      else if (nowMs >= kept.dueMs && this.#stream !== undefined) {
        kept.askedMs = nowMs;
        // Do not await the send: backpressure is not needed. The stream's buffer stays bounded, because each lease has at most one renewal
        // in flight.
        void this.#stream.send({ ID: kept.id });
      }
    }
    this.#silentTicks = patienceMs === Infinity ? 0 : this.#silentTicks + 1;
    if (this.#silentTicks * TICK_MS > patienceMs) this.#stream?.cancel('no response to a renewal');
    if (this.#kept.size === 0) this.#stream?.cancel();
  }

  #renewed({ ID: id, TTL: ttlSeconds }: LeaseKeepAliveResponse): void {
    this.#silentTicks = 0;
    const kept = this.#kept.get(id);
    if (kept?.askedMs === undefined) return;
    if (ttlSeconds <= 0) {
      this.#kept.delete(id);
      this.#deadlines.lose(id, LEASE_NOT_FOUND);
      return;
    }
    kept.ttlMs = ttlSeconds * 1000;
    // Count the TTL from the time at which the request was sent. The client's expiry time is then never later than the server's.
    kept.dueMs = kept.askedMs + kept.ttlMs / RENEWALS_PER_TTL;
    this.#deadlines.extend(id, kept.askedMs + kept.ttlMs);
    kept.askedMs = undefined;
  }
}
