/** The keys of a cache: without a limit, or with `bytesMax`, which evicts the oldest of them. */
import type { Bytes, Store, StoreError } from '@quorate/api';
import { BoundedEntries } from '@quorate/recipes/internal';
import { PrefixedStore, ttlOptions } from './prefixed-store.js';
import { DELETING_ERRORS, EXTENT } from './waiting-calls.js';

/** Deletes the previous value if the new one is too large. It is outdated, and a cache may drop any entry. */
export function deletingIfTooLarge(writing: Promise<boolean>, remove: () => Promise<boolean>): Promise<boolean> {
  return writing.catch(async (error: unknown) => {
    if ((error as Partial<StoreError> | undefined)?.code === 'request-too-large') {
      DELETING_ERRORS.set(error as object, await remove());
    }
    throw error;
  });
}

export class CacheStore extends PrefixedStore {
  protected override afterSet(key: string, writing: Promise<boolean>): Promise<boolean> {
    return deletingIfTooLarge(
      writing,
      async () => (await this.write(({ kv }) => kv.delete(this.prefix + key))).deleted > 0,
    );
  }
}

export class BoundedStore extends PrefixedStore {
  readonly #bytesMax: number;

  constructor(source: ConstructorParameters<typeof PrefixedStore>[0], prefix: string, bytesMax: number) {
    super(source, prefix);
    this.#bytesMax = bytesMax;
  }

  protected override async read(key: string): Promise<Buffer | undefined> {
    return await this.#entriesIn(await this.store).get(key, this.reads);
  }

  override set(key: string, value: Bytes, ttlMs: number = Infinity): Promise<unknown> {
    if (ttlMs <= 0) return this.delete(key);
    const send = (): Promise<boolean> =>
      deletingIfTooLarge(
        this.write((store) => this.#entriesIn(store).put(key, value, ttlOptions(ttlMs))),
        () => this.write((store) => this.#entriesIn(store).delete(key)),
      );
    return this.order.write(key, { extent: EXTENT.all, value, send });
  }

  override delete(key: string): Promise<boolean> {
    const send = (): Promise<boolean> => this.write((store) => this.#entriesIn(store).delete(key));
    return this.order.write(key, { extent: EXTENT.all, send });
  }

  override async clear(subPrefix: string): Promise<void> {
    await this.order.clear(subPrefix, () => this.write((store) => this.#entriesIn(store).clear(subPrefix)));
  }

  override async *scan(subPrefix: string): AsyncGenerator<[string, Buffer], void, undefined> {
    await this.order.settled();
    yield* this.#entriesIn(await this.store).scan(subPrefix);
  }

  #entriesIn(store: Store): BoundedEntries {
    return BoundedEntries.of(store, this.prefix, this.#bytesMax);
  }
}
