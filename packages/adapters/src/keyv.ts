/** The entry point `quorate/keyv`. Each of Keyv's namespaces gets a folder below the prefix. */
import type { Store, StoreError } from '@quorate/api';
import { checkBytesMax } from '@quorate/recipes/internal';
import { checks, type OptionChecks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { BoundedStore, CacheStore } from './bounded-store.js';
import { Namespace } from './keyv-6.js';
import { ADAPTER_CHECKS, type AdapterOptions, type PrefixedStore } from './prefixed-store.js';

export interface KeyvStoreOptions extends AdapterOptions {
  /** The beginning of every key. Default: `keyv/`. */
  readonly prefix?: string | undefined;
  /**
   * Most bytes that the entries below `prefix` take together, in all processes and namespaces. The oldest entries are
   * evicted. Default: no limit.
   */
  readonly bytesMax?: number | undefined;
}

const OPTIONS: OptionChecks<KeyvStoreOptions> = { ...ADAPTER_CHECKS, bytesMax: checkBytesMax };

interface Entry {
  readonly key: string;
  readonly value: string;
  readonly ttl?: number;
}

const ADVICE = 'give each Keyv its own KeyvStore';

/** Keeps the entries of one Keyv, version 5 or 6: `new Keyv(new KeyvStore(store))`. */
export class KeyvStore {
  /** Keyv offers `iterator()` only for a fixed list of store dialects, which includes etcd. */
  readonly opts: Record<string, unknown> = { dialect: 'etcd' };
  /** Set by Keyv. */
  declare namespace?: string | undefined;
  readonly #keys: PrefixedStore;
  /** The namespace of each Keyv that uses this store. */
  readonly #namespaces: (string | undefined)[] = [];
  /** True while a Keyv 5 is attaching to this store: it has called on(), but has not set the namespace yet. */
  #isAttaching = false;
  #isKeyv6 = false;
  #hasWarnedOfSize = false;
  /** The namespace of the latest call, with its key prefix. */
  #latest = { name: '', prefix: '/' };
  /** Callback that on() runs after a Keyv 6 has checked which methods this store has. */
  #afterInspection: (() => void) | undefined;

  constructor(store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>), options?: KeyvStoreOptions) {
    const { prefix = 'keyv/', bytesMax } = checks.optionsOf('KeyvStore', options, OPTIONS);
    this.#keys = bytesMax === undefined ? new CacheStore(store, prefix) : new BoundedStore(store, prefix, bytesMax);

    Object.defineProperty(this, 'namespace', {
      enumerable: true,
      configurable: true,
      get: () => this.#namespaces.at(-1),
      set: (namespace: string | undefined) => {
        // A single Keyv may change its namespace, as Cacheable makes it do.
        if (!this.#isAttaching) this.#namespaces.pop();
        this.#namespaces.push(namespace);
        this.#isAttaching = false;
      },
    });

    // Only Keyv 6 reads this property. It then looks for methods, and calls on().
    Object.defineProperty(this, 'capabilities', { get: () => this.#prepareForKeyv6() });
  }

  /** Keyv subscribes to `error` events here. None are emitted, because failed calls reject. */
  on(): this {
    this.#afterInspection?.();
    this.#afterInspection = undefined;
    this.#isAttaching = !this.#isKeyv6;
    return this;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const [keys, name] = this.#locate(key);
    return (await keys.get(name))?.toString() as Value | undefined;
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    const [keys, name] = this.#locate(key);
    try {
      await keys.set(name, checks.text('the serialized value', value), ttlMs ?? undefined);
    } catch (error) {
      // Keyv swallows the error.
      if ((error as Partial<StoreError> | undefined)?.code === 'request-too-large' && !this.#hasWarnedOfSize) {
        this.#hasWarnedOfSize = true;
        // The warning omits the key, which may be a session id.
        const problem = `a value is too large to store (${Buffer.byteLength(value)} bytes)`;
        process.emitWarning(`${problem}, so any previous value was deleted: compress or split the new value`, {
          code: 'QUORATE_KEYV',
        });
      }
      throw error;
    }
  }

  async delete(key: string): Promise<boolean> {
    const [keys, name] = this.#locate(key);
    return await keys.delete(name);
  }

  async clear(): Promise<void> {
    await (this.#isKeyv6 ? this.#keyv6Namespace().clear() : this.#keys.clear(this.#namespacePrefixOf('')));
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    if (!this.#isKeyv6) {
      const folder = this.#namespacePrefixOf(`${namespace}:`);
      for await (const [key, value] of this.#keys.scan(folder)) yield [key.slice(folder.length), value.toString()];
    } else yield* this.#keyv6Namespace().entries();
  }

  /**
   * Keyv 6 sets `namespace` and sends bare keys if a store has all the methods below, and otherwise sends
   * `NAMESPACE::KEY`. Bare keys can belong to one Keyv only, so a second one is refused. Keyv 5 must
   * not see these methods, or it would skip its hooks and error handling.
   */
  #prepareForKeyv6(): undefined {
    if (this.#afterInspection !== undefined) return;
    if (this.#isKeyv6) throw invalid(`this KeyvStore already belongs to a Keyv: ${ADVICE}`);

    const has = async (key: string): Promise<boolean> => (await this.get(key)) !== undefined;
    const methods = {
      // Keyv mistakes a store for a Map unless has() is declared `async`.
      has,
      hasMany: (keys: readonly string[]) => Promise.all(keys.map(has)),
      setMany: (entries: readonly Entry[]) =>
        Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl))),
      deleteMany: (keys: readonly string[]) => Promise.all(keys.map((key) => this.delete(key))),
    };
    for (const [name, method] of Object.entries(methods)) if (!(name in this)) Reflect.set(this, name, method);

    this.#afterInspection = () => void (this.#isKeyv6 = true);
  }

  /** Returns the key space that stores an entry, and the entry's key within it. */
  #locate(key: string): readonly [PrefixedStore | Namespace, string] {
    if (!this.#isKeyv6) return [this.#keys, this.#namespacePrefixOf(key) + key];
    const namespace = this.#keyv6Namespace();
    // Entries with a limit have no legacy keys.
    return this.#keys instanceof BoundedStore ? [this.#keys, namespace.keyOf(key)] : [namespace, key];
  }

  #keyv6Namespace(): Namespace {
    return new Namespace(this.#keys, this.namespace);
  }

  /**
   * Returns the key prefix of the key's namespace. The name is escaped, so that no namespace's prefix contains
   * another's.
   */
  #namespacePrefixOf(key: string): string {
    const name = this.#namespaceOf(key) ?? '';
    if (name !== this.#latest.name) this.#latest = { name, prefix: `${encodeURIComponent(name)}/` };
    return this.#latest.prefix;
  }

  /**
   * Returns a key's namespace. If namespaces share the store, as in Keyv 5's own tests, the key's prefix decides.
   * clear() has no key, and then throws.
   */
  #namespaceOf(key: string): string | undefined {
    if (this.#namespaces.length <= 1) return this.namespace;
    const distinct = new Set(this.#namespaces);
    const owners = distinct.size > 1 ? [...distinct].filter((one) => key.startsWith(`${one}:`)) : [this.namespace];
    if (owners.length !== 1) {
      throw invalid(
        `cannot determine the key's namespace: this KeyvStore is shared by ${[...distinct].join(', ')}; ${ADVICE}`,
      );
    }
    return owners[0];
  }
}
