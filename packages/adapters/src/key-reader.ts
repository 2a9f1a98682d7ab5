/**
 * Sends the reads that a library begins together as one request. Keyv's `getMany()` and unstorage's `getItems()` call
 * an adapter once for each key.
 */
import { type KeyValue, type Store, StoreError } from '@quorate/api';

type Found = (KeyValue | undefined)[];

export class KeyReader {
  readonly #store: () => Promise<Store>;
  #batch: { readonly keys: string[]; readonly found: Promise<Found> } | undefined;

  constructor(store: () => Promise<Store>) {
    this.#store = store;
  }

  async getMany(keys: readonly string[]): Promise<Found> {
    const batch = (this.#batch ??= { keys: [], found: this.#send() });
    const from = batch.keys.push(...keys) - keys.length;
    try {
      return (await batch.found).slice(from, from + keys.length);
    } catch (error) {
      // One denied or invalid key fails all others, and so does a response that is too large.
      const isPerRead =
        error instanceof StoreError && (['denied', 'invalid'].includes(error.kind) || error.code === 'busy');
      if (!isPerRead || batch.keys.length === keys.length) throw error;
      return await read(await this.#store(), keys);
    }
  }

  async #send(): Promise<Found> {
    let keys: readonly string[] = [];
    const store = await this.#store().finally(() => {
      keys = this.#batch?.keys ?? [];
      this.#batch = undefined;
    });
    return await read(store, keys);
  }
}

async function read({ kv }: Store, keys: readonly string[]): Promise<Found> {
  return keys.length === 1 ? [await kv.get(keys[0] as string)] : await kv.getMany(keys);
}
