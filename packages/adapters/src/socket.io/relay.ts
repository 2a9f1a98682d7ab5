/** Carries the messages of all a server's namespaces over one channel, because a connection's watches are limited. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Channel, Store } from '@quorate/api';
import type { PrefixedStore } from '../prefixed-store.js';
import { decode, encode, type ServerMessage } from './messages.js';

const RETRY_MS = 1_000;
const WARNING_INTERVAL_MS = 60_000;

interface Subscriber {
  receive(message: ServerMessage): void;
  /** Called with each store, before the subscription to it. */
  onStore(store: Store): void;
}

export function channelOf(store: Store, prefix: string): Channel<string | Uint8Array, Buffer> {
  return store.channel(`${prefix}events`);
}

export class ChannelRelay {
  readonly #source: PrefixedStore;
  readonly #onGap: () => unknown;
  readonly #onError = (error: unknown): void => this.warn('could not receive from the other servers', error);
  readonly #warnedAtMs = new Map<string, number>();
  #flushed: Promise<unknown> = Promise.resolve();

  constructor(source: PrefixedStore, onGap: (() => unknown) | undefined) {
    this.#source = source;
    this.#onGap = onGap ?? (() => this.warn('may have missed broadcasts', 'handle this with onGap'));
  }

  /** Resolves when all messages so far are committed, or have failed. */
  get flushed(): Promise<unknown> {
    return this.#flushed;
  }

  /** Resolves when the message is committed. `subject` describes it in an error. */
  publish(message: ServerMessage, subject?: () => string): Promise<void> {
    let text = '';
    const send = async (): Promise<void> => {
      text = encode(message);
      await channelOf(await this.#source.store, this.#source.prefix).publish(text);
    };

    const sent = send();
    this.#flushed = sent.catch((error: unknown) => {
      if (subject === undefined) return;
      const size = text === '' ? '' : ` (${Buffer.byteLength(text)} bytes)`;
      this.warn('could not send to the other servers', `${subject()}${size} failed with ${String(error)}`);
    });
    return sent;
  }

  /** Resolves when the subscription is live, or `signal` has ended it. It moves to a store that is opened again. */
  async subscribe(subscriber: Subscriber, signal: AbortSignal, isLate: boolean = false): Promise<void> {
    const deliver = (bytes: Buffer): void => subscriber.receive(decode(bytes) as ServerMessage);
    const options = { signal, onError: this.#onError, onGap: this.#onGap };

    for (let store: Store | undefined; !signal.aborted; isLate = true) {
      try {
        const current = await this.#source.store;
        if (current !== store) subscriber.onStore((store = current));
        await channelOf(current, this.#source.prefix).subscribe(deliver, options);
        if (isLate) this.reportGap();
        void this.#source.successorOf(current, signal).then((next) => next && this.subscribe(subscriber, signal, true));
        return;
      } catch (error) {
        if (!signal.aborted) this.#onError(error);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  reportGap(): void {
    Promise.resolve().then(this.#onGap).catch(this.#onError);
  }

  async hasTestStore(): Promise<boolean> {
    const store = await this.#source.store.catch(() => undefined);
    return store !== undefined && 'advance' in store.clock;
  }

  warn(what: string, cause: unknown, intervalMs: number = WARNING_INTERVAL_MS): void {
    if (performance.now() - (this.#warnedAtMs.get(what) ?? -Infinity) < intervalMs) return;
    this.#warnedAtMs.set(what, performance.now());
    const text = `the adapter for ${this.#source.prefix} ${what}: ${String(cause)}`;
    process.emitWarning(text, { code: 'QUORATE_BACKGROUND' });
  }
}
