/**
 * A backend built on etcd's API. The Node.js and browser clients each pass in a `Wire`, which makes the network calls.
 */

import {
  type Backend,
  type Bytes,
  type CallOptions,
  type Clock,
  type DeleteResult,
  type KeyRange,
  type LeaseBackend,
  type LeaseCalls,
  type PutResult,
  type RangeResult,
  STORE_CLOSED,
  StoreError,
  systemClock,
  type TxnResult,
  type WatchBatch,
  type WatchSettings,
} from '@quorate/api';
import type { MessageInit, Method, PutRequest, RangeRequest, TxnRequest } from '@quorate/proto';
import { SERVICES } from '@quorate/proto/messages/services.generated';
import { hasOperations } from '@quorate/proto/txn-parts';
import { toOwnedBytes } from '@quorate/store/arguments';
import { type PlainPutOptions, putOf } from '@quorate/store/internal';
import { bufferOf, keyValueOf, txnResultOf } from './results.js';

const KV = SERVICES['etcdserverpb.KV'];
const LEASE = SERVICES['etcdserverpb.Lease'];
const MAINTENANCE = SERVICES['etcdserverpb.Maintenance'];
/**
 * Largest value that is sent to etcd as a Put request. etcd ignores `omit_prev` and returns the previous value, which
 * is usually just as large.
 */
const PUT_BYTES_MAX = 1024;

export interface Wire extends Pick<Backend, 'name' | 'leases' | 'watch' | 'callTimeoutMs'> {
  /** @internal */
  readonly dispatch?: Backend['dispatch'];
  /** @internal */
  readSource?(): unknown;
  /**
   * Whether `messageBytesMax` allows a put's response with a previous value of any size. If not, puts are sent as
   * transactions.
   */
  readonly takesAnyValue?: boolean;
  /** Whether the server is known to have Quorate's extensions. */
  readonly isQuorate?: boolean;
  /** Makes a unary call. May call `onSend` before each attempt, with whether an earlier one may have been applied. */
  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: MessageInit<Request>,
    options: CallOptions,
    onSend?: (isOutcomeUnknown: boolean) => void,
  ): Promise<Response>;
}

export class WireBackend implements Backend {
  readonly clock: Clock = systemClock;
  readonly name: string;
  readonly leases: LeaseBackend;
  readonly callTimeoutMs: number | undefined;
  /** @internal */
  readonly dispatch: Backend['dispatch'];
  readonly #wire: Wire;
  readonly #closed = new AbortController();
  /**
   * Whether the server refuses status requests. etcd may allow them only for root, and the process that hosts a shared
   * data directory has no status.
   */
  #isStatusRefused = false;

  constructor(wire: Wire) {
    this.name = wire.name;
    this.leases = wire.leases;
    this.callTimeoutMs = wire.callTimeoutMs;
    this.dispatch = wire.dispatch;
    this.#wire = wire;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  end(): void {
    this.#closed.abort(STORE_CLOSED);
  }

  random(): number {
    return Math.random();
  }

  /** @internal */
  async quota(options: CallOptions): Promise<{ bytesUsed: number; historyBytes: number; bytesMax: number }> {
    const status = await this.#wire.call(MAINTENANCE.Status, { historyBytes: true }, options);
    return { bytesUsed: status.dbSizeInUse, historyBytes: status.historyBytes, bytesMax: status.dbSizeQuota };
  }

  /** @internal */
  async dateOf(revision: number, options: CallOptions): Promise<number | undefined> {
    if (this.#isStatusRefused) return undefined;
    try {
      return (await this.#wire.call(MAINTENANCE.Status, { dateOfRevision: revision }, options)).dateMs || undefined;
    } catch (error) {
      if (!(error instanceof StoreError) || (error.kind !== 'denied' && error.kind !== 'invalid')) throw error;
      this.#isStatusRefused = true;
      return undefined;
    }
  }

  /** @internal */
  readSource(): unknown {
    return this.#wire.readSource?.();
  }

  async range(request: MessageInit<RangeRequest>, options: CallOptions): Promise<RangeResult> {
    const { header, kvs, more, count } = await this.#wire.call(KV.Range, request, options);
    return { revision: header?.revision ?? 0, keyValues: kvs.map(keyValueOf), more, count };
  }

  async txn(request: MessageInit<TxnRequest>, options: CallOptions): Promise<TxnResult> {
    if (hasOperations(request)) return txnResultOf(await this.#wire.call(KV.Txn, request, options));
    // A member evaluates a transaction without operations on its local state, which may be stale. Add a linearizable
    // range to force a quorum read. Without a condition, no readable key is known, so add a nested transaction, which
    // needs no permission [E14].
    const key = request.compare?.[0]?.key;
    const failure = [key === undefined ? { requestTxn: {} } : { requestRange: { key, countOnly: true } }];
    return { ...txnResultOf(await this.#wire.call(KV.Txn, { ...request, failure }, options)), results: [] };
  }

  put(key: Bytes, value: Bytes, options: PlainPutOptions): Promise<PutResult> | undefined {
    // etcd has no `ttl_ms`. Its release 3.4 checks every key of the lease for a Put request, so filling one lease would
    // take quadratic time.
    const suitsEtcd = (options.ttlMs ?? options.lease) === undefined && value.length <= PUT_BYTES_MAX;
    if (this.#wire.takesAnyValue !== true || !(suitsEtcd || this.#wire.isQuorate === true)) return undefined;
    const { requestPut } = putOf(toOwnedBytes(key), toOwnedBytes(value), options);
    return this.#put(Object.assign(requestPut, { prevKv: true, omitPrev: true }), options);
  }

  async #put(put: MessageInit<PutRequest>, options: CallOptions): Promise<PutResult> {
    const { header, prevKv } = await this.#wire.call(KV.Put, put, options);
    return { revision: header?.revision ?? 0, created: (prevKv?.version ?? 0) === 0, previous: undefined };
  }

  async delete(
    { key, rangeEnd }: KeyRange,
    options: CallOptions & { readonly previous?: boolean },
  ): Promise<DeleteResult> {
    const request = { key, rangeEnd, prevKv: options.previous };
    const { header, deleted, prevKvs } = await this.#wire.call(KV.DeleteRange, request, options);
    return { revision: header?.revision ?? 0, deleted, previous: prevKvs.map(keyValueOf) };
  }

  async compact(revision: number, options: CallOptions): Promise<void> {
    await this.#wire.call(KV.Compact, { revision }, options);
  }

  watch(range: KeyRange, settings: WatchSettings): AsyncGenerator<WatchBatch, void, undefined> {
    return this.#wire.watch(range, settings);
  }
}

/** Returns the lease requests that are unary calls, which are all but the renewals. */
export function leaseCallsOf(wire: Pick<Wire, 'call'>): Omit<LeaseCalls, 'keepAliveOnce'> {
  return {
    async grant(ttlSeconds, id, call, onSend) {
      const { ID, TTL } = await wire.call(
        LEASE.LeaseGrant,
        { TTL: ttlSeconds, ID: id, useReserve: call.useReserve },
        call,
        (isOutcomeUnknown) => void (isOutcomeUnknown || onSend()),
      );
      return { id: ID, ttlSeconds: TTL };
    },
    async revoke(id, call) {
      await wire.call(LEASE.LeaseRevoke, { ID: id }, call);
    },
    async timeToLive(id, call) {
      const request = { ID: id, keys: call.keys, ofKey: call.ofKey };
      const { TTL, grantedTTL, keys, ofKey } = await wire.call(LEASE.LeaseTimeToLive, request, call);
      return { remainingSeconds: TTL, grantedSeconds: grantedTTL, keys: keys.map(bufferOf), ...(ofKey && { ofKey }) };
    },
    async list(call) {
      return (await wire.call(LEASE.LeaseLeases, {}, call)).leases.map(({ ID }) => ID);
    },
  };
}
