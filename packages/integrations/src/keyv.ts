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
  #namespace: string | undefined;
  #keyvs = 0;
  /** True between the two steps with which a Keyv takes a store: it calls on(), and sets the namespace. */
  #isBeingTaken = false;

  constructor(store: Store | PromiseLike<Store>, options?: KeyvStoreOptions) {
    this.#keys = new Prefixed(store, checks.optionsOf('KeyvStore', options, ADAPTER).prefix ?? 'keyv/');
    Object.defineProperty(this, 'namespace', {
      enumerable: true,
      configurable: true,
      get: () => this.#namespace,
      set: (namespace: string | undefined) => {
        this.#name(namespace);
      },
    });
  }

  /** Keyv asks for `error` events. There are none, because a call that fails rejects. */
  on(): this {
    this.#isBeingTaken = true;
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

  /** A single Keyv may change its namespace, as Cacheable makes it do. With two, each would clear the other's entries. */
  #name(namespace: string | undefined): void {
    const keyvs = this.#keyvs + (this.#isBeingTaken ? 1 : 0);
    this.#isBeingTaken = false;
    if (keyvs > 1 && namespace !== this.#namespace) {
      throw invalid(
        `this KeyvStore serves the namespace ${this.#namespace}, and cannot also serve ${namespace}; give each Keyv its own KeyvStore`,
      );
    }
    this.#keyvs = keyvs;
    this.#namespace = namespace;
  }

  /** The name is escaped, so that no namespace lies inside another. */
  #folder(): string {
    return `${encodeURIComponent(this.namespace ?? '')}/`;
  }
}
