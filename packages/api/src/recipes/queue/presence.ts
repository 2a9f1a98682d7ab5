/** A worker's lease, which all its claims share, and the key that shows the worker to people. */
import { StoreError } from '../../common/errors.js';
import { linked, onAbort } from '../../common/signals.js';
import type { BasicStore } from '../../store/basic-store.js';
import type { Lease } from '../../store/leases.js';
import { op } from '../../store/operations.js';
import { commit, leasesOf } from '../reserve.js';
import type { Claims } from './claims.js';
import type { WorkedQueue } from './options.js';
import { register } from './registry.js';

/** A running call of work(), with its settings. */
export interface QueueWorker {
  /** Host name and process id. */
  readonly process: string;
  /** Time at which work() was called, in milliseconds since 1970. */
  readonly startedAt: number;
  readonly parallel: number;
  readonly ttlMs: number;
  readonly attempts: number;
  readonly retryAfterMs: number;
  readonly retryAfterMaxMs: number;
  readonly keepFailedMs?: number | undefined;
  readonly keepDoneMs?: number | undefined;
  readonly rateLimit?: { readonly count: number; readonly perMs: number } | undefined;
}

interface Owner {
  readonly store: BasicStore;
  readonly queue: Omit<WorkedQueue<never>, 'codec'>;
  readonly claims: Claims;
}

export class Presence {
  readonly #owner: Owner;
  readonly #worker: QueueWorker;
  /** The latest lease, which may have ended. */
  #granted: Lease | undefined;
  #usable: Lease | undefined;
  #renew: () => void = () => {};

  constructor(owner: Owner, options: Pick<QueueWorker, 'parallel' | 'ttlMs'>) {
    const { attempts, retryAfterMs, retryAfterMaxMs, keepFailedMs, keepDoneMs, rateLimit } = owner.queue;
    const { processName: process, clock } = owner.store;
    this.#owner = owner;
    this.#worker = {
      process,
      startedAt: clock.dateMs(),
      ...options,
      attempts,
      retryAfterMs,
      retryAfterMaxMs,
      keepFailedMs,
      keepDoneMs,
      rateLimit,
    };
  }

  /** The lease for new claims; undefined while the worker has none. */
  get lease(): Lease | undefined {
    return this.#usable?.signal.aborted === false ? this.#usable : undefined;
  }

  /** Holds a lease until the signal is aborted, and takes a new one whenever the lease is lost. `held` ends with each lease. */
  async keep(signal: AbortSignal, onLease: (lease: Lease, held: AbortSignal) => void): Promise<void> {
    const { store, queue, claims } = this.#owner;
    const { ttlMs } = this.#worker;
    while (!signal.aborted) {
      const lease = await claims.persist(signal, () => leasesOf(store).unused({ ttlMs, signal }));
      if (lease === undefined) return;
      this.#granted = lease;
      const held = linked(signal, lease.signal);
      this.#renew = () => held.abort();
      try {
        const record = JSON.stringify({ ...this.#worker, endsKeptTurns: true });
        const put = op.put(queue.keys.worker(lease.id), record, { lease: lease.id });
        await claims.persist(held.signal, () => commit(store, [], [put], [], { signal: held.signal }));
        this.#usable = lease;
        onLease(lease, held.signal);
        await register(store, queue.keys.name, { signal: held.signal });
        await new Promise<void>((resolve) => void onAbort(held.signal, resolve));
      } catch (error) {
        if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
      } finally {
        held.end();
      }
    }
  }

  /** Reports that the store does not know a lease. The lease's own signal says so only after its next renewal. */
  lose(lease: Lease): void {
    if (lease !== this.#usable) return;
    this.#usable = undefined;
    this.#renew();
  }

  /** Ends the lease. Call it once the worker's results are recorded. */
  async end(): Promise<void> {
    await this.#granted?.revoke().catch(() => {});
  }
}
