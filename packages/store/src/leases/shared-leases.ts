/** Provides shared leases for temporary keys, such as the marker keys that deduplicate writes. */
import { type Bounds, bounded } from '../common/bounds.js';
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';

/**
 * A period that expires by either clock: the monotonic clock stops while the machine is suspended, and the wall clock
 * can be set back.
 */
export class Period {
  readonly #clock: Clock;
  readonly #monotonicEndMs: number;
  readonly #wallEndMs: number;

  constructor(clock: Clock, lengthMs: number) {
    this.#clock = clock;
    this.#monotonicEndMs = clock.nowMs() + lengthMs;
    this.#wallEndMs = clock.dateMs() + lengthMs;
  }

  get isOver(): boolean {
    return this.#clock.nowMs() >= this.#monotonicEndMs || this.#clock.dateMs() >= this.#wallEndMs;
  }
}

interface SharedLease {
  readonly lease: Promise<bigint>;
  /** The period during which new keys may be attached to the lease. */
  readonly period: Period;
}

export class SharedLeases {
  readonly #grant: (ttlMs: number) => Promise<bigint>;
  readonly #clock: Clock;
  readonly #lifetimeMsMin: number;
  readonly #periodMs: number;
  #current: SharedLease | undefined;

  /**
   * `lifetimeMsMin` is the minimum lifetime, in milliseconds, of a key attached to one of the shared leases. The
   * maximum is longer by `periodMs`, the time during which a lease takes new keys.
   */
  constructor(
    grant: (ttlMs: number) => Promise<bigint>,
    clock: Clock,
    lifetimeMsMin: number,
    periodMs: number = lifetimeMsMin,
  ) {
    this.#grant = grant;
    this.#clock = clock;
    this.#lifetimeMsMin = lifetimeMsMin;
    this.#periodMs = periodMs;
  }

  /**
   * Calls `write` with the current shared lease. If that lease no longer exists, retries once with a new lease. The
   * `remaining` callback returns the caller's remaining timeout and abort signal.
   */
  async use<Result>(remaining: () => Bounds, write: (lease: bigint) => Promise<Result>): Promise<Result> {
    const shared = this.#currentOrNew();
    // Apply the caller's timeout and abort signal only to this wait. The request for the lease must go on, because
    // other callers share it.
    const lease = await bounded(this.#clock, remaining(), 'rejected', () => shared.lease);
    try {
      return await write(lease);
    } catch (error) {
      // Retry only if the store no longer has the lease, for example because the cluster was restored from a backup.
      if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
      if (this.#current === shared) this.#current = undefined;
      const next = this.#currentOrNew();
      return await write(await bounded(this.#clock, remaining(), 'rejected', () => next.lease));
    }
  }

  #currentOrNew(): SharedLease {
    if (this.#current?.period.isOver === false) return this.#current;
    const shared = {
      period: new Period(this.#clock, this.#periodMs),
      lease: this.#grant(this.#lifetimeMsMin + this.#periodMs),
    };
    this.#current = shared;
    shared.lease.catch(() => {
      if (this.#current === shared) this.#current = undefined;
    });
    return shared;
  }
}
