/** Carries the messages of all a server's namespaces over one channel, because a connection's watches are limited. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Channel, Store } from '@quorate/api';
import { onAbort } from '@quorate/api/common';
import type { PrefixedStore } from '../prefixed-store.js';
import { decode, encode, type ServerMessage } from './messages.js';

const RETRY_MS = 1_000;
const WARNING_INTERVAL_MS = 60_000;

export function channelOf(store: Store, prefix: string): Channel<string | Uint8Array, Buffer> {
  return store.channel(`${prefix}events`);
}

export class ChannelRelay {
  readonly #source: PrefixedStore;
  readonly #onGap: () => unknown;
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

  /** Resolves when the subscription is live, or `signal` has ended it. */
  async subscribe(receive: (message: ServerMessage) => void, signal: AbortSignal): Promise<void> {
    const onError = (error: unknown): void => this.warn('could not receive from the other servers', error);
    const deliver = (bytes: Buffer): void => receive(decode(bytes) as ServerMessage);

    for (let isLate = false; !signal.aborted; isLate = true) {
      try {
        const channel = channelOf(await this.#source.store, this.#source.prefix);
        await channel.subscribe(deliver, { signal, onError, onGap: this.#onGap });
        if (isLate) Promise.resolve().then(this.#onGap).catch(onError);
        return;
      } catch (error) {
        if (!signal.aborted) onError(error);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  /** Calls `listener` when the program closes the store, unless `signal` is aborted first. */
  async onStoreClosing(listener: () => void, signal: AbortSignal): Promise<void> {
    const store = await this.#source.store.catch(() => undefined);
    onAbort(signal, onAbort(store?.closing, listener));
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
