/** A queue worker, which claims and runs jobs. See queue.ts for the key layout. */

import { CALL } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { textOf } from '../arguments/values.js';
import { octets } from '../common/octets.js';
import { type Linked, linked } from '../common/signals.js';
import type { KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import type { Lease } from '../store/leases.js';
import { deadlineOf } from './deadline.js';
import { type Change, follow, idOf, type State } from './follow.js';
import { type Claim, Claims, type WorkedQueue } from './queue-claims.js';
import { isPassingSomeDay, persist, warn } from './retry.js';

/** One attempt at a job. Pass this object as a write's `fence` option, so that the write fails if this worker has lost the job. */
export interface Job<Type> {
  readonly id: string;
  readonly value: Type;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** Key of this worker's claim on the job. */
  readonly key: string;
  /** Revision at which the job was claimed. Increases with each attempt, so it can serve as a fencing token. */
  readonly revision: number;
}

export interface WorkOptions {
  /** Number of jobs that this process works on at the same time. Default: 1. */
  readonly parallel?: number;
  /** If this process dies, other workers take over its jobs after this many milliseconds. Default: 10,000. */
  readonly ttlMs?: number;
  /**
   * Timeout in milliseconds for the first contact with the store. During later outages, the worker waits indefinitely. Default: no
   * timeout.
   */
  readonly deadlineMs?: number;
  /** Abort this signal to stop the worker. If a handler throws after the abort, its job is requeued without using up an attempt. */
  readonly signal?: AbortSignal;
}

/** Job handler. `signal` is aborted when the worker loses its claim on the job or is stopping. */
export type JobWork<Type> = (job: Job<Type>, context: { readonly signal: AbortSignal }) => unknown;

const WORK: Table<WorkOptions> = { parallel: checks.integer(1), ttlMs: checks.storedTime(1), ...CALL };

export async function work<Type>(
  store: BasicStore,
  queue: WorkedQueue<Type>,
  handler: JobWork<Type>,
  options?: WorkOptions,
): Promise<void> {
  const { parallel = 1, ttlMs = 10_000, signal, deadlineMs } = checks.optionsOf('work', options, WORK);
  const run = checks.callback<JobWork<Type>>()('handler', handler);
  const ends = linked(signal, store.closing);
  const deadline = deadlineOf(store, queue.name, ends, deadlineMs);
  try {
    await new Worker(store, queue, run, { parallel, ttlMs }, ends).run(deadline.clear);
    deadline.throwIfMissed();
  } finally {
    deadline.clear();
    ends.end();
  }
}

/**
 * Upper limit for the number of ready jobs that a worker skips when it picks a job. To avoid contention, a worker skips more jobs each time
 * that it loses a job to another worker.
 */
const SKIPPED_MAX = 64;

class Worker<Type> {
  readonly #store: BasicStore;
  readonly #queue: WorkedQueue<Type>;
  readonly #handler: JobWork<Type>;
  readonly #options: { readonly parallel: number; readonly ttlMs: number };
  readonly #ends: Linked;
  readonly #claims: Claims;
  /** Ids of the jobs that are ready to run (neither claimed nor delayed), in queue order. */
  readonly #waiting = new Set<string>();
  /** Jobs that this worker is claiming or running, by id. */
  readonly #running = new Map<string, Promise<void>>();
  /** Maps each job id to the revision at which this worker last claimed the job. An entry is removed when its job is deleted. */
  readonly #claimed = new Map<string, number>();
  /** The queue's keys as last reported by the watch. */
  #state: State = new Map();
  /** Id of the lease used in this worker's latest claim attempt. */
  #leaseId: bigint | undefined;
  #lease: Promise<Lease | undefined> | undefined;
  /** Leases that the store has reported as not found. Such a report can arrive before the lease's own signal is aborted. */
  readonly #lost = new WeakSet<Lease>();
  /**
   * This worker picks its next job by skipping a random number of ready jobs, at most this many. Skipping keeps workers from all competing
   * for the first job.
   */
  #skipped = 0;
  #problem: { readonly error: unknown } | undefined;

  constructor(
    store: BasicStore,
    queue: WorkedQueue<Type>,
    handler: JobWork<Type>,
    options: { readonly parallel: number; readonly ttlMs: number },
    ends: Linked,
  ) {
    this.#store = store;
    this.#queue = queue;
    this.#handler = handler;
    this.#options = options;
    this.#ends = ends;
    this.#claims = new Claims(store, queue as WorkedQueue<never>);
  }

  /**
   * Runs jobs until the worker is stopped. Calls `reached` each time data about the queue arrives, which shows that the store is reachable.
   */
  async run(reached: () => void): Promise<void> {
    const { signal } = this.#ends;
    try {
      for await (const change of follow(this.#store, { prefix: `${this.#queue.name}/` }, { signal, keysOnly: true })) {
        reached();
        this.#see(change);
        this.#begin();
      }
    } finally {
      this.#ends.abort();
      await Promise.all(this.#running.values());
      const lease = await this.#lease;
      await lease?.revoke().catch(() => {});
    }
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  /** Updates the set of ready jobs, which are those neither claimed nor delayed. */
  #see({ state, events }: Change): void {
    const prefix = `${this.#queue.name}/`;
    this.#state = state;
    const changed = events?.map(({ keyValue }) => keyValue) ?? inOrder(state.values());
    if (events === undefined) {
      this.#waiting.clear();
      this.#claimed.clear();
    }
    for (const { key } of changed) {
      const [, id] = /^(?:jobs|claims|delays)\/([^]+)$/.exec(textOf(key).slice(prefix.length)) ?? [];
      if (id !== undefined) this.#review(id);
    }
  }

  #review(id: string): void {
    const find = (kind: string): KeyValue | undefined =>
      this.#state.get(idOf(octets(`${this.#queue.name}/${kind}/${id}`)));
    const [job, claim] = [find('jobs'), find('claims')];
    if (job === undefined) this.#claimed.delete(id);
    // Also treat a job as ready if this worker owns it without having started it, because no other worker can run that job. This happens
    // when a request to claim the job times out at the worker but succeeds in the store.
    const isFree =
      claim === undefined || (claim.lease === this.#leaseId && claim.createRevision > (this.#claimed.get(id) ?? 0));
    if (job !== undefined && isFree && find('delays') === undefined) this.#waiting.add(id);
    else this.#waiting.delete(id);
  }

  #begin(): void {
    while (this.#running.size < this.#options.parallel && !this.#ends.signal.aborted) {
      const id = this.#next();
      if (id === undefined) return;
      this.#waiting.delete(id);
      const running = this.#do(id)
        .catch((error: unknown) => {
          this.#problem ??= { error };
          this.#ends.abort();
        })
        .finally(() => {
          this.#running.delete(id);
          this.#begin();
        });
      this.#running.set(id, running);
    }
  }

  #next(): string | undefined {
    let left = Math.floor(this.#store.random() * (this.#skipped + 1));
    let last: string | undefined;
    for (const id of this.#waiting) {
      // Skip jobs that this worker is already running. A lagging watch can report such a job as ready, and the worker would then start the
      // job a second time.
      if (this.#running.has(id)) continue;
      last = id;
      if (left === 0) break;
      left -= 1;
    }
    return last;
  }

  async #do(id: string): Promise<void> {
    const lease = await this.#leased();
    if (lease === undefined) return;
    this.#leaseId = lease.id;
    const claim = await this.#claims.take(id, lease);
    if (claim === 'lost') {
      // The store no longer has this worker's lease, so the job could not be claimed. Put the job back in the ready list; the next attempt
      // requests a new lease.
      this.#lost.add(lease);
      this.#waiting.add(id);
      return;
    }
    this.#skipped = claim === undefined ? Math.min(2 * this.#skipped + 1, SKIPPED_MAX) : 0;
    if (claim === undefined) return;
    this.#claimed.set(id, claim.revision);
    if (this.#waiting.has(id)) this.#review(id);
    const ends = linked(lease.signal, this.#ends.signal);
    try {
      await this.#attempt(claim, ends.signal);
    } catch (error) {
      warn(`the job ${id} of ${this.#queue.name} could not be recorded`, error);
      await this.#claims.drop(claim);
    } finally {
      ends.end();
    }
  }

  async #attempt(claim: Claim, signal: AbortSignal): Promise<void> {
    const { id, job, key, revision } = claim;
    const begun = await this.#claims.begin(claim);
    if (begun === undefined) return;
    try {
      // Do not start the handler if the signal is already aborted. The signal would fire no further `abort` event, so the handler could
      // wait forever for one.
      signal.throwIfAborted();
      const value = await this.#queue.codec.decode(octets(JSON.stringify(job.value)));
      await this.#handler({ id, value, attempt: job.failures + 1, key, revision }, { signal });
    } catch (error) {
      // An error after an abort is not a job failure: handlers often throw when their signal fires.
      await (signal.aborted ? this.#claims.giveBack(claim) : this.#claims.fail(claim, error));
      return;
    }
    await this.#claims.done(claim, begun);
  }

  /** Returns the lease shared by all of this worker's claims. Requests a new lease if the previous lease has ended. */
  async #leased(): Promise<Lease | undefined> {
    const present = await this.#lease;
    if (present !== undefined && !this.#hasEnded(present)) return present;
    const { signal } = this.#ends;
    const { ttlMs } = this.#options;
    // Request a new lease only if no concurrent call has done so during the await above.
    if (this.#lease === undefined || (await this.#lease) === present) {
      this.#lease = persist(this.#store, signal, () => this.#store.leases.unused({ ttlMs, signal }), isPassingSomeDay);
    }
    return await this.#lease;
  }

  #hasEnded(lease: Lease): boolean {
    return lease.signal.aborted || this.#lost.has(lease);
  }
}

function inOrder(keyValues: Iterable<KeyValue>): readonly KeyValue[] {
  return [...keyValues].toSorted((one, other) => one.createRevision - other.createRevision);
}
