/** Delivers the messages of a channel from a watch, and starts a new watch after a gap. */

import { onAbort } from '@quorate/runtime/on-abort';
import { type KeyRange, prefixRange } from '@quorate/store/arguments/selection';
import type { KeyValue, WatchBatch, WatchEvent } from '@quorate/store/backend/backend';
import { BasicStore } from '@quorate/store/basic-store';
import { bounded } from '@quorate/store/common/bounds';
import { pause } from '@quorate/store/common/clock';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { cancelledError, type LinkedSignal, linkSignals } from '@quorate/store/common/signals';
import { callHook, isHistoryGap, retryUntilAborted, warn } from '../common/retry.js';
import { channelOf, KEY_INFIX, unpack } from './format.js';

export interface SubscribeOptions {
  /** Whether to receive from every channel whose name begins with this one's. Default: false. */
  readonly prefix?: boolean | undefined;
  /** Called when messages may have been missed, before the next message. Default: a warning. */
  readonly onGap?: (() => unknown) | undefined;
  /** Receives the errors of the listener, of invalid messages and of the subscription itself. Default: a warning. */
  readonly onError?: ((error: unknown) => unknown) | undefined;
  /** Ends the subscription. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds to wait for the subscription to begin. Default: the store's deadline for a call. */
  readonly deadlineMs?: number | undefined;
}

/** A subscription, which lasts until it or its store is closed. */
export interface Subscription extends AsyncDisposable {
  /** Ends the subscription, without waiting for a running listener. Safe to call twice. */
  close(): Promise<void>;
}

type Deliver = (bytes: Uint8Array, name: string, signal: AbortSignal) => Promise<void>;

/** Milliseconds between attempts to subscribe again after a refusal, such as a revoked permission. */
const REFUSED_PAUSE_MS = 2_000;

export class ChannelSubscriber {
  readonly #store: BasicStore;
  readonly #name: string;
  readonly #deliver: Deliver;
  readonly #options: SubscribeOptions;
  readonly #range: KeyRange;
  readonly #life: LinkedSignal;

  constructor(store: BasicStore, name: string, deliver: Deliver, options: SubscribeOptions) {
    this.#store = store;
    this.#name = name;
    this.#deliver = deliver;
    this.#options = options;
    this.#range = prefixRange(octets(options.prefix === true ? name : name + KEY_INFIX));
    this.#life = linkSignals(options.signal, store.closing);
  }

  async start(): Promise<Subscription> {
    const { clock, callTimeoutMs = Infinity, closed } = BasicStore.backendOf(this.#store);
    const { deadlineMs = callTimeoutMs, signal } = this.#options;
    const life = this.#life;
    onAbort(life.signal, () => life.end());
    const close = async (): Promise<void> => life.abort();

    const begin = (): Promise<void> =>
      new Promise((resolve, reject) => {
        onAbort(life.signal, () => reject(signal?.aborted === true ? cancelledError(signal) : life.signal.reason));
        this.#run(resolve).catch(reject);
      });
    await bounded(clock, { deadlineMs }, 'rejected', begin).catch((error: unknown) => {
      life.abort();
      throw error;
    });

    // close() ends subscriptions before the backend. So a backend that ends first is a member that has stopped itself.
    onAbort(life.signal, () => void (closed.aborted && this.#report(closed.reason)));
    return { close, [Symbol.asyncDispose]: close };
  }

  /** Rejects only if the first watch is refused. */
  async #run(onBegun: () => void): Promise<void> {
    const { signal } = this.#life;
    let [hasBegun, hasReported] = [false, false];
    // A gap is reported once the new watch is live, so that a program that reloads its state misses no later message.
    const onLive = async (): Promise<void> => {
      if (hasBegun) await this.#reportGap();
      [hasBegun, hasReported] = [true, false];
      onBegun();
    };

    while (!signal.aborted) {
      try {
        await this.#watch(onLive);
      } catch (error) {
        if (signal.aborted || isHistoryGap(error)) continue;
        if (!hasBegun) throw error;
        if (!hasReported) await this.#report(error);
        hasReported = true;
        await pause(this.#store.clock, REFUSED_PAUSE_MS, signal);
      }
    }
  }

  async #watch(onLive: () => Promise<void>): Promise<void> {
    const backend = BasicStore.backendOf(this.#store);
    const watch = linkSignals(this.#life.signal);
    const { signal } = watch;
    try {
      // A watch without a start revision would repeat messages at a member that lags.
      const read = (): Promise<Pick<WatchBatch, 'revision'>> =>
        backend.range({ key: this.#range.key, countOnly: true }, { signal });
      let seen = (await retryUntilAborted(this.#store, signal, read))?.revision;
      if (seen === undefined) return;

      const settings = { startRevision: seen + 1, previous: false, noPut: false, noDelete: false, signal };
      const batches = backend.watch(this.#range, { ...settings, isChannel: true });
      if ((await batches.next()).done !== true) await onLive();
      for await (const { revision, events } of batches) {
        await this.#receive(events, seen);
        seen = revision;
      }
    } finally {
      watch.abort();
      watch.end();
    }
  }

  /** Delivers each put that its own revision deletes (format.ts). */
  async #receive(events: readonly WatchEvent[], seen: number): Promise<void> {
    const puts = new Map<string, KeyValue>();
    let gapRevision = 0;
    for (const { type, keyValue } of events) {
      const { key, modRevision } = keyValue;
      const name = channelOf(key);
      if (name === undefined || modRevision <= seen || (name !== this.#name && !this.#options.prefix)) continue;

      const id = keyIdOf(key);
      const put = puts.get(id);
      if (type === 'put') puts.set(id, keyValue);
      else if (put?.modRevision === modRevision) await this.#deliverAll(put.value, name);
      else if (gapRevision !== modRevision) {
        // A compaction at exactly this revision has kept only its deletions.
        gapRevision = modRevision;
        await this.#reportGap();
      }
    }
  }

  async #deliverAll(value: Uint8Array, name: string): Promise<void> {
    const report = (error: unknown): Promise<void> => this.#report(error);
    try {
      for (const bytes of unpack(value)) await this.#deliver(bytes, name, this.#life.signal).catch(report);
    } catch (error) {
      await report(error);
    }
  }

  get #label(): string {
    return `the subscription to ${JSON.stringify(this.#name)}`;
  }

  async #reportGap(): Promise<void> {
    const { onGap = (): void => warn(this.#label, 'messages may have been missed; handle this with onGap') } =
      this.#options;
    if (!this.#life.signal.aborted) await callHook(`onGap of ${this.#label}`, onGap);
  }

  async #report(error: unknown): Promise<void> {
    const { onError = (): void => warn(this.#label, error) } = this.#options;
    await callHook(`onError of ${this.#label}`, () => onError(error));
  }
}
