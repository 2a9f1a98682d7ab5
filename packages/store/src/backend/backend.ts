/**
 * The interface that a Store is built on, implemented by an embedded member, a network client or a test store.
 *
 * Requests are etcd messages whose arguments are already validated and copied. Failures are StoreErrors. The options of
 * a call are the caller's validated options, and may have more fields than their type names.
 */
import type {
  Compare,
  DispatchRequest,
  DispatchResponse,
  MessageInit,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '@quorate/proto';
import type { CallOptions } from '../arguments/call-options.js';
import type { KeyRange } from '../arguments/selection.js';
import type { Bytes } from '../arguments/values.js';
import type { Clock } from '../common/clock.js';

/** A key with its value, at one revision. */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Revision at which the key was created. */
  readonly createRevision: number;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** Number of writes to the key since it was created. */
  readonly version: number;
  /** Lease that the key is attached to, 0n for none. */
  readonly lease: bigint;
}

// Pick makes the compiler keep these two names, instead of spelling out etcd's messages in a program's declarations.

/** A condition of a transaction. Make it with `when`. */
export type Condition = Pick<MessageInit<Compare>, keyof Compare>;

/** An operation of a transaction. Make it with `op`. */
export type Operation = Pick<MessageInit<RequestOp>, keyof RequestOp>;

/** The result of an operation. */
export type OperationResult =
  | { readonly kind: 'range'; readonly keyValues: readonly KeyValue[]; readonly count: number; readonly more: boolean }
  | {
      readonly kind: 'put';
      readonly previous: KeyValue | undefined;
      /** The new value after an increment, append or merge. */
      readonly value?: Buffer;
    }
  | { readonly kind: 'delete'; readonly deleted: number; readonly previous: readonly KeyValue[] }
  | { readonly kind: 'txn'; readonly succeeded: boolean; readonly results: readonly OperationResult[] };

export interface TxnResult {
  /** Revision of the store after the transaction. */
  readonly revision: number;
  /** Whether every condition was true. */
  readonly succeeded: boolean;
  /** Results of the operations that ran, in order. */
  readonly results: readonly OperationResult[];
  /**
   * True if this transaction was skipped, because one with the same `once` id had already run. `results` is then empty.
   */
  readonly repeated?: boolean;
}

export interface RangeResult {
  /** The store's revision at the time of the read. */
  readonly revision: number;
  readonly keyValues: readonly KeyValue[];
  /** Whether the range has more keys than the limit. */
  readonly more: boolean;
  /** Number of keys in the range, without regard to the limit. */
  readonly count: number;
}

/** A change of a key. */
export interface WatchEvent {
  readonly type: 'put' | 'delete';
  /** The pair after the change. For a delete only `key` and `modRevision` are set. */
  readonly keyValue: KeyValue;
  /**
   * The key-value pair before the change. Undefined unless the watch has the `previous` option. Also undefined if the
   * key is new or its previous revision was compacted.
   */
  readonly previous: KeyValue | undefined;
}

/** The events of one or more complete revisions. */
export interface WatchBatch {
  /** Revision up to which every event has been reported. */
  readonly revision: number;
  /** The events in this batch. The first batch has none: it only signals that the watch has begun. */
  readonly events: readonly WatchEvent[];
}

export interface WatchSettings {
  /** First revision to report, or 0 for the revision after the present one. */
  readonly startRevision: number;
  readonly previous: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  /**
   * Makes the watch report when a waiter gets the lock, as `holders_max` of WatchCreateRequest describes. Only recipes
   * set it.
   */
  readonly holdersMax?: number;
  /** Lets the backend leave out the values. Only recipes set it. */
  readonly keysOnly?: boolean;
  /** Lets the backend end the watch as compacted, instead of copying a batch with more events. @internal */
  readonly eventsMax?: number;
  /**
   * Called with true when the watch has lost its connection to the store, which may come back with other data at the
   * same revisions. Called with false, before the next batch, if the cluster still has one of its data
   * directories. @internal
   */
  readonly onDoubt?: ((isInDoubt: boolean) => void) | undefined;
  /**
   * Called once the watch has begun, if the backend can report its progress. `request` asks for an empty batch with the
   * watch's present revision. That batch may not come, so repeat the request. @internal
   */
  readonly offerProgress?: ((request: () => void) => void) | undefined;
  /**
   * Marks the watch of a subscription, which cannot read again what it has missed. The watch leaves a frozen member
   * quickly, and may repeat its latest revision. @internal
   */
  readonly isChannel?: boolean;
  /** Aborted whenever the watch ends. */
  readonly signal: AbortSignal;
}

export interface TimeToLive {
  /** Remaining seconds, -1 if there is no such lease. */
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  /** Keys that are attached to the lease, empty unless you asked for them. */
  readonly keys: readonly Buffer[];
  /** Set on request if a put with `ttlMs` made the lease for one key. Only such a lease follows real time. @internal */
  readonly ofKey?: true;
}

/** A lease that was granted to this process. */
export interface GrantedLease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  /** Aborted when the lease is lost. If the lease expires, the signal is aborted before the store deletes the lease. */
  readonly signal: AbortSignal;
  stopKeepAlive(): void;
  /**
   * Undoes stopKeepAlive(). Returns false, and does nothing, if the lease has ended or its next renewal is already due.
   */
  resumeKeepAlive(): boolean;
}

export interface GrantCall extends CallOptions {
  /** Lets a full store grant the lease, as `use_reserve` of LeaseGrantRequest describes. Only recipes set it. */
  readonly useReserve?: boolean;
}

export interface LeaseBackend {
  /** Grants a lease. If `id` is 0n, the store chooses the ID. */
  grant(
    ttlSeconds: number,
    options: GrantCall & { readonly id: bigint; readonly keepAlive: boolean },
  ): Promise<GrantedLease>;
  revoke(id: bigint, call: CallOptions): Promise<void>;
  timeToLive(id: bigint, options: CallOptions & { readonly keys: boolean; readonly ofKey?: true }): Promise<TimeToLive>;
  list(call: CallOptions): Promise<readonly bigint[]>;
  /** Renews a lease. Resolves with its new TTL in seconds, or 0 if the lease does not exist. */
  keepAliveOnce(id: bigint, call: CallOptions): Promise<number>;
}

export interface PutResult {
  readonly revision: number;
  /** True if the write created the key. */
  readonly created: boolean;
  /** The previous key-value pair, if the `previous` option was set and the key existed. */
  readonly previous?: KeyValue | undefined;
}

export interface DeleteResult {
  readonly revision: number;
  /** Number of keys deleted. A range deletion reports 0 if it is skipped because its `once` id was already used. */
  readonly deleted: number;
  /** The deleted key-value pairs. Empty unless the `previous` option was set. */
  readonly previous: readonly KeyValue[];
}

export interface PlainPutOptions extends CallOptions {
  readonly lease?: bigint | undefined;
  readonly ttlMs?: number | undefined;
}

/**
 * Cheaper ways to do what range() and txn() can do, for a backend that has them. `get`, `put` and `putIf` receive the
 * caller's own keys and values, and must copy or encode them before returning.
 */
export interface FastPaths {
  get?(
    key: Bytes,
    options: CallOptions & {
      readonly revision?: number | undefined;
      readonly consistency?: 'linearizable' | 'serializable' | undefined;
    },
  ): Promise<KeyValue | undefined>;
  /** Returns undefined, and does nothing, if the put needs txn(). */
  put?(key: Bytes, value: Bytes, options: PlainPutOptions): Promise<PutResult> | undefined;
  /** Like `put`, but writes only if the key has this modRevision. */
  putIf?(key: Bytes, modRevision: number, value: Bytes, options: PlainPutOptions): Promise<TxnResult> | undefined;
  delete?(range: KeyRange, options: CallOptions & { readonly previous?: boolean | undefined }): Promise<DeleteResult>;
}

/** Sends a request to a queue's dispatcher. @internal */
export type SendToDispatcher = (request: MessageInit<DispatchRequest>) => void;

/** A queue's worker, as its dispatcher sees it. @internal */
export interface DispatchWorker extends Pick<DispatchRequest, 'queue' | 'lease' | 'permits' | 'periodMs'> {
  receive(response: DispatchResponse, ask: SendToDispatcher): void;
}

export interface Backend extends FastPaths {
  /**
   * Connects a worker with a dispatcher in a member. Resolves when the signal is aborted, or when the worker should
   * connect again. Rejects if the member does not dispatch this queue.
   * @internal
   */
  readonly dispatch?: ((worker: DispatchWorker, signal: AbortSignal) => Promise<void>) | undefined;
  readonly clock: Clock;
  /** Name that identifies this process to other processes. */
  readonly name: string;
  /**
   * Whether the member runs in this process. Its `kv` reports the empty key as `key-empty`, and a negative deadline as
   * `timeout`, where other stores report `invalid-argument`. @internal
   */
  readonly isMember?: boolean | undefined;
  /** A signal that is aborted once the backend accepts no more calls. */
  readonly closed: AbortSignal;
  /** Returns the error of a member that has stopped by itself. @internal */
  readonly stopError?: (() => Error | undefined) | undefined;
  readonly leases: LeaseBackend;
  /** The deadline in milliseconds of a call that has none of its own. Default: none. */
  readonly callTimeoutMs?: number | undefined;
  /** Set for a store in a bucket. Names the bucket while calls may be waiting for it. @internal */
  readonly bucketWait?: (() => string | undefined) | undefined;
  /**
   * Returns the store's size, the history's part of that size, and the quota, which is not positive if none is
   * known. @internal
   */
  quota?(call: CallOptions): Promise<{ bytesUsed: number; historyBytes?: number; bytesMax: number }>;
  /** Returns the second in which a revision was made, in milliseconds since 1970, if the store knows it. @internal */
  dateOf?(revision: number, call: CallOptions): Promise<number | undefined>;
  /**
   * Returns a value that changes whenever a read is served by another member, or by a restarted one. Without it, every
   * read of a scan or a transaction is linearizable.
   * @internal
   */
  readSource?(): unknown;
  /** Returns a random number in [0, 1). */
  random(): number;
  range(request: MessageInit<RangeRequest>, call: CallOptions): Promise<RangeResult>;
  txn(request: MessageInit<TxnRequest>, call: CallOptions): Promise<TxnResult>;
  compact(revision: number, call: CallOptions): Promise<void>;
  /**
   * Yields an empty batch once the watch has begun, and then every change once, also across lost connections. When
   * `settings.signal` is aborted, the generator must end and free its resources, even if nobody reads it any more.
   */
  watch(range: KeyRange, settings: WatchSettings): AsyncGenerator<WatchBatch, void, undefined>;
}
