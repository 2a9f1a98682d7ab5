/** A worker's lease, which all its claims share, and the key that shows the worker to people. */

import { commitWithReserve, leasesWithReserve } from '@quorate/recipes/common/reserve';
import { onAbort } from '@quorate/runtime/on-abort';
import { op } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { linkSignals } from '@quorate/store/common/signals';
import type { Lease } from '@quorate/store/leases/leases';
import type { QueueSettings, QueueWorker } from '../common/options.js';
import { register } from '../common/registry.js';
import type { Claims } from './claims.js';

interface WorkerLeaseDependencies {
  readonly store: BasicStore;
  readonly queue: Omit<QueueSettings<never>, 'codec'>;
  readonly claims: Claims;
}

export class WorkerLease {
  readonly #deps: WorkerLeaseDependencies;
  readonly #worker: QueueWorker;
  /** The latest lease, which may have ended. */
  #latestLease: Lease | undefined;
  #usableLease: Lease | undefined;
  #endHold: () => void = () => {};

  constructor(deps: WorkerLeaseDependencies, options: Pick<QueueWorker, 'parallel' | 'ttlMs'>) {
    const { attempts, retryAfterMs, retryAfterMaxMs, keepFailedMs, keepDoneMs } = deps.queue;
    const { processName: process, clock } = deps.store;
    this.#deps = deps;
    this.#worker = {
      process,
      startedAt: clock.dateMs(),
      ...options,
      attempts,
      retryAfterMs,
      retryAfterMaxMs,
      keepFailedMs,
      keepDoneMs,
    };
  }

  /** The lease for new claims; undefined while the worker has none. */
  get lease(): Lease | undefined {
    return this.#usableLease?.signal.aborted === false ? this.#usableLease : undefined;
  }

  /**
   * Holds a lease until the signal is aborted, and takes a new one whenever the lease is lost. `held` ends with each
   * lease.
   */
  async keep(signal: AbortSignal, onLease: (lease: Lease, held: AbortSignal) => void): Promise<void> {
    const { store, queue, claims } = this.#deps;
    const { ttlMs } = this.#worker;
    while (!signal.aborted) {
      const lease =
        this.lease ??
        (await claims.writer.withRetries(signal, () => leasesWithReserve(store).unused({ ttlMs, signal })));
      if (lease === undefined) return;

      this.#latestLease = lease;
      const held = linkSignals(signal, lease.signal);
      this.#endHold = () => held.abort();
      try {
        // The previous release's remove() needs `endsKeptTurns`, or it frees a group's lock while the job still runs.
        const record = JSON.stringify({ ...this.#worker, rateLimit: queue.rateLimit, endsKeptTurns: true });
        const put = op.put(queue.keys.worker(lease.id), record, { lease: lease.id });
        await claims.writer.withRetries(held.signal, () =>
          commitWithReserve(store, [], [put], [], { signal: held.signal }),
        );

        this.#usableLease = lease;
        onLease(lease, held.signal);
        await register(store, queue.keys.name, { signal: held.signal });
        await new Promise<void>((resolve) => void onAbort(held.signal, resolve));
      } catch (error) {
        if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
        this.#usableLease = undefined;
      } finally {
        held.end();
      }
    }
  }

  /** Writes the worker's settings again, and calls `onLease` again with the same lease. */
  announce(): void {
    this.#endHold();
  }

  /** Reports that the store does not know a lease. The lease's own signal says so only after its next renewal. */
  onLeaseLost(lease: Lease): void {
    if (lease !== this.#usableLease) return;
    this.#usableLease = undefined;
    this.#endHold();
  }

  /** Revokes the lease, or in an outage waits until it expires. Call it once the worker's results are recorded. */
  async end(): Promise<void> {
    await this.#latestLease?.revoke({ signal: this.#latestLease.signal }).catch(() => {});
  }
}
