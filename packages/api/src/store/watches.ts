/** Watches: `store.watch()`. */
import { CALL } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { rangeOf, SELECTION, type SelectionOptions } from '../arguments/selection.js';
import { bounded } from '../common/bounds.js';
import type { Clock } from '../common/clock.js';
import { leaving } from '../common/generators.js';
import type { Backend, Watch, WatchBatch, WatchEvent } from './backend.js';

/** If no key, prefix or range is given, the watch reports every key. */
export interface WatchOptions extends SelectionOptions {
  /** First revision to report. By default, only changes made after the watch is established are reported. */
  readonly startRevision?: number;
  /** Whether events include the previous key-value pair. Default: false. */
  readonly previous?: boolean;
  /** Whether to leave out puts. Default: false. */
  readonly noPut?: boolean;
  /** Whether to leave out deletes. Default: false. */
  readonly noDelete?: boolean;
  /** Abort this signal to end the watch. */
  readonly signal?: AbortSignal;
}

export const WATCH: Table<WatchOptions> = {
  ...SELECTION,
  startRevision: checks.count,
  previous: checks.flag,
  noPut: checks.flag,
  noDelete: checks.flag,
  signal: CALL.signal,
};

/** Options of `store.watch()`. */
export interface StoreWatchOptions extends WatchOptions {
  /** Timeout in milliseconds for establishing the watch once iteration starts; it does not limit the wait for events. Default: none. */
  readonly deadlineMs?: number;
}

const STORE_WATCH: Table<StoreWatchOptions> = { ...WATCH, ...CALL };

type Batches = AsyncGenerator<WatchBatch, void, undefined>;

/**
 * The events of `store.watch()`, which can be iterated only once. The watch ends when you leave the loop, call close(), or leave the scope
 * of an `await using` declaration.
 */
export class StoreWatch implements Watch, AsyncDisposable {
  readonly #watch: Watch;
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  #source: Batches | undefined;
  #isClosed = false;

  /** Created by Store.watch(). */
  constructor(backend: Backend, options: unknown) {
    const { deadlineMs = Infinity, ...taken } = checks.optionsOf('watch', options, STORE_WATCH);
    const { startRevision = 0, previous = false, noPut = false, noDelete = false, signal, ...keys } = taken;
    const range = rangeOf('watch', keys, 'every key');
    this.#watch = backend.watch(range, { startRevision, previous, noPut, noDelete, signal });
    this.#clock = backend.clock;
    this.#deadlineMs = deadlineMs;
  }

  get nextRevision(): number {
    return this.#watch.nextRevision;
  }

  /** Yields the events in batches of whole revisions, instead of one by one. Use either this method or the iteration of single events. */
  batches(): Batches {
    return this.#iterate((batch) => [batch]);
  }

  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    return this.#iterate(({ events }) => events);
  }

  /** Ends the watch, and any loop that is waiting for its events. Safe to call twice. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#source?.return();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #iterate<Item>(itemsOf: (batch: WatchBatch) => readonly Item[]): AsyncGenerator<Item, void, undefined> {
    this.#source = this.#watch.batches();
    return leaving(this.#read(this.#source, itemsOf), () => void this.close());
  }

  async *#read<Item>(
    source: Batches,
    itemsOf: (batch: WatchBatch) => readonly Item[],
  ): AsyncGenerator<Item, void, undefined> {
    if (this.#isClosed) return;
    let next: IteratorResult<WatchBatch, void> | undefined;
    try {
      next = await bounded(this.#clock, { deadlineMs: this.#deadlineMs }, 'rejected', () => source.next());
      for (; next.done !== true; next = await source.next()) {
        for (const item of itemsOf(next.value)) {
          if (this.#isClosed) return;
          yield item;
        }
      }
    } finally {
      const closed = this.close();
      // Wait for close() only if the watch was established. Otherwise the backend may still be connecting, and the wait would delay the
      // caller's timeout error.
      if (next !== undefined) await closed;
    }
  }
}
