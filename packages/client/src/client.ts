/** The main client class for a Quorate or etcd cluster. */
import type { MessageInit, Method } from '@quorate/proto';
import { checks, optionsOf } from './arguments/checks.js';
import { type ClientOptions, configOf } from './arguments/client-options.js';
import { CALL_CHECKS, type CallOptions } from './arguments/options.js';
import { checkMessage, checkMethod } from './arguments/request.js';
import type { Selecting } from './arguments/selection.js';
import { Auth } from './auth.js';
import type { Calls } from './calls/calls.js';
import type { ClientStream } from './calls/stream.js';
import { Cluster } from './cluster.js';
import type { Password } from './common/password.js';
import { GrpcWire } from './grpc-wire.js';
import { Kv } from './kv.js';
import { Leases } from './leases.js';
import { Maintenance } from './maintenance.js';
import { Watch, type WatchOptions } from './watch.js';

const wires = new WeakMap<Client, GrpcWire>();

/** Returns a client's transport, through which a store shares the client's connections and leases. */
export function wireOf(client: Client): GrpcWire {
  const wire = wires.get(client);
  if (wire === undefined) throw checks.invalidValue('client', client, 'a Client');
  return wire;
}

/**
 * A client for a Quorate or etcd cluster. It connects on first use, and failed calls reject with a ClientError. The
 * client keeps the process alive only while it has a call, a stream, a watch or a lease to renew.
 */
export class Client {
  readonly kv: Kv;
  readonly leases: Leases;
  readonly cluster: Cluster;
  readonly maintenance: Maintenance;
  readonly auth: Auth;
  readonly #calls: Calls;
  readonly #wire: GrpcWire;

  /** Throws a ClientError if an option is invalid. */
  constructor(options: ClientOptions<Password>) {
    this.#wire = new GrpcWire(configOf(options));
    this.#calls = this.#wire.calls;
    wires.set(this, this.#wire);
    this.kv = new Kv(this.#wire);
    this.leases = new Leases(this.#wire.leases);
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
    options?: CallOptions,
  ): Promise<Response> {
    const validated = optionsOf('call', options, CALL_CHECKS);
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
    options?: CallOptions,
  ): Promise<ClientStream<Request, Response>> {
    const validated = optionsOf('stream', options, CALL_CHECKS);
    checkMethod('stream', method, 'server-stream', 'duplex');
    return await this.#calls.stream(method, validated);
  }

  /**
   * Reports changes: `for await (const event of client.watch({ prefix: 'jobs/' }))`. Without options it watches every
   * key. The watch has every write that you begin through `kv` after this call, even before you iterate it.
   */
  watch<Given extends Selecting<Given, WatchOptions>>(options?: Given): Watch {
    return new Watch(this.#calls, options);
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
