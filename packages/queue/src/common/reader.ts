/** Reads many ranges of one queue in few requests, all within one deadline. */

import type { MessageInit, RangeRequest } from '@quorate/proto';
import type { Backend, KeyValue, RangeResult } from '@quorate/store/backend/backend';
import { BasicStore } from '@quorate/store/basic-store';
import type { Bounds } from '@quorate/store/common/bounds';
import { isTooLarge, mayNeedSmallerPages } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import type { QueueKeys } from './keys.js';

/** Maximum ranges in one transaction. etcd allows 128 operations. */
const RANGES_MAX = 128;

export class QueueReader {
  readonly keys: QueueKeys;
  readonly #backend: Backend;
  readonly #remaining: () => Bounds;
  #rangesMax = RANGES_MAX;

  constructor(store: BasicStore, keys: QueueKeys, remaining: () => Bounds) {
    this.keys = keys;
    this.#backend = BasicStore.backendOf(store);
    this.#remaining = remaining;
  }

  get nowMs(): number {
    return this.#backend.clock.dateMs();
  }

  /** Leaves out the values, unless a range asks for them. Each run of `together` ranges is read at one revision. */
  async read(ranges: readonly MessageInit<RangeRequest>[], together: number = 1): Promise<readonly RangeResult[]> {
    const found: RangeResult[] = [];
    while (found.length < ranges.length) {
      const count = together * Math.max(1, Math.floor(this.#rangesMax / together));
      const some = ranges.slice(found.length, found.length + count);
      const success = some.map((one) => ({ requestRange: { keysOnly: true, ...one } }));
      try {
        const { revision, results } = await this.#backend.txn({ success }, this.#remaining());
        found.push(...results.map((result) => ({ ...(result as Omit<RangeResult, 'revision'>), revision })));
      } catch (error) {
        // The server may have lower limits than etcd's defaults.
        if (!(isTooLarge(error) || mayNeedSmallerPages(error)) || some.length <= together) throw error;
        this.#rangesMax = some.length >> 1;
      }
    }
    return found;
  }

  /** Like read(), for one range outside a transaction, where the store may sort and filter any number of keys. */
  range(request: MessageInit<RangeRequest>): Promise<RangeResult> {
    return this.#backend.range({ keysOnly: true, ...request }, this.#remaining());
  }

  async get(names: readonly string[], options?: MessageInit<RangeRequest>): Promise<readonly (KeyValue | undefined)[]> {
    const found = await this.read(names.map((name) => ({ key: octets(name), ...options })));
    return found.map(({ keyValues }) => keyValues[0]);
  }

  async dateOf(revision: number): Promise<number | undefined> {
    return await this.#backend.dateOf?.(revision, this.#remaining());
  }
}
