/** Implements the Backend of @quorate/store on top of a member's executor. */

import { hostname } from 'node:os';
import {
  type Backend,
  type Bytes,
  bounded,
  type CallOptions,
  type Clock,
  type DeleteResult,
  type GetOptions,
  type KeyRange,
  type KeyValue,
  LeaseKeeper,
  type Outcome,
  type PutResult,
  type RangeResult,
  STORE_CLOSED,
  StoreError,
  systemClock,
  type TxnResult,
  type WatchBatch,
  type WatchSettings,
} from '@quorate/api';
import type { MessageInit, RangeRequest, TxnRequest } from '@quorate/proto';
import { hasOperations, isSerializable } from '@quorate/proto/txn-parts';
import { type Result, resultsMaxOf } from '@quorate/replica';
import {
  type Command,
  isReadOnly,
  type LongResponse,
  NO_LEASE,
  type PutOperation,
  putOf,
  type RangeOperation,
  type Response,
  rangeOf,
  StoreCodecError,
  type TxnOperation,
  withExclusionPrefixes,
} from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { invalid, tagAsDeduplicated, withBucketWait } from '@quorate/store/common';
import type { PlainPutOptions } from '@quorate/store/internal';
import { machineMemory, quotaOptions } from '../member/arguments/memory-quota.js';
import { type Consistency, type Limits } from '../member/interface/api.js';
import { callError, toError } from '../member/interface/member-errors.js';
import { expectResponse, storeError, toKey } from '../member/key-value.js';
import { uncheckedStoreOf } from '../member/privileged-executor.js';
import type { ServedExecutor } from '../member/user-executor.js';
import type { CallRetrier } from './call-retrier.js';
import { hasCreated, withoutPrevious } from './created.js';
import { EventLoopYielder } from './event-loop-yielder.js';
import { leaseCallsOf } from './leases.js';
import { type CheckSlice, longResultOf, readRangeInSlices } from './long-results.js';
import { randomLeaseId, sharedLeaseIds, updateOf } from './put-updates.js';
import { keyOf, keyValueOf, rangeEndOf, rangeOperation, resultOf, txnOperation } from './requests.js';
import { watchOf } from './watch.js';

export interface MemberBackendOptions {
  readonly clock: Clock;
  /** Name that identifies this process to other processes. */
  readonly name?: string;
  /** Source of random numbers, for example for retry jitter. Default: Math.random. */
  readonly random?: () => number;
  /** The member's `requestTimeoutMs`, within which a recipe repeats a write. @internal */
  readonly callTimeoutMs?: number;
  /** Generates lease ids. Default: random ids. */
  readonly newLeaseId?: () => bigint;
  /** Whether the order of responses must not depend on real time, as in a test store. Default: false. */
  readonly isSimulated?: boolean;
  /**
   * Runs synchronously with each range read and read-only transaction, before anything is copied. It may throw to
   * refuse the read.
   */
  readonly checkRead?: (operation: RangeOperation | TxnOperation) => void;
  /** The limits that each put must respect. Default: none. */
  readonly limits?: Limits | undefined;
  /** Retries calls while the cluster has no leader. @internal */
  readonly repeated?: CallRetrier | undefined;
  /** Returns the error of a member that has stopped by itself. @internal */
  readonly haltError?: (() => Error | undefined) | undefined;
  /** The absolute path of the member's data directory, if it has one. @internal */
  readonly dir?: string | undefined;
  /** The URL of the bucket that the store lives in, if it does. @internal */
  readonly bucketUrl?: string | undefined;
  /** See Backend. @internal */
  readonly bucketWait?: Backend['bucketWait'];
}

export class MemberBackend implements Backend {
  readonly clock: Clock;
  readonly name: string;
  readonly leases: LeaseKeeper;
  readonly random: () => number;
  readonly callTimeoutMs: number | undefined;
  /** @internal */
  readonly isMember: boolean = true;
  /** Number of gets and ranges, for the metrics. */
  readonly reads: { total: number };
  /** @internal */
  stopError: Backend['stopError'];
  /** @internal */
  readonly bucketWait: Backend['bucketWait'];
  readonly #executor: ServedExecutor;
  readonly #newLeaseId: () => bigint;
  readonly #yielder: EventLoopYielder | undefined;
  readonly #checkRead: MemberBackendOptions['checkRead'];
  readonly #limits: Limits | undefined;
  readonly #retrier: CallRetrier | undefined;
  readonly #haltError: MemberBackendOptions['haltError'];
  readonly #closed = new AbortController();

  constructor(executor: ServedExecutor, options: MemberBackendOptions, reads: { total: number } = { total: 0 }) {
    const { clock, name = `${hostname()}/${process.pid}`, random = Math.random, newLeaseId = randomLeaseId } = options;

    this.clock = clock;
    this.name = name;
    this.random = random;
    this.callTimeoutMs = options.callTimeoutMs;
    this.bucketWait = options.bucketWait;
    this.reads = reads;
    this.#executor = executor;
    this.#checkRead = options.checkRead;
    this.#limits = options.limits;
    this.#newLeaseId = newLeaseId;
    this.#haltError = options.haltError;
    this.#retrier = options.repeated;
    this.#yielder = options.isSimulated === true ? undefined : new EventLoopYielder();

    const deps = {
      write: (operation: Command['operation'], call: CallOptions) => this.#write(operation, call, throwIfError),
      catchUp: (call: CallOptions) => this.#catchUp('linearizable', call),
    };
    const isElsewhere = clock === systemClock ? () => executor.hasPeers === true : undefined;
    this.leases = new LeaseKeeper(clock, { ...leaseCallsOf(deps, executor, newLeaseId), isElsewhere });
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** `failure` is the error of a member that has stopped by itself. */
  end(failure?: StoreError): void {
    this.leases.close(failure);
    this.#closed.abort(failure ?? STORE_CLOSED);
  }

  /** @internal */
  async quota(): Promise<{ bytesUsed: number; historyBytes: number; bytesMax: number }> {
    return { ...this.#executor.quota(), historyBytes: this.#executor.store().historyBytes };
  }

  /** @internal */
  async dateOf(revision: number): Promise<number | undefined> {
    return this.#executor.store().dates?.dateOf(revision);
  }

  /** @internal */
  readSource(): unknown {
    return uncheckedStoreOf(this.#executor);
  }

  async get(key: Bytes, options: GetOptions): Promise<KeyValue | undefined> {
    const at = toKey('key', key);
    const { revision, consistency = 'linearizable' } = options;
    await this.#catchUp(consistency, options);
    this.reads.total += 1;
    const store = this.#executor.store();
    const found =
      revision === undefined
        ? store.get(at)
        : expectResponse(store.range(rangeOf(at, undefined, { revision })), 'range').keyValues[0];
    return found && keyValueOf(found);
  }

  range(request: MessageInit<RangeRequest>, call: CallOptions, checkSlice?: CheckSlice): Promise<RangeResult> {
    return this.#withDeadline(call, 'rejected', async () => {
      const operation = withExclusionPrefixes(rangeOperation(request), request.unlessUnder ?? [], keyOf);
      await this.#read(request.serializable === true ? 'serializable' : 'linearizable', call);
      this.reads.total += 1;
      this.#checkRead?.(operation);
      return await readRangeInSlices(this.#executor.store(), operation, call.signal, checkSlice);
    });
  }

  put(key: Bytes, value: Bytes, options: PlainPutOptions): Promise<PutResult> | undefined {
    const put = this.#putOf(key, value, options, true);
    if (put === undefined) return undefined;
    const command = { operation: withoutPrevious(this.#executor, put), limits: this.#limits };
    return this.execute(command, options, (response) => this.#putResultOf(put.key, response));
  }

  #putResultOf(key: string, response: Response): PutResult {
    const { revision } = expectResponse(throwIfError(response), 'put');
    const created = hasCreated(uncheckedStoreOf(this.#executor), key, revision);
    if (!created.ok) throw tagAsDeduplicated(toError(created));
    return { revision, created: created.value };
  }

  putIf(key: Bytes, modRevision: number, value: Bytes, options: PlainPutOptions): Promise<TxnResult> | undefined {
    const put = this.#putOf(key, value, options, false);
    if (put === undefined) return undefined;
    const compare = {
      key: put.key,
      rangeEnd: undefined,
      result: 'equal',
      target: 'mod',
      operand: modRevision,
    } as const;
    const operation: TxnOperation = { kind: 'txn', compares: [compare], success: [put], failure: [] };
    return this.execute({ operation, limits: this.#limits }, options, txnResultOf);
  }

  delete(range: KeyRange, options: CallOptions & { readonly previous?: boolean }): Promise<DeleteResult> {
    const [key, rangeEnd] = [keyOf(range.key), rangeEndOf(range.rangeEnd)];
    const operation = { kind: 'delete', key, rangeEnd, returnPrevious: options.previous === true } as const;
    return this.#write(operation, options, deleteResultOf, async (response, resultsMax) => {
      const { revision, deleted } = expectResponse(response.response, 'delete');
      const result = await longResultOf(response, resultsMax);
      return { revision, deleted, previous: result.kind === 'delete' ? result.previous : [] };
    });
  }

  async txn(request: MessageInit<TxnRequest>, call: CallOptions): Promise<TxnResult> {
    const operation = txnOperation(request, sharedLeaseIds(this.#newLeaseId));
    if (isReadOnly(operation)) {
      return await this.#withDeadline(call, 'rejected', () =>
        this.#query(
          operation,
          hasOperations(request) && isSerializable(request) ? 'serializable' : 'linearizable',
          call,
        ),
      );
    }
    return await this.#write(operation, call, txnResultOf, longTxnResultOf);
  }

  async compact(revision: number, call: CallOptions): Promise<void> {
    await this.#write({ kind: 'compact', revision }, call, throwIfError);
  }

  watch(range: KeyRange, settings: WatchSettings): AsyncGenerator<WatchBatch, void, undefined> {
    return watchOf(this.#executor, range, settings);
  }

  /**
   * Executes a command. `convert` runs in the member's callback, while the response's bytes are still valid. If
   * `convertLong` is given, a large response goes there instead, without its key-values.
   */
  execute<Value>(
    command: Command,
    call: CallOptions,
    convert: (response: Response) => Value,
    convertLong?: (response: LongResponse, resultsMax: number) => Promise<Value>,
  ): Promise<Value> {
    return this.#withDeadline(call, 'unknown', () =>
      this.#request(convert, (done, resolve) => {
        const long =
          convertLong && ((response: LongResponse, most: number): void => resolve(convertLong(response, most)));
        try {
          if (this.#retrier === undefined) this.#executor.execute(command, done, long);
          else this.#retrier.execute(this.#executor, command, call, done, long);
        } catch (error) {
          // A command cannot be encoded if, for example, its transactions are nested too deeply.
          throw error instanceof StoreCodecError ? invalid(`invalid command: ${error.message}`, error) : error;
        }
      }),
    );
  }

  /** Returns undefined if the cluster cannot give a key a time to live yet. */
  #putOf(key: Bytes, value: Bytes, options: PlainPutOptions, returnPrevious: boolean): PutOperation | undefined {
    const { lease = NO_LEASE, ttlMs } = options;
    if (ttlMs !== undefined && uncheckedStoreOf(this.#executor).clusterVersion < SINCE.putUpdates) return undefined;
    const update = ttlMs === undefined ? undefined : updateOf({ ttlMs: Math.ceil(ttlMs) }, this.#newLeaseId);
    const bytes = typeof value === 'string' ? Buffer.from(value) : value;
    return putOf(toKey('key', key), bytes, { lease, returnPrevious, ...update });
  }

  #write<Value>(
    operation: Command['operation'],
    options: CallOptions,
    convert: (response: Response) => Value,
    convertLong?: (response: LongResponse, resultsMax: number) => Promise<Value>,
  ): Promise<Value> {
    return this.execute({ operation, limits: undefined }, options, convert, convertLong);
  }

  /** Runs a transaction that only reads, without a log entry. */
  async #query(operation: TxnOperation, consistency: Consistency, call: CallOptions): Promise<TxnResult> {
    await this.#read(consistency, call);
    this.#checkRead?.(operation);
    const response = this.#executor.store().longQuery(operation);
    return 'walks' in response ? await longTxnResultOf(response, queryResultsMax()) : txnResultOf(response);
  }

  /** Resolves once the local store is up to date enough for a read with this consistency. */
  #catchUp(consistency: Consistency, call: CallOptions): Promise<undefined> {
    return this.#withDeadline(call, 'rejected', () => this.#read(consistency, call));
  }

  #read(consistency: Consistency, call: CallOptions): Promise<undefined> {
    return this.#request(nothing, (done) => {
      if (this.#retrier === undefined || consistency !== 'linearizable') this.#executor.read(consistency, done);
      else this.#retrier.read(this.#executor, call, done);
    });
  }

  #withDeadline<Value>(call: CallOptions, outcome: Outcome, work: () => Promise<Value>): Promise<Value> {
    const done = bounded(this.clock, call, outcome, work);
    return this.bucketWait === undefined
      ? done
      : done.catch((error: unknown) => Promise.reject(this.#explained(error)));
  }

  /** Names the bucket in the error of a call that has waited for it in vain. */
  #explained(error: unknown): unknown {
    if (!(error instanceof StoreError) || (error.code !== 'timeout' && error.code !== 'outcome-unknown')) return error;
    // The member's own text for an unknown outcome speaks of a lost leader.
    const text = error.code === 'timeout' ? error.message : 'the write may or may not be applied';
    const message = withBucketWait(this, text);
    return message === text ? error : new StoreError(error.code, error.outcome, message);
  }

  /** Turns one request to the executor into a promise. */
  #request<Reply, Value>(
    convert: (response: Reply) => Value,
    begin: (done: (result: Result<Reply>) => void, resolve: (value: Promise<Value>) => void) => void,
  ): Promise<Value> {
    let hasResponded = false;
    const responded = new Promise<Value>((resolve, reject) => {
      begin((result) => {
        hasResponded = true;
        try {
          if (result.ok) return resolve(convert(result.value));
          const error = callError(result, this.#haltError?.());
          reject('isNumbered' in result ? tagAsDeduplicated(error) : error);
        } catch (error) {
          reject(error);
        }
      }, resolve);
    });

    // A loop of calls that complete synchronously would never let the event loop run.
    const yielder = hasResponded ? this.#yielder : undefined;
    return yielder === undefined ? responded : responded.then((value) => yielder.yieldIfDue().then(() => value));
  }
}

/**
 * The most key-values that a read-only transaction may return. Its ranges may overlap, so they can fill the heap of any
 * store.
 */
function queryResultsMax(): number {
  return resultsMaxOf(quotaOptions(0, machineMemory()));
}

function nothing(): undefined {
  return undefined;
}

/** Returns the response, and throws if it is a refusal. */
function throwIfError(response: Response): Response {
  if (response.kind !== 'error') return response;
  const error = storeError(response);
  throw response.code === 'lease-not-found' ? new StoreError('lease-not-found', 'rejected', error.message) : error;
}

function deleteResultOf(response: Response): DeleteResult {
  const { revision, deleted, previous } = expectResponse(response, 'delete');
  return { revision, deleted, previous: previous.map(keyValueOf) };
}

function txnResultOf(response: Response): TxnResult {
  const { revision, succeeded, responses } = expectResponse(throwIfError(response), 'txn');
  return { revision, succeeded, results: responses.map(resultOf) };
}

async function longTxnResultOf(response: LongResponse, resultsMax: number): Promise<TxnResult> {
  const { revision, succeeded } = expectResponse(response.response, 'txn');
  const result = await longResultOf(response, resultsMax);
  return { revision, succeeded, results: result.kind === 'txn' ? result.results : [] };
}
