/** Keys, leases and watches for tests that hold a Client. */
import { type Client, ClientStore } from '@quorate/client';

const stores = new WeakMap<Client, ClientStore>();

/** Returns the one store of a client. Closing the client ends the store's calls too. */
export function storeOf(client: Client): ClientStore {
  const store = stores.get(client) ?? new ClientStore(client);
  stores.set(client, store);
  return store;
}
