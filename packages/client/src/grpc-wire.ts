/**
 * The calls, watches and leases of one client over gRPC. The Client and the store that connect() builds on it share
 * them.
 */

import { hostname } from 'node:os';
import { type KeyRange, LeaseKeeper, systemClock, type WatchBatch, type WatchSettings } from '@quorate/api';
import { GRPC_CODES, type MessageInit, type Method, SERVICES } from '@quorate/proto';
import type { ClientConfig } from './arguments/client-options.js';
import { socketPathOf } from './arguments/endpoints.js';
import type { ClientCallOptions } from './arguments/options.js';
import { checkRequest } from './arguments/request.js';
import { Calls } from './calls/calls.js';
import type { GrpcError } from './common/errors.js';
import { grpcError } from './common/errors.js';
import { leaseCallsOf, type Wire } from './common/wire-backend.js';
import { runDispatchStream } from './dispatch.js';
import { Renewals } from './renewals.js';
import { WatchStreams } from './watch.js';

const { Txn: TXN } = SERVICES['etcdserverpb.KV'];
/** Neither Quorate nor etcd is meant to store a larger value. */
const VALUE_BYTES_MAX = 64 * 1024 * 1024;

/** Error messages for the abort signal of a lost lease. */
const LEASE_LOST_MESSAGES = {
  expired: 'the lease was not renewed within its time to live',
  missing: 'etcdserver: requested lease not found',
} as const;

/**
 * Makes the abort reason of a lost lease, with the same `code` as in an embedded store, and etcd's gRPC status. This
 * function outlives a closed client, so it must be no closure of that client.
 */
function lossOf(loss: keyof typeof LEASE_LOST_MESSAGES, options: ErrorOptions): GrpcError {
  return grpcError(GRPC_CODES.NOT_FOUND, 'rejected', LEASE_LOST_MESSAGES[loss], { ...options, code: 'lock-lost' });
}

export class GrpcWire implements Wire {
  readonly name: string = `${hostname()}/${process.pid}`;
  readonly calls: Calls;
  readonly leases: LeaseKeeper;
  readonly takesAnyValue: boolean;
  readonly callTimeoutMs: number;
  /** @internal */
  readonly dispatch: Wire['dispatch'] = (worker, signal) => runDispatchStream(this.calls, worker, signal);
  readonly #renewals: Renewals;

  constructor(config: ClientConfig) {
    this.leases = new LeaseKeeper(systemClock, {
      ...leaseCallsOf(this),
      keepAliveOnce: (id, call) => this.#renewals.renewOnce(id, call),
      renew: (id, timeoutMs) => this.#renewals.renewShared(id, timeoutMs),
      // A server on a Unix socket, such as the host of a shared data directory, is suspended together with its clients,
      // and its leases pause too.
      isElsewhere: () => config.origins.some((origin) => socketPathOf(origin) === undefined),
      idle: () => this.#renewals.end(),
      lossOf,
    });

    this.calls = new Calls(config, this.leases);
    this.#renewals = new Renewals(this.calls);
    this.callTimeoutMs = config.settings.callTimeoutMs;
    this.takesAnyValue = config.settings.messageBytesMax > VALUE_BYTES_MAX;
  }

  get isQuorate(): boolean {
    return this.calls.requestIds.isSupported;
  }

  /** @internal */
  readSource(): unknown {
    const { calls } = this;
    if (this.isQuorate) return calls.readSource;
    // Detect the server's features now. Otherwise a client that was created without connect() and never writes would
    // never learn them.
    if (calls.readSource !== undefined && !calls.hasAskedForFeatures) calls.detectFeatures().catch(() => undefined);
    return undefined;
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: MessageInit<Request>,
    options: ClientCallOptions,
    onSend?: (isOutcomeUnknown: boolean) => void,
  ): Promise<Response> {
    // Only a transaction can contain messages that the application has built by hand.
    if (method.path === TXN.path) checkRequest(request, method.request.name);
    const { calls } = this;
    if (!calls.startingWatches.mustHold(method, request)) return calls.call(method, request, options, onSend);
    return calls.startingWatches
      .wait(options, this.callTimeoutMs)
      .then((left) => calls.call(method, request, left, onSend));
  }

  watch(range: KeyRange, settings: WatchSettings): AsyncGenerator<WatchBatch, void, undefined> {
    return new WatchStreams(this.calls, range, settings).batches();
  }
}
