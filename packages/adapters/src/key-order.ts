/**
 * Sends an adapter's calls after the earlier writes of their key, with one write in flight. The adapted libraries were
 * written for one Redis connection, which keeps that order, while a store's retries do not.
 */
import { type Bytes, bounded, type Store } from '@quorate/api';
import { delayClose, EXTENT, type KeyRead, type KeyWrite, WaitingCalls } from './waiting-calls.js';

/** The running deletions of one prefix. */
interface Clears {
  /** Resolves when the earlier writes below the prefix have ended. */
  readonly started: Promise<void>;
  readonly ended: Promise<void>;
}

export class KeyOrder {
  readonly #store: () => Promise<Store>;
  /** For each key with a write in flight: the end of that write, or the calls that wait for it. */
  readonly #pending = new Map<string, Promise<void> | WaitingCalls>();
  /** The ends of those writes in #pending that change only the expiry. */
  readonly #renewals = new WeakSet<Promise<void>>();
  /** For each key: the reads that have overtaken a renewal. */
  readonly #reads = new Map<string, WaitingCalls>();
  readonly #clears = new Map<string, Clears>();
  /** Number of writes in flight that did not have to wait. WaitingCalls makes close() wait for the others. */
  #directWrites = 0;
  /** Number of those writes that change more than the expiry. */
  #directChanges = 0;
  #onDirectWritesEnded: () => void = () => {};

  constructor(store: () => Promise<Store>) {
    this.#store = store;
  }

  write(key: string, write: KeyWrite): Promise<boolean> {
    const waiting = this.#callsOf(key);
    if (waiting !== undefined) return waiting.add(write);

    const result = write.send(false);
    const isRenewal = write.extent === EXTENT.expiry;
    const forget = (): void => {
      this.#forget(key, ended);
      if (!isRenewal) this.#directChanges -= 1;
      if (--this.#directWrites === 0) this.#onDirectWritesEnded();
    };
    const ended = result.then(forget, forget);
    this.#pending.set(key, ended);
    if (isRenewal) this.#renewals.add(ended);
    else this.#directChanges += 1;

    // Concurrent writes share one registration. A permanent one would keep every short-lived adapter in memory.
    if (this.#directWrites++ === 0) {
      const allEnded = new Promise<void>((resolve) => (this.#onDirectWritesEnded = resolve));
      const hasChanges = (): boolean => this.#directChanges > 0;
      delayClose(this.#store(), allEnded, () => this.settled(), hasChanges);
    }
    return result;
  }

  /**
   * Reads after the key's pending writes, except those that change only the expiry. Returns undefined if no write is
   * pending. Several calls may get one value.
   */
  readAfterWrites(key: string, read: KeyRead): Promise<Bytes | undefined> | undefined {
    const pending = this.#pending.get(key);
    if (pending !== undefined && !this.#onlyRenews(pending)) return this.#callsOf(key)?.add(undefined, read);
    // A read behind a clear is not pending, or the next clear would wait for both.
    const cleared = this.#clearsOf(key);
    if (cleared !== undefined) return new WaitingCalls(cleared, this.#store(), () => {}).add(undefined, read);
    return pending && this.#readTogether(key, read);
  }

  /** Resolves when all writes that were called so far have settled. */
  async settled(): Promise<void> {
    const waits = Array.from(this.#pending.keys(), async (key) => await this.#callsOf(key)?.add());
    await Promise.all([...Array.from(this.#clears.values(), ({ ended }) => ended), ...waits]);
  }

  /** Runs a deletion of the keys below `prefix` after their earlier writes, and before their later calls. */
  async clear(prefix: string, send: () => Promise<unknown>): Promise<void> {
    // Deletions need no order among themselves, but an earlier one has taken its keys out of #pending.
    const earlier: Promise<void>[] = [];
    for (const [other, clears] of this.#clears) {
      if (prefix.startsWith(other) || other.startsWith(prefix)) earlier.push(clears.started);
    }
    for (const [key, calls] of this.#pending) {
      if (!key.startsWith(prefix)) continue;
      earlier.push(calls instanceof WaitingCalls ? calls.ended : calls);
      this.#pending.delete(key);
    }

    let isAbandoned = false;
    const started = Promise.all(earlier).then(() => {});
    const result = started.then(() => isAbandoned || send());
    const forget = (): void => {
      if (this.#clears.get(prefix)?.ended === ended) this.#clears.delete(prefix);
    };
    const ended = Promise.allSettled([Promise.resolve(this.#clears.get(prefix)?.ended), result]).then(forget);
    this.#clears.set(prefix, { started, ended });

    const opening = this.#store();
    delayClose(opening, ended, () => ended);
    const { clock, defaultDeadlineMs } = await opening;
    await bounded(clock, { deadlineMs: defaultDeadlineMs }, 'unknown', () => result).finally(
      () => (isAbandoned = true),
    );
  }

  /** Returns undefined if a call for this key need not wait. */
  #callsOf(key: string): WaitingCalls | undefined {
    const earlier = this.#pending.get(key) ?? this.#clearsOf(key);
    if (earlier === undefined || earlier instanceof WaitingCalls) return earlier;
    const forget = (): void => this.#forget(key, calls);
    const calls: WaitingCalls = new WaitingCalls(earlier, this.#store(), forget, this.#onlyRenews(earlier));
    this.#pending.set(key, calls);
    return calls;
  }

  /** Keeps one read in flight. The reads that arrive meanwhile share the next request. */
  #readTogether(key: string, read: KeyRead): Promise<Bytes | undefined> {
    const forget = (): void => void this.#reads.delete(key);
    const reads = this.#reads.get(key) ?? new WaitingCalls(Promise.resolve(), this.#store(), forget);
    this.#reads.set(key, reads);
    return reads.add(undefined, read);
  }

  #onlyRenews(pending: Promise<void> | WaitingCalls): boolean {
    return pending instanceof WaitingCalls ? pending.onlyRenews : this.#renewals.has(pending);
  }

  /** Resolves when the running deletions that cover the key have ended. Returns undefined if there are none. */
  #clearsOf(key: string): Promise<void> | undefined {
    const ends: Promise<void>[] = [];
    for (const [prefix, { ended }] of this.#clears) if (key.startsWith(prefix)) ends.push(ended);
    return ends.length > 1 ? Promise.all(ends).then(() => {}) : ends[0];
  }

  #forget(key: string, ended: unknown): void {
    if (this.#pending.get(key) === ended) this.#pending.delete(key);
  }
}
