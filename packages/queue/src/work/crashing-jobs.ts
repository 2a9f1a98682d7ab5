/**
 * Handles the jobs that have crashed so often that they must run alone (isolation.ts).
 *
 * A busy worker declines such a job, so that it gets healthy jobs, and any idle process can take the crashing one. The
 * worker then drains its process for one such job at a time, and accepts it again. A key in the store lets only one
 * process drain for each job.
 */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { retryUntilAborted } from '@quorate/recipes/common/retry';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import type { Lease } from '@quorate/store/leases/leases';
import type { QueueKeys } from '../common/keys.js';
import { Isolation, type IsolationWorker } from './isolation.js';
import type { Offers } from './offers.js';

/** Milliseconds before a worker tries again, if another process is draining to run the same job alone. */
const RETRY_MS = 5_000;

interface IsolationTarget {
  readonly id: string;
  /** Deletes the key that keeps other processes from draining for this job. */
  readonly unlock: (() => void) | undefined;
}

export class CrashingJobs {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #worker: IsolationWorker;
  readonly #offers: Offers;
  readonly #isolation: Isolation;
  /** The ids of the crashing jobs that the worker has declined, in the order in which it tries them. */
  readonly #declined = new Set<string>();
  /** The job that will run alone once the process is drained. */
  #target: IsolationTarget | undefined;
  #isPausing = false;

  constructor(store: BasicStore, keys: QueueKeys, worker: IsolationWorker, offers: Offers) {
    this.#store = store;
    this.#keys = keys;
    this.#worker = worker;
    this.#offers = offers;
    this.#isolation = Isolation.of(store);
  }

  decline(id: string): void {
    this.#declined.add(id);
    this.#offers.decline(id);
  }

  /** Forgets a job that has changed. Another worker has probably claimed it. */
  forget(id: string): void {
    if (this.#declined.delete(id)) this.#offers.accept(id);
    if (this.#target?.id === id) this.#isolation.withdraw(this.#worker);
  }

  /** Call this for a new dispatcher, which knows of no declined job. */
  forgetAll(): void {
    this.#declined.clear();
    this.#isolation.withdraw(this.#worker);
  }

  /** Takes the next step towards running a declined job alone. */
  advanceIsolation(lease: Lease): void {
    const isolation = this.#isolation;
    if (this.#target !== undefined && !isolation.isRequestedBy(this.#worker)) {
      this.#target.unlock?.();
      this.#target = undefined;
    }
    const [id] = this.#declined;
    if (id !== undefined && isolation.mayRequest && (isolation.isIdle || !this.#isPausing)) {
      this.#target = { id, unlock: isolation.isIdle ? undefined : this.#lock(id, lease) };
      isolation.request(this.#worker);
    }
    if (this.#target !== undefined && isolation.isDrainedFor(this.#worker) && this.#declined.delete(this.#target.id)) {
      this.#offers.accept(this.#target.id);
    }
  }

  /**
   * Begins to write the job's `clearing` key, and returns the function that deletes it. After an error, two processes
   * may drain for one job.
   */
  #lock(id: string, lease: Lease): () => void {
    const store = this.#store;
    const [key, owner] = [this.#keys.clearing(id), String(lease.id)];
    const locking = commitWithReserve(store, [when.absent(key)], [op.put(key, owner, { lease: lease.id })]).then(
      ({ succeeded }) => succeeded,
      () => true,
    );
    void locking.then((mayHold) => mayHold || this.#backOff(id));
    const unlock = (): Promise<unknown> => commitWithReserve(store, [when.value(key, '=', owner)], [op.delete(key)]);
    // A key that cannot be deleted ends with the lease.
    return () =>
      void locking.then((mayHold) => mayHold && retryUntilAborted(store, lease.signal, unlock)).catch(() => {});
  }

  #backOff(id: string): void {
    if (this.#target?.id !== id || !this.#declined.delete(id)) return;
    this.#declined.add(id);
    this.#isolation.withdraw(this.#worker);
    this.#isPausing = true;
    const resume = (): void => {
      this.#isPausing = false;
      this.#worker.fill();
    };
    this.#store.clock.after(RETRY_MS, resume, true);
  }
}
