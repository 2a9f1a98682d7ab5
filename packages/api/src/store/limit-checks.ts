/** Sends the checks of a server-side rate limit, either a sliding window or a token bucket (recipes/rate-limit). */
import { numberIn } from '@quorate/proto/updates';
import type { CallOptions } from '../arguments/call-options.js';
import { ownBytes } from '../arguments/checks.js';
import { Gatherer, mayShare } from '../common/gatherer.js';
import { BasicStore } from './basic-store.js';
import { Extension } from './extension.js';
import type { TxnSender } from './writes.js';

export interface LimitCheck {
  /** A bucket's key, or the prefix of a window's keys. */
  readonly key: string;
  readonly count: number;
  readonly ttlMs: number;
}

type Change = 'TAKE_SLOT' | 'TAKE_TOKEN';

/** The calls that are still allowed, or the negated milliseconds to wait. Undefined if the store lacks this kind of check. */
type Answer = number | undefined;

/** Maximum number of checks in one transaction. With larger batches, the client and the member would mostly wait for each other. */
export const GATHERED_MAX = 32;

export class LimitChecks {
  readonly #writes: TxnSender;
  readonly #change: Change;
  readonly #extension: Extension;
  readonly #gatherer: Gatherer<LimitCheck, Answer>;

  constructor(store: BasicStore, change: Change) {
    this.#writes = BasicStore.writesOf(store);
    this.#change = change;
    this.#extension = new Extension(store.clock);
    this.#gatherer = new Gatherer((checks) => this.#send(checks, {}), GATHERED_MAX, store.draining);
  }

  take(check: LimitCheck, call: CallOptions): Promise<Answer> {
    // A transaction puts a key only once.
    if (mayShare(call)) return this.#gatherer.add(check, check.key);
    this.#gatherer.flush();
    return this.#send([check], call).then(([answer]) => answer);
  }

  async #send(checks: readonly LimitCheck[], call: CallOptions): Promise<readonly Answer[]> {
    const change = this.#change;
    // `lease` and `ignoreLease` exclude each other, so that etcd refuses the put instead of ignoring `change`.
    const success = checks.map(({ key, count, ttlMs }) => ({
      requestPut: { key: ownBytes(key), value: ownBytes(String(count)), change, ttlMs, lease: 1n, ignoreLease: true },
    }));
    const done = await this.#extension.use(() => this.#writes.run({ compare: [], success, failure: [] }, call));
    return (done?.results ?? []).map((one) => (one.kind === 'put' && one.value ? numberIn(one.value) : undefined));
  }
}
