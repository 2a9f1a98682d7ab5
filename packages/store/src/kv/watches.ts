/** Watches: `store.watch()`. */

import { onAbort } from '@quorate/runtime/on-abort';
import { CALL_OPTION_CHECKS } from '../arguments/call-options.js';
import type { OptionChecks } from '../arguments/checks.js';
import { type KeyRange, rangeOf, SELECTION_CHECKS, type SelectionOptions } from '../arguments/selection.js';
import { checks } from '../arguments/store-checks.js';
import type { Backend, WatchBatch, WatchEvent, WatchSettings } from '../backend/backend.js';
import { bounded } from '../common/bounds.js';
import { invalid } from '../common/errors.js';
import { withReturnHook } from '../common/generators.js';
import { withCallerStack } from '../common/stacks.js';

/** If no key, prefix or range is given, the watch reports every key. */
export interface WatchOptions extends SelectionOptions {
  /**
   * First revision to report. By default, the watch begins at once, and reports every write that you begin at this
   * store after watch() has returned.
   */
  readonly startRevision?: number | undefined;
  /** Whether events include the previous key-value pair. Default: false. */
  readonly previous?: boolean | undefined;
  /** Whether to leave out puts. Default: false. */
  readonly noPut?: boolean | undefined;
  /** Whether to leave out deletes. Default: false. */
  readonly noDelete?: boolean | undefined;
  /** Abort this signal to end the watch. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Timeout in milliseconds for establishing the watch once iteration starts; it does not limit the wait for events.
   * Default: none.
   */
  readonly deadlineMs?: number | undefined;
}

const WATCH_CHECKS: OptionChecks<WatchOptions> = {
  ...SELECTION_CHECKS,
  startRevision: checks.count,
  previous: checks.flag,
  noPut: checks.flag,
  noDelete: checks.flag,
  ...CALL_OPTION_CHECKS,
};

type WatchListeners = Pick<WatchSettings, 'onDoubt' | 'offerProgress'>;
type Batches = AsyncGenerator<WatchBatch, void, undefined>;

/** A watch of the backend. */
interface Source {
  readonly batches: Batches;
  readonly first: Promise<IteratorResult<WatchBatch, void>>;
  readonly ended: AbortController;
}

/**
 * The reason with which a watch aborts its backend's signal. Without a reason, each abort would build an error with a
 * stack.
 */
const ENDED = 'the watch has ended';

/**
 * The events of `store.watch()`, which can be iterated only once. The watch ends when you leave the loop, call close(),
 * or leave the scope of an `await using` declaration. It resumes after a lost connection without missing or repeating
 * events.
 */
export class StoreWatch implements AsyncIterable<WatchEvent>, AsyncDisposable {
  readonly #backend: Backend;
  readonly #options: WatchOptions;
  readonly #range: KeyRange;
  #source: Source | undefined;
  #hasEnded = false;
  /** Functions that unsubscribe from the caller's signal and the store's. */
  #unsubscribers: readonly (() => void)[] = [];
  #nextRevision: number;
  #isIterated = false;
  #isClosed = false;
  #listeners: WatchListeners = {};

  /** Created by Store.watch(). */
  constructor(backend: Backend, options: unknown) {
    this.#backend = backend;
    this.#options = checks.optionsOf('watch', options, WATCH_CHECKS);
    this.#range = rangeOf('watch', this.#options, 'every key');
    this.#nextRevision = this.#options.startRevision ?? 0;
    // The program may write before its loop begins. The loop throws any error of the start.
    if (this.#nextRevision === 0) this.#openSource()?.first.catch(() => {});
  }

  /** Sets the listeners of a watch that has not begun. @internal */
  static listen(watch: StoreWatch, listeners: WatchListeners): void {
    watch.#listeners = listeners;
  }

  /** The next revision that the watch will report. Without a `startRevision`, it is 0 until the first batch. */
  get nextRevision(): number {
    return this.#nextRevision;
  }

  /**
   * Yields the events in batches of whole revisions, instead of one by one. Use either this method or the iteration of
   * single events.
   */
  batches(): Batches {
    return this.#iterate((batch) => [batch]);
  }

  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    return this.#iterate(({ events }) => events);
  }

  /** Ends the watch, and any loop that is waiting for its events. Safe to call twice. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#end();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #end(): void {
    this.#hasEnded = true;
    this.#closeSource();
  }

  /** Returns undefined if the watch has ended. */
  #openSource(): Source | undefined {
    this.#unsubscribers = [this.#options.signal, this.#backend.closed].map((one) => onAbort(one, () => this.#end()));
    if (this.#hasEnded) return undefined;

    const { previous = false, noPut = false, noDelete = false } = this.#options;
    const ended = new AbortController();
    const chosen = { startRevision: this.#nextRevision, previous, noPut, noDelete, signal: ended.signal };
    const settings = { ...this.#options, ...chosen, ...this.#listeners };
    const batches = this.#backend.watch(this.#range, settings);
    this.#source = { batches, first: batches.next(), ended };
    return this.#source;
  }

  #closeSource(): void {
    for (const stop of this.#unsubscribers) stop();
    this.#source?.ended.abort(ENDED);
  }

  #iterate<Item>(itemsOf: (batch: WatchBatch) => readonly Item[]): AsyncGenerator<Item, void, undefined> {
    // A second loop would miss the events that the first loop has buffered.
    if (this.#isIterated) {
      throw invalid('a watch can be iterated only once; start a new one at nextRevision');
    }
    this.#isIterated = true;
    return withReturnHook(this.#read(itemsOf), () => void this.close());
  }

  async *#read<Item>(itemsOf: (batch: WatchBatch) => readonly Item[]): AsyncGenerator<Item, void, undefined> {
    const { deadlineMs = Infinity } = this.#options;
    try {
      this.#throwIfStopped();
      const source = this.#source ?? this.#openSource();
      if (source === undefined || this.#hasEnded) return;
      // With a deadline of 0, bounded() never awaits `first`.
      if (deadlineMs <= 0) source.first.catch(() => {});
      let next = await bounded(this.#backend.clock, { deadlineMs }, 'rejected', () => source.first);
      for (; next.done !== true && !this.#hasEnded; next = await source.batches.next()) {
        this.#nextRevision = next.value.revision + 1;
        // An abort lets the loop finish its batch, so that a new watch from `nextRevision` misses nothing.
        for (const item of itemsOf(next.value)) {
          if (this.#isClosed) return;
          yield item;
        }
      }
      this.#throwIfStopped();
    } catch (error) {
      throw withCallerStack(error);
    } finally {
      this.#end();
    }
  }

  #throwIfStopped(): void {
    const error = this.#backend.stopError?.();
    if (error !== undefined && !this.#isClosed && this.#options.signal?.aborted !== true) throw error;
  }
}
