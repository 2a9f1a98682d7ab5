/** The entry point `quorate/keyv`. Each of Keyv's namespaces gets a folder below the prefix. */
import type { Store } from '@quorate/api';
import { checks } from '@quorate/api/arguments/kinds';
import { invalid } from '@quorate/api/common/errors';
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
  declare namespace?: string | undefined;
  readonly #keys: Prefixed;
  /** The namespace of each Keyv that has taken this store. */
  readonly #namespaces: (string | undefined)[] = [];
  /** True between the two steps with which a Keyv takes a store: it calls on(), and sets the namespace. */
  #isBeingTaken = false;

  constructor(store: Store | PromiseLike<Store>, options?: KeyvStoreOptions) {
    this.#keys = new Prefixed(store, checks.optionsOf('KeyvStore', options, ADAPTER).prefix ?? 'keyv/');
    Object.defineProperty(this, 'namespace', {
      enumerable: true,
      configurable: true,
      get: () => this.#namespaces.at(-1),
      set: (namespace: string | undefined) => {
        // A single Keyv may change its namespace, as Cacheable makes it do.
        if (!this.#isBeingTaken) this.#namespaces.pop();
        this.#namespaces.push(namespace);
        this.#isBeingTaken = false;
      },
    });
  }

  /** Keyv asks for `error` events. There are none, because a call that fails rejects. */
  on(): this {
    this.#isBeingTaken = true;
    return this;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#keys.get(this.#folderOf(key) + key))?.toString() as Value | undefined;
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    await this.#keys.set(this.#folderOf(key) + key, checks.text('the serialized value', value), ttlMs ?? undefined);
  }

  async delete(key: string): Promise<boolean> {
    return await this.#keys.delete(this.#folderOf(key) + key);
  }

  async clear(): Promise<void> {
    await this.#keys.clear(this.#folderOf(''));
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const folder = this.#folderOf(`${namespace}:`);
    for await (const [key, value] of this.#keys.scan(folder)) yield [key.slice(folder.length), value.toString()];
  }

  /** Keyv's own tests share a store between namespaces. A key then shows its namespace, but clear() does not say whose it is. */
  #folderOf(key: string): string {
    const distinct = new Set(this.#namespaces);
    const owners = distinct.size > 1 ? [...distinct].filter((one) => key.startsWith(`${one}:`)) : [this.namespace];
    if (owners.length !== 1) {
      throw invalid(
        `this KeyvStore cannot tell which of the namespaces ${[...distinct].join(', ')} is meant; give each Keyv its own KeyvStore`,
      );
    }
    // The name is escaped, so that no namespace lies inside another.
    return `${encodeURIComponent(owners[0] ?? '')}/`;
  }
}
