/** Store operations with which a queue worker claims jobs and records their results. See queue.ts for the key layout. */
import { textOf } from '../arguments/values.js';
import { StoreError } from '../common/errors.js';
import { linked } from '../common/signals.js';
import type { KeyValue, Operation, OperationResult, TxnResult } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import type { Lease } from '../store/leases.js';
import type { Memory } from '../store/memory.js';
import { op, when } from '../store/operations.js';
import type { Txn } from '../store/txn.js';
import type { Codec } from './codecs.js';
import { isPassingSomeDay, persist } from './retry.js';

/** A job as it is stored. */
export interface StoredJob {
  readonly value: unknown;
  /** Number of attempts that failed, or whose process died. */
  readonly failures: number;
  /** Message of the last error. */
  readonly error?: string;
}

export interface WorkedQueue<Type> {
  readonly name: string;
  readonly codec: Codec<Type, Type>;
  readonly memory: Memory;
  readonly retryAfterMs: number;
  readonly attempts: number;
}

/** A job that a worker has claimed. */
export interface Claim {
  readonly id: string;
  readonly job: StoredJob;
  /** The key that marks the job as taken by this worker. */
  readonly key: string;
  /** Revision at which the worker claimed the job. */
  readonly revision: number;
}

/** Error messages stored with a job are truncated to this length. */
const ERROR_CHARS_MAX = 500;

export class Claims {
  readonly #store: BasicStore;
  readonly #queue: WorkedQueue<never>;

  constructor(store: BasicStore, queue: WorkedQueue<never>) {
    this.#store = store;
    this.#queue = queue;
  }

  /** Claims a job. Returns undefined if another worker claimed it first. Returns 'lost' if the lease no longer exists. */
  async take(id: string, lease: Lease): Promise<Claim | 'lost' | undefined> {
    const [at, claim, delay] = [this.#key('jobs', id), this.#key('claims', id), this.#key('delays', id)];
    const txn = this.#store
      .txn()
      .when(when.exists(at), when.absent(claim), when.absent(delay))
      .do(op.put(claim, this.#store.processName, { lease: lease.id }), op.get(claim), op.get(at))
      .otherwise(op.get(at), op.get(claim), op.get(at));
    const commit = (): Promise<TxnResult> => txn.commit({ signal: lease.signal });
    const ends = linked(lease.signal, this.#store.closed);
    let results: readonly OperationResult[];
    try {
      const taken = await persist(this.#store, ends.signal, commit, isPassingSomeDay);
      if (taken === undefined) return 'lost';
      results = taken.results;
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
      return 'lost';
    } finally {
      ends.end();
    }
    const [held, found] = [firstOf(results[1]), firstOf(results[2])];
    // This worker owns the job if the job's claim key is attached to this worker's lease. Do not rely on the transaction's `succeeded`
    // flag: the flag is false on a retry whose first attempt already claimed the job.
    if (found === undefined || held?.lease !== lease.id) return undefined;
    return { id, job: JSON.parse(textOf(found.value)) as StoredJob, key: claim, revision: held.createRevision };
  }

  /**
   * Counts the attempt as failed in advance, before the job runs. This way the attempt still counts if the job crashes the process. Returns
   * the revision of this write, or undefined if the job must not run.
   */
  async begin(claim: Claim): Promise<number | undefined> {
    const { id, job, revision } = claim;
    const at = this.#key('jobs', id);
    if (job.failures >= this.#queue.attempts) {
      await this.#endClaim(claim, op.delete(at), op.put(this.#key('failed', id), JSON.stringify(job)));
      return undefined;
    }
    const counted: StoredJob = { ...job, failures: job.failures + 1, error: 'the process ended before the job did' };
    const begun = await this.#surely(() =>
      this.#mine(id, revision)
        .do(op.put(at, JSON.stringify(counted)))
        .commit(),
    );
    return begun?.succeeded === true ? begun.revision : undefined;
  }

  /**
   * Deletes a completed job and records its id for deduplication. If this worker's claim on the job has expired, the call still succeeds
   * unless another worker has started the job. `begun` is the revision that begin() returned.
   */
  async done({ id, revision }: Claim, begun: number): Promise<void> {
    const [claimed, at] = [this.#key('claims', id), this.#key('jobs', id)];
    const isUntouched = [when.absent(claimed), when.modRevision(at, '=', begun)];
    const commit = (lease: bigint): Promise<TxnResult> => {
      const ended = [op.delete(at), op.put(this.#key('done', id), '', { lease })];
      const txn = this.#mine(id, revision).do(op.delete(claimed), ...ended);
      return txn.otherwise(op.txn(isUntouched, ended)).commit();
    };
    await this.#surely(() => this.#queue.memory.use(() => ({}), commit));
  }

  /** Puts a job back in the queue, without counting this attempt as a failure. */
  async giveBack(claim: Claim): Promise<void> {
    await this.#endClaim(claim, op.put(this.#key('jobs', claim.id), JSON.stringify(claim.job)));
  }

  /** Records a failed attempt. Schedules a retry, or marks the job as failed if no attempts remain. */
  async fail(claim: Claim, error: unknown): Promise<void> {
    const { id, job } = claim;
    const { attempts, retryAfterMs: ttlMs } = this.#queue;
    const message = (error instanceof Error ? error.message : String(error)).slice(0, ERROR_CHARS_MAX);
    const failed: StoredJob = { ...job, failures: job.failures + 1, error: message };
    const at = this.#key('jobs', id);
    if (failed.failures >= attempts) {
      await this.#endClaim(claim, op.delete(at), op.put(this.#key('failed', id), JSON.stringify(failed)));
      return;
    }
    const delay = ttlMs === 0 ? [] : [op.put(this.#key('delays', id), '', { ttlMs })];
    await this.#endClaim(claim, op.put(at, JSON.stringify(failed)), ...delay);
  }

  /** Tries to release this worker's claim on a job whose result could not be recorded. */
  async drop({ id, revision }: Claim): Promise<void> {
    await this.#mine(id, revision)
      .do(op.delete(this.#key('claims', id)))
      .commit()
      .catch(() => {});
  }

  async #endClaim({ id, revision }: Claim, ...operations: readonly Operation[]): Promise<void> {
    const ended = [op.delete(this.#key('claims', id)), ...operations];
    await this.#surely(() =>
      this.#mine(id, revision)
        .do(...ended)
        .commit(),
    );
  }

  /**
   * Retries a write until it succeeds or the store is closed. Continues after the worker stops, so that the results of its last jobs are
   * still recorded.
   */
  #surely<Result>(write: () => Promise<Result>): Promise<Result | undefined> {
    return persist(this.#store, this.#store.closed, write, isPassingSomeDay);
  }

  /** Starts a transaction that takes effect only if this worker still holds its claim on the job. */
  #mine(id: string, revision: number): Txn {
    return this.#store.txn().when(when.createRevision(this.#key('claims', id), '=', revision));
  }

  #key(kind: string, id: string): string {
    return `${this.#queue.name}/${kind}/${id}`;
  }
}

function firstOf(result: OperationResult | undefined): KeyValue | undefined {
  return result?.kind === 'range' ? result.keyValues[0] : undefined;
}
