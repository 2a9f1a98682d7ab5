/**
 * Sends the checks of a server-side rate limit, either a sliding window or a token bucket (rate-limit/ of
 * @quorate/recipes).
 */
import { parseDecimal } from '@quorate/proto/updates';
import type { CallOptions } from './arguments/call-options.js';
import { toOwnedBytes } from './arguments/checks.js';
import { Extension } from './backend/extension.js';
import { BasicStore } from './basic-store.js';
import { mayBatch, WriteBatcher } from './contention/write-batcher.js';
import type { Writes } from './writes/writes.js';

export interface LimitCheck {
  /** A bucket's key, or the prefix of a window's keys. */
  readonly key: string;
  readonly count: number;
  readonly ttlMs: number;
}

type Change = 'TAKE_SLOT' | 'TAKE_TOKEN';

/**
 * The calls that are still allowed, or the negated milliseconds to wait. Undefined if the store lacks this kind of
 * check.
 */
type LimitResult = number | undefined;

/**
 * Maximum number of checks in one transaction. With larger batches, the client and the member would mostly wait for
 * each other.
 */
export const BATCH_CHECKS_MAX = 32;

export class LimitChecks {
  readonly #writes: Writes;
  readonly #change: Change;
  readonly #extension: Extension;
  readonly #batcher: WriteBatcher<LimitCheck, LimitResult>;

  constructor(store: BasicStore, change: Change) {
    this.#writes = BasicStore.writesOf(store);
    this.#change = change;
    this.#extension = new Extension(store.clock);
    this.#batcher = new WriteBatcher((checks) => this.#send(checks, {}), BATCH_CHECKS_MAX, store.draining);
  }

  take(check: LimitCheck, call: CallOptions): Promise<LimitResult> {
    // A transaction puts a key only once.
    if (mayBatch(call)) return this.#batcher.add(check, check.key);
    this.#batcher.flush();
    return this.#send([check], call).then(([result]) => result);
  }

  async #send(checks: readonly LimitCheck[], call: CallOptions): Promise<readonly LimitResult[]> {
    const change = this.#change;
    // `lease` and `ignoreLease` exclude each other, so that etcd refuses the put instead of ignoring `change`.
    const success = checks.map(({ key, count, ttlMs }) => ({
      requestPut: {
        key: toOwnedBytes(key),
        value: toOwnedBytes(String(count)),
        change,
        ttlMs,
        lease: 1n,
        ignoreLease: true,
      },
    }));

    const done = await this.#extension.use(() => this.#writes.run({ compare: [], success, failure: [] }, call));
    return (done?.results ?? []).map((one) => (one.kind === 'put' && one.value ? parseDecimal(one.value) : undefined));
  }
}
