/**
 * A watch on an in-process member, as an async iterator. If the reader is too slow, the watch pauses, and later fetches the missed events
 * from the store's history.
 */
import {
  type KeyRange,
  leaving,
  onAbort,
  StoreError,
  type Watch,
  type WatchBatch,
  type WatchEvent,
  type WatchSettings,
} from '@quorate/api';
import { ConvertedEvents, type Watcher } from '@quorate/store';
import type { MemberDoor } from '../member/interface/api.js';
import { keyOf, keyValueOf, rangeEndOf } from './requests.js';

/** Maximum number of unread events before the watch is paused. */
const WAITING_MAX = 1_000;

export class MemberWatch implements Watch {
  readonly #door: MemberDoor;
  readonly #range: KeyRange;
  readonly #settings: WatchSettings;
  #nextRevision: number;
  #isIterated = false;

  constructor(door: MemberDoor, range: KeyRange, settings: WatchSettings) {
    this.#door = door;
    this.#range = range;
    this.#settings = settings;
    this.#nextRevision = settings.startRevision;
  }

  get nextRevision(): number {
    return this.#nextRevision;
  }

  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    const batches = this.batches();
    return leaving(eventsOf(batches), () => void batches.return());
  }

  batches(): AsyncGenerator<WatchBatch, void, undefined> {
    // Allow only one iterator: a second iterator would miss the events already buffered for the first.
    if (this.#isIterated) {
      throw new StoreError(
        'invalid',
        'invalid',
        'a watch can be iterated once; make another one, from nextRevision on',
      );
    }
    this.#isIterated = true;
    const mailbox = new Mailbox();
    return leaving(this.#read(mailbox), () => mailbox.end());
  }

  async *#read(mailbox: Mailbox): AsyncGenerator<WatchBatch, void, undefined> {
    const { signal } = this.#settings;
    const watcher = this.#open(mailbox);
    const stops = [onAbort(signal, () => mailbox.end()), this.#door.onStop(() => mailbox.end())];
    try {
      if (this.#nextRevision === 0) this.#nextRevision = watcher.revision + 1;
      yield { revision: this.#nextRevision - 1, events: [] };
      for (;;) {
        const batch = await mailbox.take();
        if (batch === undefined) return;
        this.#nextRevision = batch.revision + 1;
        yield batch;
        if (mailbox.isEmpty) watcher.resume();
      }
    } finally {
      for (const stop of stops) stop();
      watcher.close();
    }
  }

  #open(mailbox: Mailbox): Watcher {
    const { startRevision, previous, noPut, noDelete } = this.#settings;
    if (!this.#door.canWatch) throw new StoreError('busy', 'rejected', 'this member has reached its limit of watchers');
    const range = { key: keyOf(this.#range.key), rangeEnd: rangeEndOf(this.#range.rangeEnd) };
    const converted = new ConvertedEvents<WatchEvent>((event) => ({
      type: event.type,
      keyValue: keyValueOf(event.keyValue),
      previous: previous && event.previous !== undefined ? keyValueOf(event.previous) : undefined,
    }));
    return this.#door.watch(
      { ...range, startRevision, previous, noPut, noDelete },
      {
        prepare: (events) => converted.prepare(events),
        events: (events, revision) => {
          mailbox.add({ revision, events: converted.of(events) });
          return true;
        },
        // Pause only when the next batch arrives. By then a fast reader has taken even a large batch.
        isFull: () => mailbox.isFull,
        compacted: (compactRevision) => {
          const message = `the changes before revision ${compactRevision} are compacted: read the keys, and watch from there`;
          mailbox.end(new StoreError('compacted', 'invalid', message));
        },
      },
    );
  }
}

/** Buffers event batches between the store and the reader. */
class Mailbox {
  readonly #batches: WatchBatch[] = [];
  #events = 0;
  #end: { readonly error: StoreError | undefined } | undefined;
  #wake: () => void = () => {};

  get isEmpty(): boolean {
    return this.#batches.length === 0;
  }

  get isFull(): boolean {
    return this.#events >= WAITING_MAX;
  }

  add(batch: WatchBatch): void {
    this.#batches.push(batch);
    this.#events += batch.events.length;
    this.#wake();
  }

  /**
   * Ends the stream. With an error, the reader receives the buffered batches and then the error. Without an error, the buffered batches are
   * discarded.
   */
  end(error?: StoreError): void {
    if (error === undefined) this.#batches.length = 0;
    this.#end ??= { error };
    this.#wake();
  }

  /** Resolves with the next batch, or with undefined once the stream has ended. */
  async take(): Promise<WatchBatch | undefined> {
    while (this.#batches.length === 0 && this.#end === undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const batch = this.#batches.shift();
    if (batch !== undefined) this.#events -= batch.events.length;
    else if (this.#end?.error !== undefined) throw this.#end.error;
    return batch;
  }
}

async function* eventsOf(batches: AsyncIterable<WatchBatch>): AsyncGenerator<WatchEvent, void, undefined> {
  for await (const { events } of batches) yield* events;
}
