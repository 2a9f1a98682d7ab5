/**
 * The entry point `quorate/express-rate-limit`.
 *
 * A client's window begins with its first request. That request writes two keys, which expire with the window:
 * `hits/<client>` counts the requests, and `ends/<client>` holds the time for the `RateLimit` and `Retry-After`
 * headers. Only those headers depend on a process's clock.
 */
import { type Operation, type OperationResult, op, type Store, when } from '@quorate/api';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { ADAPTER_CHECKS, type AdapterOptions, PrefixedStore } from './prefixed-store.js';
import { delayClose } from './waiting-calls.js';

export interface RateLimitStoreOptions extends AdapterOptions {
  /** The beginning of the limiter's keys, such as `limits/login/`. Limiters with one prefix share their counts. */
  readonly prefix: string;
}

/** A client's request count in its current rate-limit window, and the time at which the window ends. */
export interface ClientHits {
  readonly totalHits: number;
  readonly resetTime: Date;
}

const checkWindowMs = checks.ttlMs(1);
/** For each store, or function that returns one, the window of each prefix in milliseconds. */
const windowsByStore = new WeakMap<object, Map<string, number>>();

/**
 * Counts the requests of express-rate-limit across processes:
 * `rateLimit({ store: new RateLimitStore(store, { prefix: 'limits/login/' }), ... })`.
 */
export class RateLimitStore {
  readonly prefix: string;
  readonly #keys: PrefixedStore;
  readonly #windows: Map<string, number>;
  #windowMs = 60_000;

  constructor(store: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>), options: RateLimitStoreOptions) {
    const { prefix } = checks.optionsOf('RateLimitStore', options, ADAPTER_CHECKS);
    if (prefix === undefined) {
      throw invalid("each limiter needs its own prefix: write new RateLimitStore(store, { prefix: 'limits/login/' })");
    }
    this.prefix = prefix;
    this.#keys = new PrefixedStore(store, this.prefix);
    this.#windows = windowsByStore.get(store) ?? new Map();
    windowsByStore.set(store, this.#windows);
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = Math.ceil(checkWindowMs('windowMs', windowMs));
    // The newest limiter wins, because a reload may replace one. The earlier one fails if it is still in use.
    this.#windows.set(this.prefix, this.#windowMs);
  }

  async get(client: string): Promise<ClientHits | undefined> {
    const [hits, ends] = this.#keysOf(client);
    const [count, end] = await this.#run(op.get(hits), op.get(ends));
    return count === undefined ? undefined : hitsOf(count, end);
  }

  async increment(client: string): Promise<ClientHits> {
    this.#requireOneWindow();
    const [hits, ends] = this.#keysOf(client);
    const ttlMs = this.#windowMs;
    const begin = op.txn([when.absent(hits)], [op.put(ends, String(Date.now() + ttlMs), { ttlMs })]);
    const [, count, end] = await this.#run(begin, op.increment(hits, 1, { ttlMs }), op.get(ends));
    return hitsOf(count, end);
  }

  async decrement(client: string): Promise<void> {
    const [hits] = this.#keysOf(client);
    await this.#change(op.txn([when.exists(hits), when.value(hits, '!=', '0')], [op.increment(hits, -1)]));
  }

  async resetKey(client: string): Promise<void> {
    await this.#change(...this.#keysOf(client).map((key) => op.delete(key)));
  }

  async resetAll(): Promise<void> {
    await this.#change(...this.#keysOf('').map((prefix) => op.delete({ prefix })));
  }

  /** The shorter of two windows would end the count of the longer one. */
  #requireOneWindow(): void {
    if ((this.#windows.get(this.prefix) ?? this.#windowMs) === this.#windowMs) return;
    throw invalid(`two limiters with different windows have the prefix ${this.prefix}: give each its own prefix`);
  }

  #keysOf(client: string): readonly [string, string] {
    return [`${this.prefix}hits/${client}`, `${this.prefix}ends/${client}`];
  }

  /** Runs a write that the store's close() waits for, because the caller has no result to await. */
  async #change(...operations: readonly Operation[]): Promise<void> {
    const result = this.#run(...operations);
    const ended = Promise.allSettled([result]).then(() => {});
    delayClose(this.#keys.store, ended, () => ended);
    await result;
  }

  /**
   * Runs a transaction, and resolves with the value that each operation has read or computed. The adapter adds no retry
   * to the store's own, because etcd would count the request twice after a lost response.
   */
  async #run(...operations: readonly Operation[]): Promise<readonly (string | undefined)[]> {
    const { results } = await (await this.#keys.store)
      .txn()
      .do(...operations)
      .commit();
    return results.map(textIn);
  }
}

function textIn(result: OperationResult): string | undefined {
  if (result.kind === 'range') return result.keyValues[0]?.value.toString();
  return result.kind === 'put' ? result.value?.toString() : undefined;
}

/** The `ends/` key may expire just before the `hits/` key. A missing `end` therefore means that the window ends now. */
function hitsOf(count: string | undefined, end: string | undefined): ClientHits {
  return { totalHits: Number(count), resetTime: new Date(Math.max(Date.now(), Number(end ?? 0))) };
}
