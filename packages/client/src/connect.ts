/** Implements connect(), which returns a Store for a remote cluster. */
import { type CloseOptions, STORE_CLOSED, Store } from '@quorate/api';
import type { ClientOptions } from './arguments/client-options.js';
import { Client, wireOf } from './client.js';
import type { Password } from './common/password.js';
import { WireBackend } from './common/wire-backend.js';

/** A Store that talks to a remote cluster through a Client. */
export class ClientStore extends Store {
  /** The underlying client, for the rest of etcd's API: membership, maintenance and raw calls. */
  readonly client: Client;
  readonly #backend: WireBackend;

  /** Unlike connect(), does not wait for a server. Closing the store also closes `client`. */
  constructor(client: Client) {
    const backend = new WireBackend(wireOf(client));
    super(backend);
    this.client = client;
    this.#backend = backend;
  }

  /** Sets the function that explains, in error messages, why no member responds. @internal */
  protected explainOutages(reason: () => string | undefined): void {
    wireOf(this.client).calls.outageReason = reason;
  }

  override async close(options?: CloseOptions): Promise<void> {
    await this.leave(STORE_CLOSED, options?.timeoutMs);
    this.#backend.end();
    await this.client.close();
  }
}

/** Connects to these endpoints with further options: `connect(address, { auth })`. */
export function connect(
  to: string | readonly string[],
  options: Omit<ClientOptions<Password>, 'endpoints'> | undefined,
): Promise<ClientStore>;
/**
 * Connects to a Quorate or etcd cluster. Takes endpoints, as in `connect('10.0.0.1:2379,10.0.0.2:2379')`, or Client
 * options. Rejects if no endpoint responds.
 */
export function connect(to: string | readonly string[] | ClientOptions<Password>): Promise<ClientStore>;
export async function connect(
  to: string | readonly string[] | ClientOptions<Password>,
  second?: unknown,
): Promise<ClientStore> {
  // As a callback of map(), connect() gets an index.
  const others = typeof second === 'object' ? second : undefined;
  const endpoints = typeof to === 'string' ? to.split(',').map((one) => one.trim()) : to;
  const first = Array.isArray(endpoints) ? { endpoints } : (to as ClientOptions<Password>);

  const client = new Client(others ? { ...others, ...first } : first);
  try {
    await wireOf(client).calls.detectFeatures();
  } catch (error) {
    await client.close();
    throw error;
  }
  return new ClientStore(client);
}
