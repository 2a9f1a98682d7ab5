/**
 * Sends the reads that a library begins together as one request. Keyv's `getMany()` and unstorage's `getItems()` call
 * an adapter once for each key.
 */

import { type KeyValue, type Store } from '@quorate/api';
import { maySucceedAlone } from '@quorate/store/common';

type Found = (KeyValue | undefined)[];

export class KeyReader {
  readonly #store: () => Promise<Store>;
  #batch: { readonly keys: string[]; readonly found: Promise<Found> } | undefined;

  constructor(store: () => Promise<Store>) {
    this.#store = store;
  }

  async getMany(keys: readonly string[]): Promise<Found> {
    const first: string[] = [];
    const batch = (this.#batch ??= { keys: first, found: this.#send(first) });
    const from = batch.keys.push(...keys) - keys.length;
    try {
      return (await batch.found).slice(from, from + keys.length);
    } catch (error) {
      if (batch.keys.length === keys.length || !maySucceedAlone(error)) throw error;
      return await read(await this.#store(), keys);
    }
  }

  /** The read leaves as soon as a write would, so that a later write does not overtake it. */
  async #send(keys: readonly string[]): Promise<Found> {
    let store: Store;
    try {
      store = await this.#store();
    } finally {
      this.#batch = undefined;
    }
    return await read(store, keys);
  }
}

async function read({ kv }: Store, keys: readonly string[]): Promise<Found> {
  return keys.length === 1 ? [await kv.get(keys[0] as string)] : await kv.getMany(keys);
}
