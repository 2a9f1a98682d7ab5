/**
 * The entries of one namespace under Keyv 6.
 *
 * Entries have the keys that Keyv 5 gives them, `NAMESPACE/NAMESPACE:KEY`, so both versions share their data. Release 0.8.0 stored those of
 * Keyv 6 at a *legacy* key, `/NAMESPACE::KEY` or `/KEY`. Such an entry is still read until it is written again.
 */
import { type Operation, op } from '@quorate/api';
import { expiry, type Prefixed } from './prefixed.js';

/** Keyv 5's default namespace. */
const DEFAULT_NAMESPACE = 'keyv';

export class Namespace {
  readonly #keys: Prefixed;
  readonly #folder: string;
  readonly #present: string;
  readonly #former: string;

  constructor(keys: Prefixed, name: string | undefined) {
    this.#keys = keys;
    this.#folder = `${encodeURIComponent(name || DEFAULT_NAMESPACE)}/`;
    this.#present = `${this.#folder}${name || DEFAULT_NAMESPACE}:`;
    this.#former = name ? `/${name}::` : '/';
  }

  async get(key: string): Promise<string | undefined> {
    const [present, former] = await (await this.#keys.store).kv.getMany(this.#placesOf(key));
    return (former ?? present)?.value.toString();
  }

  async set(key: string, value: string, ttlMs: number = Infinity): Promise<void> {
    const [present, ...former] = this.#placesOf(key);
    const put = op.put(present, value, expiry(ttlMs));
    await this.#write([put, ...former.map((place) => op.delete(place))]);
  }

  delete(key: string): Promise<boolean> {
    return this.#write(this.#placesOf(key).map((place) => op.delete(place)));
  }

  async clear(): Promise<void> {
    await this.#keys.clear(this.#folder);
    for await (const [key] of this.#below(this.#former)) if (this.#ownsFormer(key)) await this.delete(key);
  }

  async *entries(): AsyncGenerator<[string, string], void> {
    yield* this.#below(this.#present);
    for await (const entry of this.#below(this.#former)) if (this.#ownsFormer(entry[0])) yield entry;
  }

  /**
   * Returns whether the legacy key belongs to this namespace. Without a namespace, the legacy prefix `/` also matches others'
   * `/NAMESPACE::KEY`.
   */
  #ownsFormer(key: string): boolean {
    return this.#former !== '/' || !key.includes('::');
  }

  #placesOf(key: string): readonly [string, ...string[]] {
    const { prefix } = this.#keys;
    return [prefix + this.#present + key, ...(this.#ownsFormer(key) ? [prefix + this.#former + key] : [])];
  }

  async *#below(start: string): AsyncGenerator<[string, string], void> {
    for await (const [key, value] of this.#keys.scan(start)) yield [key.slice(start.length), value.toString()];
  }

  /** Resolves with whether a key was deleted. */
  async #write(operations: readonly Operation[]): Promise<boolean> {
    const { results } = await this.#keys.write((store) =>
      store
        .txn()
        .do(...operations)
        .commit(),
    );
    return results.some((result) => 'deleted' in result && result.deleted > 0);
  }
}
