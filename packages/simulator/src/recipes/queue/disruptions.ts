/**
 * Records the disruptions of a worker process that the queue may rightly count as a crash. The store cannot distinguish
 * a dead worker from one that is paused or cut off. A deploy is not a disruption, and neither is a single failed call
 * that the worker has time to retry.
 */
import { Store, StoreError } from '@quorate/api';
import { onAbort } from '@quorate/runtime/on-abort';
import type { ProgramEnvironment } from '../client-processes.js';

/** A call that takes more milliseconds than this counts as a disruption. */
const SLOW_CALL_MS = 500;
/** Milliseconds within which a worker retries a call after its first failure. */
const RETRY_WITHIN_MS = 100;

export class Disruptions {
  readonly #env: ProgramEnvironment;
  readonly #pending = new Set<{ readonly begunMs: number }>();
  /** The times at which calls have failed. */
  readonly #failures: number[] = [];
  /** Time at which the last disruption ends. */
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(env: ProgramEnvironment, store: Store) {
    this.#env = env;
    const backend = Store.backendOf(store);
    const { leases } = backend;
    backend.txn = this.#instrument(backend.txn.bind(backend));
    backend.range = this.#instrument(backend.range.bind(backend));

    const grant = leases.grant.bind(leases);
    leases.grant = this.#instrument(async (...given: Parameters<typeof grant>) => {
      const lease = await grant(...given);
      // Renewals bypass the backend, so their failure shows only as the loss of the lease.
      onAbort(lease.signal, () => {
        if (!store.closed.aborted) this.add();
      });
      return lease;
    });
  }

  /** Records a disruption that begins now. */
  add(forMs = 0): void {
    this.#untilMs = Math.max(this.#untilMs, this.#env.nowMs() + forMs);
  }

  /** Call this when close() has returned. Its timeout may have cut a write short. */
  onClosed(): void {
    if (this.#pending.size > 0 || this.#failuresSince(this.#env.nowMs() - RETRY_WITHIN_MS) > 0) this.add();
  }

  hasAnySince(sinceMs: number): boolean {
    const isWaiting = [...this.#pending].some(({ begunMs }) => this.#env.nowMs() - begunMs > SLOW_CALL_MS);
    return isWaiting || this.#untilMs >= sinceMs || this.#failuresSince(sinceMs) > 1;
  }

  #failuresSince(sinceMs: number): number {
    return this.#failures.filter((atMs) => atMs >= sinceMs).length;
  }

  #instrument<Given extends unknown[], Result>(call: (...given: Given) => Promise<Result>): typeof call {
    const { nowMs } = this.#env;
    return async (...given) => {
      const pending = { begunMs: nowMs() };
      this.#pending.add(pending);

      try {
        return await call(...given);
      } catch (error) {
        this.#failures.push(nowMs());
        // A member may have forwarded a job claim before it failed. That claim may commit after the worker last checked
        // its claims.
        if (error instanceof StoreError && error.code === 'outcome-unknown') this.add();
        throw error;
      } finally {
        this.#pending.delete(pending);
        if (nowMs() - pending.begunMs > SLOW_CALL_MS) this.add();
      }
    };
  }
}
