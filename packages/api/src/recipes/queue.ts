/**
 * Queues: each job is handled by one process, and is requeued if that process dies.
 *
 * A job is a key. The job is ready to run when it has neither a claim key nor a delay key:
 *
 *     <queue>/jobs/<id>     the job's value and its number of failed attempts
 *     <queue>/claims/<id>   a worker is running the job; expires with the worker's lease
 *     <queue>/delays/<id>   the job is delayed; expires when the delay is over
 *     <queue>/failed/<id>   all attempts have failed
 *     <queue>/done/<id>     the job is done; kept for `rememberMs` to detect duplicate ids
 *
 * If a worker is paused for too long, a second worker may run the same job at the same time. To be safe, a handler should stop when its
 * `signal` is aborted, and pass `fence: job` to its writes.
 */

import { CALL, type CallOptions } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { textOf } from '../arguments/values.js';
import { budget } from '../common/bounds.js';
import { octets } from '../common/octets.js';
import type { KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import { Memory } from '../store/memory.js';
import { op, when } from '../store/operations.js';
import { asJson, type Codec, checkedBy, type Schema } from './codecs.js';
import type { StoredJob } from './queue-claims.js';
import { type JobWork, type WorkOptions, work } from './queue-worker.js';
import { certain } from './retry.js';
import { standardSchema } from './schemas.js';

export interface QueueOptions<Type> {
  /** Schema that validates each job's value, both when the job is added and before it runs. Default: any JSON. */
  readonly schema?: Schema<Type>;
  /** Pause before a job that has failed is tried again, in milliseconds. Default: 10,000. */
  readonly retryAfterMs?: number;
  /** Maximum attempts per job. Jobs that use up their attempts are listed by failed(). Default: 5. */
  readonly attempts?: number;
  /** How long the ids of completed jobs are kept for deduplication, in milliseconds. Default: one hour. */
  readonly rememberMs?: number;
}

export interface NewJobOptions extends CallOptions {
  /**
   * An id for deduplication: adding another job with the same id has no effect. After the job is done, the id is remembered for at least
   * `rememberMs` and at most twice as long. Default: a random UUID.
   */
  readonly id?: string;
  /** Delay in milliseconds before the job may start. On etcd, the delay is rounded up to whole seconds. */
  readonly delayMs?: number;
}

/** A job that failed on every attempt. */
export interface FailedJob<Type> {
  readonly id: string;
  readonly value: Type;
  /** Message of the last error. */
  readonly error: string;
}

const QUEUE: Table<QueueOptions<unknown>> = {
  schema: standardSchema,
  retryAfterMs: checks.storedTime(0),
  attempts: checks.integer(1),
  rememberMs: checks.storedTime(1_000),
};
const ADD: Table<NewJobOptions> = { ...CALL, id: checks.name, delayMs: checks.storedTime(0) };

const HOUR_MS = 3_600_000;

export class Queue<Type> {
  readonly #store: BasicStore;
  readonly #name: string;
  readonly #codec: Codec<Type, Type>;
  readonly #options: { readonly retryAfterMs: number; readonly attempts: number };
  readonly #memory: Memory;

  /** Created by Store.queue(). */
  constructor(store: BasicStore, name: string, options?: QueueOptions<Type>) {
    const {
      schema,
      retryAfterMs = 10_000,
      attempts = 5,
      rememberMs = HOUR_MS,
    } = checks.optionsOf('queue', options, QUEUE);
    this.#store = store;
    this.#name = checks.name('name', name);
    this.#codec = schema === undefined ? asJson() : (checkedBy(schema) as Codec<Type, Type>);
    this.#options = { retryAfterMs, attempts };
    this.#memory = new Memory(store.leases, store.clock, rememberMs);
  }

  /** Adds a job. `added` is false if a job with this id already exists or was recently completed. */
  async add(value: Type, options?: NewJobOptions): Promise<{ readonly id: string; readonly added: boolean }> {
    const { id: given, delayMs = 0, ...call } = checks.optionsOf('add', options, ADD);
    const id = given ?? crypto.randomUUID();
    const content = textOf(octets(await this.#codec.encode(value)));
    const job: StoredJob = { value: JSON.parse(content), failures: 0 };
    const [at, delay] = [this.#key('jobs', id), this.#key('delays', id)];
    const left = budget(this.#store.clock, call);
    const operations = [op.put(at, JSON.stringify(job))];
    if (delayMs > 0) operations.push(op.put(delay, '', { ttlMs: delayMs }));
    const absent = ['jobs', 'done', 'failed'].map((kind) => when.absent(this.#key(kind, id)));
    const txn = this.#store
      .txn()
      .when(...absent)
      .do(...operations);
    // The job id makes the transaction idempotent, so it is safe to retry after a lost response.
    const { result, isRepeated } = await certain(() => txn.commit(left()));
    const added = result.succeeded || (isRepeated && given === undefined);
    return { id, added };
  }

  /**
   * Processes jobs, up to `parallel` at a time, until the signal is aborted. A job is done when `handler` returns, and is retried later if
   * `handler` throws. Resolves once the worker has stopped and its running jobs have finished.
   */
  async work(handler: JobWork<Type>, options?: WorkOptions): Promise<void> {
    const queue = { name: this.#name, codec: this.#codec, memory: this.#memory, ...this.#options };
    await this.#store.task(work(this.#store, queue, handler, options));
  }

  /** Returns the jobs that failed on every attempt. */
  async failed(options?: CallOptions): Promise<readonly FailedJob<Type>[]> {
    const call = checks.optionsOf('failed', options, CALL);
    const prefix = this.#key('failed', '');
    const { keyValues } = await this.#store.kv.range({ prefix, ...call });
    return keyValues.map(({ key, value }: KeyValue) => {
      const job = JSON.parse(textOf(value)) as StoredJob;
      return { id: textOf(key).slice(prefix.length), value: job.value as Type, error: job.error ?? '' };
    });
  }

  /** Requeues a failed job and resets its attempt count. Returns false if no failed job has this id. */
  async retry(id: string, options?: CallOptions): Promise<boolean> {
    const left = budget(this.#store.clock, checks.optionsOf('retry', options, CALL));
    const at = this.#key('failed', checks.name('id', id));
    const found = await this.#store.kv.get(at, left());
    if (found === undefined) return false;
    const job: StoredJob = { ...(JSON.parse(textOf(found.value)) as StoredJob), failures: 0 };
    const { succeeded } = await this.#store
      .txn()
      .when(when.modRevision(at, '=', found.modRevision))
      .do(op.delete(at), op.put(this.#key('jobs', id), JSON.stringify(job)))
      .commit(left());
    return succeeded;
  }

  #key(kind: string, id: string): string {
    return `${this.#name}/${kind}/${id}`;
  }
}
