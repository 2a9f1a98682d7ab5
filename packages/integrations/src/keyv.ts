/** The entry point `quorate/keyv`. Each of Keyv's namespaces gets a folder below the prefix. */
import type { Store } from '@quorate/api';
import { checks } from '@quorate/api/arguments/kinds';
import { invalid } from '@quorate/api/common/errors';
import { methodsForKeyv6 } from './keyv-6.js';
import { ADAPTER, type AdapterOptions, Prefixed } from './prefixed.js';

export interface KeyvStoreOptions extends AdapterOptions {
  /** The beginning of every key. Default: `keyv/`. */
  readonly prefix?: string | undefined;
}

/** Keeps the entries of one Keyv, version 5 or 6: `new Keyv(new KeyvStore(store))`. */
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
  #isForKeyv6 = false;

  constructor(store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>), options?: KeyvStoreOptions) {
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
    // Only Keyv 6 reads this property, before it looks for methods. Keyv 5 must not find them: it would skip its hooks and error handling.
    Object.defineProperty(this, 'capabilities', {
      get: (): undefined => {
        if (this.#isForKeyv6 || this.#namespaces.length === 0) this.#isBeingTaken = true;
        this.#isForKeyv6 = true;
        Object.assign(
          this,
          methodsForKeyv6(this.#keys, () => this.#namespaceOf('')),
        );
      },
    });
  }

  /** Keyv asks for `error` events. There are none, because a call that fails rejects. */
  on(): this {
    if (!this.#isForKeyv6) this.#isBeingTaken = true;
    // Keyv 6 takes the second step only if it has a namespace.
    else if (this.#isBeingTaken) this.namespace = undefined;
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

  /** The name is escaped, so that no namespace lies inside another. */
  #folderOf(key: string): string {
    return `${encodeURIComponent(this.#namespaceOf(key) ?? '')}/`;
  }

  /** Keyv 5's own tests share a store between namespaces. A key then shows its namespace, but clear() does not say whose it is. */
  #namespaceOf(key: string): string | undefined {
    const distinct = new Set(this.#namespaces);
    const owners = distinct.size > 1 ? [...distinct].filter((one) => key.startsWith(`${one}:`)) : [this.namespace];
    if (owners.length !== 1) {
      throw invalid(
        `this KeyvStore cannot tell which of the namespaces ${[...distinct].join(', ')} is meant; give each Keyv its own KeyvStore`,
      );
    }
    return owners[0];
  }
}
