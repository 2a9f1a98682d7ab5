/**
 * The entries of one namespace under Keyv 6.
 *
 * Entries have the keys that Keyv 5 gives them, `NAMESPACE/NAMESPACE:KEY`, so both versions share their data. A store
 * may also hold an entry of Keyv 6 at a *legacy* key, `/NAMESPACE::KEY` or `/KEY`. Such an entry is still read until it
 * is written again.
 */
import { type Operation, op } from '@quorate/api';
import { deletingIfTooLarge } from './bounded-store.js';
import { type PrefixedStore, ttlOptions } from './prefixed-store.js';
import { EXTENT } from './waiting-calls.js';

/** Keyv 5's default namespace. */
const DEFAULT_NAMESPACE = 'keyv';

export class Namespace {
  readonly #keys: PrefixedStore;
  readonly #namespacePrefix: string;
  readonly #currentPrefix: string;
  readonly #legacyPrefix: string;

  constructor(keys: PrefixedStore, name: string | undefined) {
    this.#keys = keys;
    this.#namespacePrefix = `${encodeURIComponent(name || DEFAULT_NAMESPACE)}/`;
    this.#currentPrefix = `${this.#namespacePrefix}${name || DEFAULT_NAMESPACE}:`;
    this.#legacyPrefix = name ? `/${name}::` : '/';
  }

  /** Returns an entry's key below the adapter's prefix. */
  keyOf(key: string): string {
    return this.#currentPrefix + key;
  }

  get(key: string): Promise<string | undefined> {
    const read = async (): Promise<string | undefined> => {
      const [current, legacy] = await this.#keys.reads.getMany(this.#storeKeysOf(key));
      return (legacy ?? current)?.value.toString();
    };
    return (
      this.#keys.order.readAfterWrites(this.#currentPrefix + key, read)?.then((value) => value?.toString()) ?? read()
    );
  }

  async set(key: string, value: string, ttlMs: number = Infinity): Promise<void> {
    const [current, ...legacy] = this.#storeKeysOf(key);
    const send = async (previous: boolean): Promise<boolean> => {
      const put = op.put(current, value, { previous, ...ttlOptions(ttlMs) });
      const deletions = legacy.map((storeKey) => op.delete(storeKey));
      const remove = (): Promise<boolean> => this.#write([op.delete(current), ...deletions]);
      return await deletingIfTooLarge(this.#write([put, ...deletions]), remove);
    };
    await this.#keys.order.write(this.#currentPrefix + key, { extent: EXTENT.all, value, send });
  }

  delete(key: string): Promise<boolean> {
    const send = (): Promise<boolean> => this.#write(this.#storeKeysOf(key).map((storeKey) => op.delete(storeKey)));
    return this.#keys.order.write(this.#currentPrefix + key, { extent: EXTENT.all, send });
  }

  async clear(): Promise<void> {
    await this.#keys.clear(this.#namespacePrefix);
    for await (const [key] of this.#scanPrefix(this.#legacyPrefix)) {
      if (this.#ownsLegacyKey(key)) await this.delete(key);
    }
  }

  async *entries(): AsyncGenerator<[string, string], void> {
    yield* this.#scanPrefix(this.#currentPrefix);
    for await (const entry of this.#scanPrefix(this.#legacyPrefix)) if (this.#ownsLegacyKey(entry[0])) yield entry;
  }

  /**
   * Returns whether the legacy key belongs to this namespace. Without a namespace, the legacy prefix `/` also matches
   * others' `/NAMESPACE::KEY`.
   */
  #ownsLegacyKey(key: string): boolean {
    return this.#legacyPrefix !== '/' || !key.includes('::');
  }

  #storeKeysOf(key: string): readonly [string, ...string[]] {
    const { prefix } = this.#keys;
    return [
      prefix + this.#currentPrefix + key,
      ...(this.#ownsLegacyKey(key) ? [prefix + this.#legacyPrefix + key] : []),
    ];
  }

  async *#scanPrefix(start: string): AsyncGenerator<[string, string], void> {
    for await (const [key, value] of this.#keys.scan(start)) yield [key.slice(start.length), value.toString()];
  }

  /** Resolves with whether a key was deleted, or a put returned a previous value. */
  async #write(operations: readonly Operation[]): Promise<boolean> {
    const { results } = await this.#keys.write((store) =>
      store
        .txn()
        .do(...operations)
        .commit(),
    );
    return results.some((result) =>
      result.kind === 'put' ? result.previous !== undefined : 'deleted' in result && result.deleted > 0,
    );
  }
}
