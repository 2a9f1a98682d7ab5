/** Reads many ranges of one queue in few requests, all within one deadline. */
import type { MessageInit, RangeRequest } from '@quorate/proto';
import type { Bounds } from '../../common/bounds.js';
import { octets } from '../../common/octets.js';
import type { Backend, KeyValue, RangeResult } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';
import type { QueueKeys } from './keys.js';

/** Most ranges in one transaction. A server may allow fewer operations than etcd's 128. */
const RANGES_MAX = 32;

export class Reader {
  readonly keys: QueueKeys;
  readonly #backend: Backend;
  readonly #left: () => Bounds;

  constructor(store: BasicStore, keys: QueueKeys, left: () => Bounds) {
    this.keys = keys;
    this.#backend = BasicStore.backendOf(store);
    this.#left = left;
  }

  get nowMs(): number {
    return this.#backend.clock.dateMs();
  }

  /** Leaves out the values, unless a range asks for them. */
  async read(ranges: readonly MessageInit<RangeRequest>[]): Promise<readonly RangeResult[]> {
    const found: RangeResult[] = [];
    for (let from = 0; from < ranges.length; from += RANGES_MAX) {
      const success = ranges
        .slice(from, from + RANGES_MAX)
        .map((one) => ({ requestRange: { keysOnly: true, ...one } }));
      const { revision, results } = await this.#backend.txn({ success }, this.#left());
      for (const result of results) if (result.kind === 'range') found.push({ ...result, revision });
    }
    return found;
  }

  async get(names: readonly string[], options?: MessageInit<RangeRequest>): Promise<readonly (KeyValue | undefined)[]> {
    const found = await this.read(names.map((name) => ({ key: octets(name), ...options })));
    return found.map(({ keyValues }) => keyValues[0]);
  }

  async dateOf(revision: number): Promise<number | undefined> {
    return await this.#backend.dateOf?.(revision, this.#left());
  }
}
