/**
 * Writes all messages of one store in the order of their calls. Retries can reorder concurrent writes, so only one
 * write is in flight, and the messages that wait meanwhile share the next one.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import type { Backend } from '@quorate/store/backend/backend';
import { runOutsideTransactionScope } from '@quorate/store/backend/transaction-scope';
import { BasicStore } from '@quorate/store/basic-store';
import { withBucketWait } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { type Packet, publishingRequest } from './format.js';

/** Memory for one store's unconfirmed messages, in bytes. */
export const UNCONFIRMED_BYTES_MAX: number = 64 * 1024 * 1024;
/** Estimated memory of a waiting call beside its message, in bytes. */
const CALL_BYTES = 1024;
const WRITE_BYTES_MAX = 256 * 1024;
/** Keys in one write. Each counts twice towards etcd's 128 operations. */
const WRITE_KEYS_MAX = 64;

interface Call {
  readonly name: string;
  readonly endMs: number;
  readonly signal: AbortSignal | undefined;
  /** Undefined while a schema validates the message. */
  bytes: Uint8Array | undefined;
  isSent: boolean;
  stopTimer: (() => void) | undefined;
  readonly settle: (error?: unknown) => void;
}

const publishers = new WeakMap<BasicStore, Publisher>();

export class Publisher {
  readonly #store: BasicStore;
  readonly #backend: Backend;
  /** The unsettled calls, in order. */
  readonly #calls = new Set<Call>();
  #bytes = 0;
  #isWriting = false;
  #wake: () => void = () => {};

  private constructor(store: BasicStore) {
    this.#store = store;
    this.#backend = BasicStore.backendOf(store);
  }

  static of(store: BasicStore): Publisher {
    if (!publishers.has(store)) publishers.set(store, new Publisher(store));
    return publishers.get(store) as Publisher;
  }

  /** Takes the message's place in the order at once, even if its encoding is still pending. */
  publish(name: string, encoded: Uint8Array | Promise<Uint8Array>, options: CallOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      const call = this.#enqueue(name, options, (error) => (error === undefined ? resolve() : reject(error)));
      if (encoded instanceof Promise) encoded.then((bytes) => this.#admit(call, bytes), call.settle);
      else this.#admit(call, encoded);

      if (!this.#isWriting) void this.#store.task(runOutsideTransactionScope(() => this.#writeAll()));
    });
  }

  #enqueue(name: string, options: CallOptions, done: Call['settle']): Call {
    const { clock, callTimeoutMs = Infinity } = this.#backend;
    const { deadlineMs = callTimeoutMs, signal } = options;
    let stopListening: (() => void) | undefined;
    const settle = (error?: unknown): void => {
      if (!this.#calls.delete(call)) return;
      if (call.bytes !== undefined) this.#bytes -= call.bytes.length + CALL_BYTES;
      call.stopTimer?.();
      stopListening?.();
      this.#wake();
      done(error);
    };

    const endMs = clock.nowMs() + deadlineMs;
    const call: Call = { name, endMs, signal, bytes: undefined, isSent: false, stopTimer: undefined, settle };
    this.#calls.add(call);

    const giveUp = (code: 'timeout' | 'cancelled', text: string): void =>
      settle(new StoreError(code, call.isSent ? 'unknown' : 'rejected', text, signal && { cause: signal.reason }));
    const expire = (): void =>
      giveUp('timeout', withBucketWait(this.#backend, `the store did not confirm the message within ${deadlineMs} ms`));
    if (deadlineMs !== Infinity) call.stopTimer = clock.after(deadlineMs, expire);
    if (signal !== undefined) {
      stopListening = onAbort(signal, () => giveUp('cancelled', 'the caller aborted this call'));
    }
    return call;
  }

  #admit(call: Call, bytes: Uint8Array): void {
    if (!this.#calls.has(call)) return;
    if (this.#bytes > 0 && this.#bytes + bytes.length > UNCONFIRMED_BYTES_MAX) {
      const text = `the publish buffer of ${UNCONFIRMED_BYTES_MAX >> 20} MiB is full: the store is unreachable, or slower than this publisher. Await earlier calls of publish()`;
      return call.settle(new StoreError('busy', 'rejected', text));
    }

    call.bytes = bytes;
    this.#bytes += bytes.length + CALL_BYTES;
    this.#wake();
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    // The first message of a burst would otherwise take a write of its own, for which all others would wait.
    await Promise.resolve();

    while (this.#calls.size > 0) {
      const batch = this.#nextBatch();
      if (batch.length > 0) await this.#write(batch);
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    this.#isWriting = false;
  }

  #nextBatch(): readonly Call[] {
    const batch: Call[] = [];
    let [bytes, keys] = [0, 0];
    for (const call of this.#calls) {
      if (call.bytes === undefined) break;
      bytes += call.bytes.length + call.name.length;
      if (call.name !== batch.at(-1)?.name) keys += 1;
      if (batch.length > 0 && (bytes > WRITE_BYTES_MAX || keys > WRITE_KEYS_MAX)) break;
      batch.push(call);
    }
    return batch;
  }

  async #write(calls: readonly Call[]): Promise<void> {
    const batch = calls.filter((call) => this.#calls.has(call));
    if (batch.length === 0) return;
    // A lone call leaves its deadline to the request, whose error knows whether any member was reached.
    if (batch.length === 1) batch[0]?.stopTimer?.();
    const endMs = batch.reduce((latest, call) => Math.max(latest, call.endMs), -Infinity);
    const deadlineMs = Math.max(0, Math.ceil(endMs - this.#backend.clock.nowMs()));
    const signal = batch.every((call) => call.signal === batch[0]?.signal) ? batch[0]?.signal : undefined;

    try {
      for (const call of batch) call.isSent = true;
      await this.#backend.txn(publishingRequest(packetsOf(batch)), { deadlineMs, ...(signal && { signal }) });
      for (const call of batch) call.settle();
    } catch (error) {
      const mayConcernOne = error instanceof StoreError && (error.kind === 'denied' || error.kind === 'invalid');
      if (!mayConcernOne || batch.length === 1) {
        for (const call of batch) call.settle(error);
        return;
      }

      for (const call of batch) call.isSent = false;
      await this.#write(batch.slice(0, batch.length >> 1));
      await this.#write(batch.slice(batch.length >> 1));
    }
  }
}

function packetsOf(batch: readonly Call[]): readonly Packet[] {
  const packets: Packet[] = [];
  for (const { name, bytes } of batch) {
    if (packets.at(-1)?.name !== name) packets.push({ name, id: packets.length, messages: [] });
    packets.at(-1)?.messages.push(bytes as Uint8Array);
  }
  return packets;
}
