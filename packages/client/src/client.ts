/** The connection to a Quorate or etcd cluster, with the calls that no store has. */

import type { MessageInit, Method } from '@quorate/proto';
import { checks } from '@quorate/store/arguments';
import { type ClientOptions, configOf } from './arguments/client-options.js';
import type { ClientCallOptions } from './arguments/options.js';
import { CALL_CHECKS } from './arguments/options.js';
import { checkMessage, checkMethod } from './arguments/request.js';
import { Auth } from './auth.js';
import type { Calls } from './calls/calls.js';
import type { ClientStream } from './calls/stream.js';
import { Cluster } from './cluster.js';
import type { Password } from './common/password.js';
import { GrpcWire } from './grpc-wire.js';
import { Maintenance } from './maintenance.js';

const wires = new WeakMap<Client, GrpcWire>();

/** Returns a client's transport, through which a store shares the client's connections and leases. */
export function wireOf(client: Client): GrpcWire {
  const wire = wires.get(client);
  if (wire === undefined) throw checks.invalidValue('client', client, 'a Client');
  return wire;
}

/**
 * Manages a Quorate or etcd cluster, and sends it raw requests. Keys, leases and watches belong to a store:
 * `new ClientStore(client)`. The client connects on first use, and keeps the process alive only while it has a call, a
 * stream, a watch or a lease to renew.
 */
export class Client {
  readonly cluster: Cluster;
  readonly maintenance: Maintenance;
  readonly auth: Auth;
  readonly #calls: Calls;
  readonly #wire: GrpcWire;

  /** Throws a StoreError if an option is invalid. */
  constructor(options: ClientOptions<Password>) {
    this.#wire = new GrpcWire(configOf(options));
    this.#calls = this.#wire.calls;
    wires.set(this, this.#wire);
    this.cluster = new Cluster(this.#calls);
    this.maintenance = new Maintenance(this.#calls);
    this.auth = new Auth(this.#calls);
  }

  /**
   * Calls any unary method of etcd's API: `client.call(SERVICES['etcdserverpb.KV'].Range, { key }, { deadlineMs: 500
   * })`.
   */
  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: MessageInit<Request>,
    options?: ClientCallOptions,
  ): Promise<Response> {
    const validated = checks.optionsOf('call', options, CALL_CHECKS);
    checkMethod('call', method, 'unary');
    checkMessage('request', request, method.request.name);
    return await this.#calls.call(method, request, validated);
  }

  /**
   * Calls any streaming method of etcd's API. Resolves when the stream is open. If the stream fails later, it is not
   * reopened.
   */
  async stream<Request, Response>(
    method: Method<Request, Response, 'server-stream' | 'duplex'>,
    options?: ClientCallOptions,
  ): Promise<ClientStream<Request, Response>> {
    const validated = checks.optionsOf('stream', options, CALL_CHECKS);
    checkMethod('stream', method, 'server-stream', 'duplex');
    return await this.#calls.stream(method, validated);
  }

  /**
   * Ends all calls, streams, watches and lease renewals. Resolves once the client no longer keeps the process alive.
   * Idempotent.
   */
  async close(): Promise<void> {
    this.#wire.leases.close();
    await this.#calls.close();
  }
}
