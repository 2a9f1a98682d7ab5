/** Provides shared leases for temporary keys, such as the marker keys that deduplicate writes. */
import { type Bounds, bounded } from '../common/bounds.js';
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import type { Leases } from './leases.js';

interface Period {
  readonly lease: Promise<bigint>;
  readonly endsMs: number;
}

export class Memory {
  readonly #leases: Leases;
  readonly #clock: Clock;
  readonly #leastMs: number;
  #period: Period | undefined;

  /** `leastMs` is the minimum lifetime, in milliseconds, of a key attached to one of the shared leases. The maximum is twice as long. */
  constructor(leases: Leases, clock: Clock, leastMs: number) {
    this.#leases = leases;
    this.#clock = clock;
    this.#leastMs = leastMs;
  }

  /**
   * Calls `write` with the current shared lease. If that lease no longer exists, retries once with a new lease. The `left` callback returns
   * the caller's remaining timeout and abort signal.
   */
  async use<Result>(left: () => Bounds, write: (lease: bigint) => Promise<Result>): Promise<Result> {
    const period = this.#present();
    // Apply the caller's timeout and abort signal only to this wait. The request for the lease must go on, because other callers share it.
    const lease = await bounded(this.#clock, left(), 'rejected', () => period.lease);
    try {
      return await write(lease);
    } catch (error) {
      // Retry only if the store no longer has the lease, for example because the cluster was restored from a backup.
      if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
      if (this.#period === period) this.#period = undefined;
      const next = this.#present();
      return await write(await bounded(this.#clock, left(), 'rejected', () => next.lease));
    }
  }

  #present(): Period {
    const nowMs = this.#clock.nowMs();
    if (this.#period !== undefined && nowMs < this.#period.endsMs) return this.#period;
    const granted = this.#leases.unused({ ttlMs: 2 * this.#leastMs, keepAlive: false });
    const period = { lease: granted.then(({ id }) => id), endsMs: nowMs + this.#leastMs };
    this.#period = period;
    period.lease.catch(() => {
      if (this.#period === period) this.#period = undefined;
    });
    return period;
  }
}
