import type {
  CacheStrategy,
  SetCacheKeyOptions,
} from '@vendure/core/dist/config/system/cache-strategy.js';
import type { Store } from 'quorate/client';
import { KeyvStore } from 'quorate/keyv';

/** The longest life of an entry. Nothing evicts a tag's keys, so they and their entries must expire. */
const TTL_MAX_MS = 24 * 3_600_000;

const tagPrefix = (tag: string) => `vendure/tags/${encodeURIComponent(tag)}/`;

export class QuorateCache implements CacheStrategy {
  // Vendure waits only 50 ms for a session's write before it sends the next one. The adapter keeps
  // such writes in order, and `store.kv` does not.
  private readonly entries: KeyvStore;
  private readonly writes = new Set<Promise<unknown>>();

  constructor(private readonly store: Store) {
    this.entries = new KeyvStore(store, { prefix: 'vendure/cache/' });
  }

  async get<T>(key: string): Promise<T | undefined> {
    const text = await this.entries.get<string>(key);
    return text === undefined ? undefined : JSON.parse(text);
  }

  async set(key: string, value: unknown, options: SetCacheKeyOptions = {}): Promise<void> {
    const { ttl, tags = [] } = options;
    const write = Promise.all([
      this.entries.set(key, JSON.stringify(value), Math.min(ttl || TTL_MAX_MS, TTL_MAX_MS)),
      ...tags.map((tag) => this.store.kv.put(tagPrefix(tag) + key, key, { ttlMs: TTL_MAX_MS })),
    ]);
    await this.track(write);
  }

  async delete(key: string): Promise<void> {
    await this.track(this.entries.delete(key));
  }

  /** Resolves when the writes that were called so far have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.writes);
  }

  private async track(write: Promise<unknown>): Promise<void> {
    this.writes.add(write);
    await write.finally(() => this.writes.delete(write));
  }

  /** A tag's keys are left to expire, or an entry that is being written could lose its tag. */
  async invalidateTags(tags: string[]): Promise<void> {
    // The scan must see the tags of earlier calls that were not awaited.
    await this.settled();

    for (const tag of tags) {
      const keys: string[] = [];
      for await (const { value } of this.store.kv.scan({ prefix: tagPrefix(tag) })) {
        keys.push(String(value));
      }

      while (keys.length > 0) {
        await Promise.all(keys.splice(-100).map((key) => this.delete(key)));
      }
    }
  }
}
