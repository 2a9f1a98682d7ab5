/** The base of all adapters: access to the keys under one prefix, in a store that may be opened lazily. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bytes, PutResult, Store } from '@quorate/api';
import { checkStore } from '@quorate/api/check-store';
import { checks, type OptionChecks, TTL_MS_MAX } from '@quorate/store/arguments';
import { withFallback } from '@quorate/store/common';
import { hasStoppedByItself, isReopened, KEPT_STORE, untilAborted } from '@quorate/store/internal';
import { KeyOrder } from './key-order.js';
import { KeyReader } from './key-reader.js';
import { EXTENT } from './waiting-calls.js';

export interface AdapterOptions {
  /** The beginning of every key that the adapter writes. */
  readonly prefix?: string | undefined;
}

/** An empty prefix is refused, because an adapter's `clear()` would then delete the whole store. */
export const ADAPTER_CHECKS: OptionChecks<AdapterOptions> = { prefix: checks.name };

/** Milliseconds between attempts to get another store after a stop. */
const REOPEN_PAUSE_MS = 1_000;

export type Created = Pick<PutResult, 'created'>;
type WriteAttempt<Result> = (store: Store) => Promise<Result>;

export class PrefixedStore {
  readonly prefix: string;
  readonly order: KeyOrder = new KeyOrder(() => this.store);
  readonly reads: KeyReader = new KeyReader(() => this.store);
  readonly #open: () => Store | PromiseLike<Store>;
  #store: Promise<Store> | undefined;
  readonly #mayAskAgain: boolean;
  readonly #isBackground: boolean;
  /** The store that `#store` has resolved with. */
  #opened: Store | undefined;

  /** `isBackground` marks an adapter whose own timers make calls. They must not open a store that was closed. */
  constructor(
    source: Store | PromiseLike<Store> | (() => Store | PromiseLike<Store>),
    prefix: string,
    { isBackground = false }: { readonly isBackground?: boolean } = {},
  ) {
    this.prefix = prefix;
    this.#mayAskAgain = typeof source === 'function';
    this.#isBackground = isBackground;
    this.#open = typeof source === 'function' ? source : () => source;
    if (typeof source === 'function') return;
    const isPending = typeof (source as Partial<PromiseLike<Store>> | undefined)?.then === 'function';
    // The promise may reject before the first call, and an unhandled rejection would end the process.
    if (isPending) this.store.catch((error: unknown) => warnOfRejection(prefix, error));
    else this.#store = Promise.resolve(checkStore('store', source));
  }

  /** The store. Calls share one attempt to get it, and the first call after a failure or a stop makes another. */
  get store(): Promise<Store> {
    if (this.#needsAnotherStore()) this.#store = this.#opened = undefined;
    this.#store ??= Promise.resolve()
      .then(() => this.#open())
      .then((store) => (this.#opened = checkStore('store', store)))
      .catch((error: unknown) => {
        this.#store = undefined;
        throw error;
      });
    return this.#store;
  }

  /** Waits for the end of `store`. If it has stopped by itself, resolves with the store that takes its place. */
  async successorOf(store: Store, signal: AbortSignal): Promise<Store | undefined> {
    await untilAborted(signal, store.closed);
    while (this.#mayAskAgain && hasStoppedByItself(store) && !signal.aborted) {
      const next = await this.store.catch(() => store);
      if (next !== store) return next;
      await sleep(REOPEN_PAUSE_MS, undefined, { ref: false });
    }
    return undefined;
  }

  #needsAnotherStore(): boolean {
    if (!this.#mayAskAgain || this.#opened === undefined) return false;
    if (this.#isBackground && !hasStoppedByItself(this.#opened)) return false;
    // keepStore() knows when to refuse. Another function would open the store again for a request that arrives during
    // the shutdown, or open an empty store in place of a lost directory. So the program must open it first.
    return KEPT_STORE in this.#open ? this.#opened.closed.aborted : isReopened(this.#opened);
  }

  /**
   * Runs a write. The adapted libraries do not retry, so after a lost response this retries once if the store does not
   * deduplicate writes.
   */
  async write<Result>(send: WriteAttempt<Result>): Promise<Result> {
    return (await sendTo(await this.store, send)).result;
  }

  get(key: string): Promise<Buffer | undefined> {
    const waiting = this.order.readAfterWrites(key, () => this.read(key));
    return waiting?.then((value) => (value === undefined ? value : Buffer.from(value))) ?? this.read(key);
  }

  async has(key: string): Promise<boolean> {
    const waiting = this.order.readAfterWrites(key, () => this.read(key));
    if (waiting !== undefined) return (await waiting) !== undefined;
    return (await (await this.store).kv.range({ key: this.prefix + key, countOnly: true })).count > 0;
  }

  protected async read(key: string): Promise<Buffer | undefined> {
    return (await this.reads.getMany([this.prefix + key]))[0]?.value;
  }

  /**
   * Writes a value, or deletes the key if `ttlMs` is not positive. After a lost response, `repeat` runs instead of a
   * second put.
   */
  set(key: string, given: Bytes, ttlMs: number = Infinity, repeat?: WriteAttempt<Created>): Promise<unknown> {
    if (ttlMs <= 0) return this.delete(key);
    // The caller may reuse its bytes while the write waits.
    const value = typeof given === 'string' ? given : checks.bytes('value', given);
    const put: WriteAttempt<Created> = ({ kv }) => kv.put(this.prefix + key, value, ttlOptions(ttlMs));
    const write = async (): Promise<boolean> => !(await sendTo(await this.store, put, repeat)).result.created;
    return this.order.write(key, { extent: EXTENT.all, value, send: () => this.afterSet(key, write()) });
  }

  /** Lets a subclass act on a write's failure before the key's next write is sent. */
  protected afterSet(_key: string, writing: Promise<boolean>): Promise<boolean> {
    return writing;
  }

  delete(key: string): Promise<boolean> {
    const send = async (): Promise<boolean> => (await this.write(({ kv }) => kv.delete(this.prefix + key))).deleted > 0;
    return this.order.write(key, { extent: EXTENT.all, send });
  }

  /** Deletes the keys that begin with `subPrefix`. */
  async clear(subPrefix: string): Promise<void> {
    await this.order.clear(subPrefix, () =>
      this.write(({ kv }) => kv.deleteRange({ prefix: this.prefix + subPrefix })),
    );
  }

  /** Yields the keys that begin with `subPrefix`, and their values. */
  async *scan(subPrefix: string, keysOnly: boolean = false): AsyncGenerator<[string, Buffer], void, undefined> {
    await this.order.settled();
    for await (const { key, value } of (await this.store).kv.scan({ prefix: this.prefix + subPrefix, keysOnly })) {
      yield [key.toString().slice(this.prefix.length), value];
    }
  }
}

function sendTo<Result>(
  store: Store,
  send: WriteAttempt<Result>,
  repeat: WriteAttempt<Result> = send,
): Promise<{ readonly result: Result }> {
  return withFallback(store, {}, (_, isRepeated) => (isRepeated ? repeat : send)(store), 1);
}

function warnOfRejection(prefix: string, error: unknown): void {
  process.emitWarning(
    `the adapter for ${prefix} failed to open its store, so all its calls will fail: ${String(error)}; to retry on each call, pass a function that returns the store`,
    { code: 'QUORATE_BACKGROUND' },
  );
}

/**
 * Returns the options of a put whose key lives for `ttlMs`. A time beyond the longest lease, 285 years, means for ever.
 */
export function ttlOptions(ttlMs: number): { readonly ttlMs?: number } {
  return ttlMs > TTL_MS_MAX ? {} : { ttlMs: Math.ceil(ttlMs) };
}
