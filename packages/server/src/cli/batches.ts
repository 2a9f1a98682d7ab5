/** Writes many keys: in transactions, several at a time. */
import { type ClientStore, op } from '@quorate/client';

/** Maximum keys per transaction. Servers accept 128 operations by default. */
const KEYS_MAX = 100;
const BYTES_MAX = 512 * 1024;
const AT_ONCE_MAX = 8;

export class Batches {
  readonly #store: ClientStore;
  readonly #sent = new Set<Promise<void>>();
  /** Keys that are queued or in flight. A duplicate key waits until all of them are written, so that its last value wins. */
  readonly #keys = new Set<string>();
  #waiting: (readonly [key: Buffer, value: Buffer])[] = [];
  #bytes = 0;
  #count = 0;
  #problem: { readonly error: unknown } | undefined;

  constructor(store: ClientStore) {
    this.#store = store;
  }

  async add(key: Buffer, value: Buffer): Promise<void> {
    const id = key.toString('latin1');
    if (this.#keys.has(id)) await this.#all();
    this.#keys.add(id);
    this.#waiting.push([key, value]);
    this.#bytes += key.length + value.length;
    if (this.#waiting.length < KEYS_MAX && this.#bytes < BYTES_MAX) return;
    this.#send();
    if (this.#sent.size >= AT_ONCE_MAX) await Promise.race(this.#sent);
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  /** Resolves with the number of keys when all are written. */
  async end(): Promise<number> {
    await this.#all();
    return this.#count;
  }

  async #all(): Promise<void> {
    if (this.#waiting.length > 0) this.#send();
    await Promise.all(this.#sent);
    this.#keys.clear();
    if (this.#problem !== undefined) throw this.#problem.error;
  }

  #send(): void {
    const pairs = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    const writing = this.#store
      .txn()
      .do(...pairs.map(([key, value]) => op.put(key, value)))
      .commit()
      .then(
        () => {
          this.#count += pairs.length;
          for (const [key] of pairs) this.#keys.delete(key.toString('latin1'));
        },
        (error: unknown) => {
          this.#problem ??= { error };
        },
      )
      .finally(() => this.#sent.delete(writing));
    this.#sent.add(writing);
  }
}
