/**
 * Keeps the order of an adapter's calls for each key, with one write in flight. The adapted libraries were written for
 * one Redis connection, which keeps that order, while a store's retries do not.
 */
import { type Bytes, bounded, type Store } from '@quorate/api';
import { type KeyRead, type KeyWrite, WaitingCalls } from './waiting-calls.js';

export class KeyOrder {
  readonly #store: () => Promise<Store>;
  /** For each key with a write in flight: the end of that write, or the calls that wait for it. */
  readonly #pending = new Map<string, Promise<void> | WaitingCalls>();
  /** Resolves when all calls before the latest clear() have ended, apart from other clears. */
  #beforeClear: Promise<void> = Promise.resolve();
  /** Resolves when every clear() so far has ended. */
  #clearing: Promise<void> | undefined;

  constructor(store: () => Promise<Store>) {
    this.#store = store;
  }

  write(key: string, write: KeyWrite): Promise<boolean> {
    const waiting = this.#callsOf(key);
    if (waiting !== undefined) return waiting.add(write);

    const result = write.send(false);
    const forget = (): void => this.#forget(key, ended);
    const ended = result.then(forget, forget);
    this.#pending.set(key, ended);
    return result;
  }

  /** Reads after the key's pending writes, or returns undefined if there are none. Several calls may get one value. */
  readAfterWrites(key: string, read: KeyRead): Promise<Bytes | undefined> | undefined {
    return this.#callsOf(key)?.add(undefined, read);
  }

  /** Resolves when all writes that were called so far have settled. */
  async settled(): Promise<void> {
    const waits = Array.from(this.#pending.keys(), async (key) => await this.#callsOf(key)?.add());
    await Promise.all([Promise.resolve(this.#clearing), ...waits]);
  }

  /** Runs a deletion of many keys after all earlier writes, and before all later calls. Clears may overlap. */
  async clear(send: () => Promise<unknown>): Promise<void> {
    const earlier = Array.from(this.#pending.values(), (one) => (one instanceof WaitingCalls ? one.ended : one));
    this.#pending.clear();
    this.#beforeClear = Promise.all([this.#beforeClear, ...earlier]).then(() => {});

    let isAbandoned = false;
    const result = this.#beforeClear.then(() => isAbandoned || send());
    const end = (): void => {
      if (this.#clearing === clearing) this.#clearing = undefined;
    };
    const clearing = Promise.allSettled([Promise.resolve(this.#clearing), result]).then(end);
    this.#clearing = clearing;

    const opening = this.#store();
    // A program's wrapper of the store may lack task(). Its close() then does not wait for the deletion.
    opening.then((store) => store.task(clearing)).catch(() => {});
    const { clock, defaultDeadlineMs } = await opening;
    await bounded(clock, { deadlineMs: defaultDeadlineMs }, 'unknown', () => result).finally(
      () => (isAbandoned = true),
    );
  }

  /** Returns undefined if a call for this key need not wait. */
  #callsOf(key: string): WaitingCalls | undefined {
    const earlier = this.#pending.get(key) ?? this.#clearing;
    if (earlier === undefined || earlier instanceof WaitingCalls) return earlier;
    const calls: WaitingCalls = new WaitingCalls(earlier, this.#store(), () => this.#forget(key, calls));
    this.#pending.set(key, calls);
    return calls;
  }

  #forget(key: string, ended: unknown): void {
    if (this.#pending.get(key) === ended) this.#pending.delete(key);
  }
}
