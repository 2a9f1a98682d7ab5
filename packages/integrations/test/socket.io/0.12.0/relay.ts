/** Carries the messages of all Socket.IO namespaces over one channel, because a connection's watches are limited. */
import { EventEmitter } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isAnyArrayBuffer } from 'node:util/types';
import type { ClusterMessage } from 'socket.io-adapter';
import type { PrefixedStore } from '../../../src/prefixed-store.js';

const RETRY_MS = 1_000;
const FLUSH_MS_MAX = 3_000;
const WARNING_INTERVAL_MS = 60_000;
/** The first character of bytes in base64. Text that begins with it gets a second one. */
const MARK = '\0';

type Receive = (message: ClusterMessage) => void;

export class ChannelRelay {
  readonly #source: PrefixedStore;
  readonly #name: string;
  readonly #onGap: () => unknown;
  readonly #namespaces = new EventEmitter();
  readonly #warnedAtMs = new Map<string, number>();
  #joined = 0;
  #life = new AbortController();
  #subscribed: Promise<void> = Promise.resolve();
  #published: Promise<void> = Promise.resolve();

  constructor(source: PrefixedStore, onGap: (() => unknown) | undefined) {
    this.#source = source;
    this.#name = `${source.prefix}events`;
    this.#onGap = onGap ?? (() => this.#warn('may have missed broadcasts', 'handle this with onGap'));
  }

  /** Resolves when the subscription is live, or no longer needed. */
  join(namespace: string, receive: Receive): Promise<void> {
    this.#namespaces.on(namespace, receive);
    if (this.#joined++ === 0) {
      this.#life = new AbortController();
      this.#subscribed = this.#subscribe(this.#life.signal);
    }
    return this.#subscribed;
  }

  /** Waits for the last messages, because the program may close the store next. */
  async leave(namespace: string, receive: Receive): Promise<void> {
    this.#namespaces.off(namespace, receive);
    if (--this.#joined === 0) this.#life.abort();
    await Promise.race([this.#published, sleep(FLUSH_MS_MAX, undefined, { ref: false })]);
  }

  publish(message: object): void {
    const send = async (): Promise<void> => {
      const text = JSON.stringify(message, replaceBytes);
      await (await this.#source.store).channel(this.#name).publish(text);
    };
    this.#published = send().catch((error: unknown) => this.#warn('could not send to the other servers', error));
  }

  async #subscribe(signal: AbortSignal): Promise<void> {
    const onError = (error: unknown): void => this.#warn('could not receive from the other servers', error);
    const deliver = (bytes: Buffer): void => {
      const message = JSON.parse(bytes.toString(), reviveBytes) as ClusterMessage;
      this.#namespaces.emit(message.nsp, message);
    };

    for (let isLate = false; !signal.aborted; isLate = true) {
      try {
        const channel = (await this.#source.store).channel(this.#name);
        await channel.subscribe(deliver, { signal, onError, onGap: this.#onGap });
        if (isLate) Promise.resolve().then(this.#onGap).catch(onError);
        return;
      } catch (error) {
        if (!signal.aborted) onError(error);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  #warn(what: string, cause: unknown): void {
    if (performance.now() - (this.#warnedAtMs.get(what) ?? -Infinity) < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs.set(what, performance.now());
    const text = `the adapter for ${this.#source.prefix} ${what}: ${String(cause)}`;
    process.emitWarning(text, { code: 'QUORATE_BACKGROUND' });
  }
}

function replaceBytes(this: Readonly<Record<string, unknown>>, key: string, converted: unknown): unknown {
  // A Buffer's toJSON() has already run, so only its holder still has the bytes.
  const value = ArrayBuffer.isView(this[key]) ? this[key] : converted;
  const view = isAnyArrayBuffer(value) ? new Uint8Array(value) : value;
  if (ArrayBuffer.isView(view)) {
    return MARK + Buffer.from(view.buffer, view.byteOffset, view.byteLength).toString('base64');
  }
  return typeof value === 'string' && value.startsWith(MARK) ? MARK + value : value;
}

function reviveBytes(_key: string, value: unknown): unknown {
  if (typeof value !== 'string' || !value.startsWith(MARK)) return value;
  return value[1] === MARK ? value.slice(1) : Buffer.from(value.slice(1), 'base64');
}
