/** The entry point `quorate/keyv`. Each of Keyv's namespaces gets a folder below the prefix. */
import type { Store } from '@quorate/api';
import { checks } from '@quorate/api/arguments/kinds';
import { ADAPTER, type AdapterOptions, Prefixed } from './prefixed.js';

export interface KeyvStoreOptions extends AdapterOptions {
  /** The beginning of every key. Default: `keyv/`. */
  readonly prefix?: string | undefined;
}

/** Keeps the entries of one Keyv: `new Keyv(new KeyvStore(store))`. */
export class KeyvStore {
  /** Keyv offers `iterator()` only for the dialects on its list, and Quorate speaks this one. */
  readonly opts: Record<string, unknown> = { dialect: 'etcd' };
  /** Set by Keyv. */
  namespace?: string | undefined;
  readonly #keys: Prefixed;

  constructor(store: Store | PromiseLike<Store>, options?: KeyvStoreOptions) {
    this.#keys = new Prefixed(store, checks.optionsOf('KeyvStore', options, ADAPTER).prefix ?? 'keyv/');
  }

  /** Keyv asks for `error` events. There are none, because a call that fails rejects. */
  on(): this {
    return this;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#keys.get(this.#folder() + key))?.toString() as Value | undefined;
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    await this.#keys.set(this.#folder() + key, checks.text('the serialized value', value), ttlMs ?? undefined);
  }

  delete(key: string): Promise<boolean> {
    return this.#keys.delete(this.#folder() + key);
  }

  clear(): Promise<void> {
    return this.#keys.clear(this.#folder());
  }

  async *iterator<Value>(): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const folder = this.#folder();
    for await (const [key, value] of this.#keys.scan(folder)) yield [key.slice(folder.length), value.toString()];
  }

  /** The name is escaped, so that no namespace lies inside another. */
  #folder(): string {
    return `${encodeURIComponent(this.namespace ?? '')}/`;
  }
}
