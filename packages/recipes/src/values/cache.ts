/** Caches: an in-memory Map of the keys under a prefix, kept up to date by a watch. */

import { backoffMs } from '@quorate/common/backoff';
import { onAbort } from '@quorate/runtime/on-abort';
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { type Bytes, decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { pause } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { type OnProgress, onlyNewProgress } from '@quorate/store/common/progress';
import { cancelledError, linkSignals } from '@quorate/store/common/signals';
import { withCallerStack } from '@quorate/store/common/stacks';
import type { Codec } from '../codecs/codecs.js';
import { startDeadline } from '../common/deadline.js';
import { type FollowedChange, follow } from '../common/follow.js';
import { warn } from '../common/retry.js';
import { warnOfInvalid } from './warnings.js';

export interface CacheOptions {
  /** Key prefix to cache. The prefix is stripped from the cache's keys. */
  readonly prefix: Bytes;
  /**
   * Timeout in milliseconds for the initial read. `Infinity` waits until the store is reachable. Default: fails after
   * 10,000 ms without receiving data.
   */
  readonly deadlineMs?: number | undefined;
  /** Stops updating the cache when aborted. */
  readonly signal?: AbortSignal | undefined;
}

const CACHE_CHECKS: OptionChecks<CacheOptions> = { prefix: checks.bytes, ...CALL_OPTION_CHECKS };

/** Default timeout in milliseconds for the initial read and for current(). */
const DEADLINE_MS = 10_000;
/** Pause between the reads of a cache whose user has lost the permission. */
const DENIED_PAUSE_MS = 2_000;
/** Milliseconds after which current() asks a lagging watch for its progress again. They double up to the maximum. */
const PROGRESS_PAUSE_MS = 2;
const PROGRESS_PAUSE_MS_MAX = 200;

/**
 * A read-only, in-memory Map of the keys under a prefix. A watch applies changes shortly after they happen in the
 * store. If the updates end for good, as when the store stops by itself, every read throws the cause.
 */
export class Cache<Value> implements ReadonlyMap<string, Value>, AsyncDisposable {
  readonly #store: BasicStore;
  readonly #prefix: Uint8Array;
  readonly #codec: Codec<never, Value>;
  #values = new Map<string, Value>();
  #refused = new Map<string, StoreError>();
  readonly #closed = new AbortController();
  /** Callbacks that wake pending current() calls when the cache changes. */
  readonly #waiters = new Set<() => void>();
  /** Asks the watch for its progress. Undefined at etcd and in a browser. */
  #requestProgress: (() => void) | undefined;
  /** Store revision that the cache reflects. */
  #revision = 0;
  #keyCount = 0;
  /** Number of times that all keys were read. */
  #fullReadCount = 0;
  /** True from the start of an outage until the cached keys are confirmed to match the store. */
  #mayBeStale = false;
  #error: unknown;
  /** Whether `#error` has ended the updates, although the program has closed neither the cache nor its store. */
  #hasFailed = false;

  private constructor(store: BasicStore, prefix: Uint8Array, codec: Codec<never, Value>) {
    this.#store = store;
    this.#prefix = prefix;
    this.#codec = codec;
  }

  /** Resolves when the initial read has filled the cache. @internal */
  static async open<Value>(
    store: BasicStore,
    options: CacheOptions,
    codec: Codec<never, Value>,
  ): Promise<Cache<Value>> {
    const { prefix, signal, deadlineMs } = checks.optionsOf('cache', options, CACHE_CHECKS);
    const cache = new Cache(store, CACHE_CHECKS.prefix('prefix', prefix) as Uint8Array, codec);
    await new Promise<void>((resolve, reject) => {
      void cache.#run(signal, deadlineMs, resolve).then(() => {
        reject(signal?.aborted === true ? cancelledError(signal) : cache.#closedError());
      });
    });
    return cache;
  }

  get size(): number {
    return this.#liveValues.size;
  }

  /** Keys whose values do not fit the schema, with the reasons. The cache leaves them out, with a warning. */
  get refused(): ReadonlyMap<string, StoreError> {
    return this.#refused;
  }

  get(name: string): Value | undefined {
    return this.#liveValues.get(name);
  }

  has(name: string): boolean {
    return this.#liveValues.has(name);
  }

  keys(): MapIterator<string> {
    return this.#liveValues.keys();
  }

  values(): MapIterator<Value> {
    return this.#liveValues.values();
  }

  entries(): MapIterator<[string, Value]> {
    return this.#liveValues.entries();
  }

  [Symbol.iterator](): MapIterator<[string, Value]> {
    return this.#liveValues[Symbol.iterator]();
  }

  forEach(callback: (value: Value, name: string, map: ReadonlyMap<string, Value>) => void): void {
    for (const [name, value] of this.#liveValues) callback(value, name, this);
  }

  get #liveValues(): Map<string, Value> {
    if (this.#hasFailed) throw this.#error;
    return this.#values;
  }

  /**
   * Resolves when the cache contains every write that was acknowledged before this call. The deadline (`deadlineMs`,
   * default 10,000) applies to the whole wait.
   */
  async current(options?: CallOptions): Promise<void> {
    const call = checks.optionsOf('current', options, CALL_OPTION_CHECKS);
    const controller = linkSignals(call.signal);
    const deadline = startDeadline(this.#store, 'current', controller, call.deadlineMs ?? DEADLINE_MS);
    try {
      await this.#catchUp({ ...call, signal: controller.signal });
    } catch (error) {
      deadline.throwIfMissed();
      throw withCallerStack(error);
    } finally {
      deadline.clear();
      controller.end();
    }
  }

  async #catchUp(call: CallOptions): Promise<void> {
    const [knownRevision, reads] = [this.#revision, this.#fullReadCount];
    // Without the watch's progress, the store must visit every cached key to find the latest put.
    const latestPut = this.#requestProgress === undefined && { sort: { by: 'mod', descending: true } as const };
    const { keyValues, count, revision } = await this.#store.kv.range({
      prefix: this.#prefix,
      ...(latestPut ? { ...latestPut, limit: 1, keysOnly: true } : { countOnly: true }),
      ...call,
    });
    const lastPut = latestPut ? (keyValues[0]?.modRevision ?? 0) : revision;

    // The cache is up to date if it has reached the store's revision. It is also up to date if it has seen the latest
    // put and has as many keys as the store. Any later change would be a deletion, and a cache that missed a deletion
    // would have more keys than the store.
    const isCurrent = (): boolean =>
      this.#revision >= revision || (this.#revision >= lastPut && this.#keyCount === count && this.#revision > 0);
    // Revisions go back only in a restore, after which the cache must read all keys again.
    const isFromFormerCluster = (): boolean => knownRevision > revision && this.#fullReadCount === reads;

    for (let waits = 0; this.#mayBeStale || isFromFormerCluster() || !isCurrent(); waits += 1) {
      if (this.#closed.signal.aborted) throw this.#closedError();
      if (call.signal?.aborted === true) throw cancelledError(call.signal);
      // The watch's member may lag behind the one that has served the read.
      if (this.#revision < revision) this.#requestProgress?.();
      await this.#waitForChange(backoffMs(waits, PROGRESS_PAUSE_MS, PROGRESS_PAUSE_MS_MAX), call.signal);
    }
  }

  #waitForChange(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        stopListening();
        this.#waiters.delete(wake);
        resolve();
      };
      const cancel = this.#store.clock.after(timeoutMs, wake);
      const stopListening = onAbort(signal, wake);
      this.#waiters.add(wake);
    });
  }

  /** Stops updating the cache. Cached values remain readable. */
  close(): Promise<void> {
    this.#closed.abort();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(signal: AbortSignal | undefined, deadlineMs: number | undefined, onFilled: () => void): Promise<void> {
    const controller = linkSignals(signal, this.#closed.signal);
    const deadline = startDeadline(this.#store, 'cache', controller, deadlineMs ?? DEADLINE_MS);
    const onProgress = deadlineMs === undefined ? onlyNewProgress(deadline.restart) : undefined;

    try {
      for await (const change of this.#changes(controller.signal, onProgress)) {
        deadline.clear();
        deadline.throwIfMissed();
        await this.#apply(change);
        onFilled();
        this.#wake();
      }
      deadline.throwIfMissed();
    } catch (error) {
      this.#error = error;
      this.#hasFailed =
        !this.#closed.signal.aborted && (!this.#store.closing.aborted || this.#store.stopError !== undefined);
    } finally {
      deadline.clear();
      controller.end();
      this.#closed.abort();
      this.#wake();
    }
  }

  /**
   * Yields the keys' changes. A permission that is lost after the first read may be granted again, so the cache keeps
   * retrying.
   */
  async *#changes(signal: AbortSignal, onProgress?: OnProgress): AsyncGenerator<FollowedChange, void, undefined> {
    const onDoubt = (mayBeStale: boolean): void => {
      this.#mayBeStale = mayBeStale;
      this.#wake();
    };
    const offerProgress = (request: () => void): void => void (this.#requestProgress = request);

    for (let warnedAt = 0; !signal.aborted; await pause(this.#store.clock, DENIED_PAUSE_MS, signal)) {
      try {
        yield* follow(this.#store, { prefix: this.#prefix }, { signal, onDoubt, onProgress, offerProgress });
        return;
      } catch (error) {
        if (this.#fullReadCount === 0 || !(error instanceof StoreError) || error.kind !== 'denied') throw error;
        if (warnedAt !== this.#fullReadCount) {
          warn(`${this.#title} keeps its old values, and is waiting for its permission to be restored`, error);
        }
        warnedAt = this.#fullReadCount;
      }
    }
  }

  async #apply({ state, revision, events }: FollowedChange): Promise<void> {
    const dropped: string[] = [];
    const decode = async ({ key, value }: KeyValue, values = this.#values, refused = this.#refused): Promise<void> => {
      const name = this.#nameOf(key);
      try {
        values.set(name, await this.#codec.decode(value));
        refused.delete(name);
      } catch (error) {
        if (!(error instanceof StoreError)) throw error;
        if (!this.#refused.has(name)) dropped.push(name);
        refused.set(name, error);
        values.delete(name);
      }
    };

    if (events === undefined) {
      const [values, refused] = [new Map<string, Value>(), new Map<string, StoreError>()];
      for (const keyValue of state.values()) await decode(keyValue, values, refused);
      // Swap in the complete maps, so that readers never see a partial reload.
      [this.#values, this.#refused] = [values, refused];
      this.#fullReadCount += 1;
      this.#requestProgress = undefined;
    } else {
      for (const { type, keyValue } of events) {
        if (type === 'put') await decode(keyValue);
        else for (const names of [this.#values, this.#refused]) names.delete(this.#nameOf(keyValue.key));
      }
    }

    this.#revision = revision;
    this.#keyCount = state.size;
    this.#warnOf(dropped.filter((name) => this.#refused.has(name)));
  }

  /** Emits one warning for all keys of a change, because a new schema may refuse thousands. */
  #warnOf([name, ...others]: readonly string[]): void {
    if (name === undefined) return;
    const rest = others.length === 0 ? '' : ` (and ${others.length} more; see cache.refused)`;
    warnOfInvalid(
      `${this.#title} leaves out the invalid value of ${JSON.stringify(name)}${rest}`,
      this.#refused.get(name),
    );
  }

  get #title(): string {
    return `the cache of ${JSON.stringify(decodeUtf8(this.#prefix))}`;
  }

  #nameOf(key: Uint8Array): string {
    return decodeUtf8(key.subarray(this.#prefix.length));
  }

  #wake(): void {
    for (const wake of this.#waiters) wake();
  }

  #closedError(): unknown {
    return this.#error ?? this.#store.closing.reason ?? new StoreError('stopped', 'rejected', 'the cache was closed');
  }
}
