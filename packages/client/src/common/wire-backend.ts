/**
 * A Store backend built on etcd's API. The Node.js and browser clients each pass in a `Wire` object, which makes the network calls and
 * renews leases.
 */

import {
  type Backend,
  type CallOptions,
  type Clock,
  type KeyRange,
  type KeyValue,
  type LeaseBackend,
  type RangeResult,
  STORE_CLOSED,
  systemClock,
  type TxnResult,
  type Watch,
  type WatchSettings,
} from '@quorate/api';
import {
  type MessageInit,
  type Method,
  type RangeRequest,
  SERVICES,
  type TxnRequest,
  type KeyValue as WireKeyValue,
} from '@quorate/proto';
import { txnResultOf } from './txn-result.js';

const KV = SERVICES['etcdserverpb.KV'];

export interface Wire {
  /** Name that identifies this process to other processes. */
  readonly name: string;
  readonly leases: LeaseBackend;
  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: MessageInit<Request>,
    options: CallOptions,
  ): Promise<Response>;
  /** Starts a watch. The `closed` signal is aborted when the store closes. */
  watch(range: KeyRange, settings: WatchSettings, closed: AbortSignal): Watch;
  keyValueOf(wire: WireKeyValue): KeyValue;
}

export class WireBackend implements Backend {
  readonly clock: Clock = systemClock;
  readonly #wire: Wire;
  readonly #closed = new AbortController();

  constructor(wire: Wire) {
    this.#wire = wire;
  }

  get name(): string {
    return this.#wire.name;
  }

  get leases(): LeaseBackend {
    return this.#wire.leases;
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

  async range(request: MessageInit<RangeRequest>, options: CallOptions): Promise<RangeResult> {
    const { header, kvs, more, count } = await this.#wire.call(KV.Range, request, options);
    const keyValues = kvs.map((found) => this.#wire.keyValueOf(found));
    return { revision: header?.revision ?? 0, keyValues, more, count };
  }

  async txn(request: MessageInit<TxnRequest>, options: CallOptions): Promise<TxnResult> {
    return txnResultOf(await this.#wire.call(KV.Txn, request, options), (found) => this.#wire.keyValueOf(found));
  }

  async compact(revision: number, options: CallOptions): Promise<void> {
    await this.#wire.call(KV.Compact, { revision }, options);
  }

  watch(range: KeyRange, settings: WatchSettings): Watch {
    return this.#wire.watch(range, settings, this.closed);
  }
}
