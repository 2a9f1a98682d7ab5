/**
 * `quorate/client` for browsers: the Store interface over fetch(). There is no `Client`, so membership, maintenance,
 * raw etcd calls and TLS options are unavailable. Cross-origin pages must be allowed by the server's `cors` option.
 */

import { type CloseOptions, LeaseKeeper, STORE_CLOSED, Store, systemClock } from '@quorate/api';
import { SERVICES } from '@quorate/proto/messages/services.generated';
import { invalid } from '@quorate/store/common';
import { ignoreDenialOfEtcd } from '../common/errors.js';
import type { Password } from '../common/password.js';
import { leaseCallsOf, WireBackend } from '../common/wire-backend.js';
import { HttpCalls, type HttpOptions } from './http-calls.js';
import { watchOf } from './http-watch.js';
import { HttpWatches } from './http-watches.js';

export type { KeptStore, KeptTasks } from '@quorate/api';
export { JobError, keepStore, op, StoreError, twoWay, when } from '@quorate/api';
export * from '@quorate/api/store-types';
export type { HttpOptions } from './http-calls.js';

/** A Store for browsers that talks to the cluster over HTTP. */
export class BrowserStore extends Store {
  readonly #backend: WireBackend;
  readonly #calls: HttpCalls;
  readonly #leases: LeaseKeeper;

  /** Created by connect(). */
  constructor(calls: HttpCalls) {
    const leases = new LeaseKeeper(systemClock, {
      ...leaseCallsOf(calls),
      isElsewhere: () => true,
      keepAliveOnce: async (id, call) =>
        (await calls.call(SERVICES['etcdserverpb.Lease'].LeaseKeepAlive, { ID: id }, call)).TTL,
    });

    const watches = new HttpWatches(calls);
    const backend = new WireBackend({
      name: `browser/${crypto.randomUUID()}`,
      leases,
      callTimeoutMs: calls.callTimeoutMs,
      call: (method, request, options) =>
        watches.starting.mustHold(method, request)
          ? watches.starting.wait(options, calls.callTimeoutMs).then((left) => calls.call(method, request, left))
          : calls.call(method, request, options),
      watch: (range, settings) => watchOf(watches, range, settings),
    });

    super(backend);
    this.#backend = backend;
    this.#calls = calls;
    this.#leases = leases;
  }

  override async close(options?: CloseOptions): Promise<void> {
    await this.leave(STORE_CLOSED, options?.timeoutMs);
    this.#leases.close();
    this.#calls.close();
    this.#backend.end();
  }
}

/** Connects to these endpoints with further options: `connect(address, { auth })`. */
export function connect(
  to: string | readonly string[],
  options: Omit<HttpOptions<Password>, 'endpoints'> | undefined,
): Promise<BrowserStore>;
/** Connects to a cluster: `connect('https://store.example.org')`. Rejects if no endpoint responds. */
export function connect(to: string | readonly string[] | HttpOptions<Password>): Promise<BrowserStore>;
export async function connect(
  to: string | readonly string[] | HttpOptions<Password>,
  second?: unknown,
): Promise<BrowserStore> {
  // `addresses.map(connect)` passes an index.
  const others = typeof second === 'object' ? second : undefined;
  const listed = typeof to === 'string' ? to.split(',') : to;
  const first = Array.isArray(listed) ? { endpoints: listed } : (to as HttpOptions<Password>);
  const options = others ? { ...others, ...first } : first;

  const { endpoints } = options as HttpOptions;
  if (!Array.isArray(endpoints) || endpoints.length === 0) throw invalid('connect() requires an address');
  const addresses = endpoints.map((one: string) => {
    const address = one.trim().replace(/\/$/, '');
    // fetch() would refuse the address, and repeat its password in the error.
    if (/^(?:\w+:\/\/)?[^/]*@/.test(address)) throw invalid('an address cannot have a login: pass it in `auth`');
    return address === '' || address.includes('://') ? address : `http://${address}`;
  });

  const calls = new HttpCalls({ ...(options as HttpOptions<Password>), endpoints: addresses });
  await calls.call(SERVICES['etcdserverpb.Maintenance'].Status, {}).catch(ignoreDenialOfEtcd);
  return new BrowserStore(calls);
}
