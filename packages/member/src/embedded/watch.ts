/**
 * A watch on an in-process member, as an async iterator. If the reader is too slow, the watch pauses, and later fetches
 * the missed events from the store's history.
 */
import { type KeyRange, onAbort, StoreError, type WatchBatch, type WatchEvent, type WatchSettings } from '@quorate/api';
import { ConvertedEvents, EVERY_KEY_FROM, type Watcher } from '@quorate/state-machine';
import { invalid } from '@quorate/store/common';
import { type MemberExecutor } from '../member/interface/api.js';
import { keyOf, keyValueOf, rangeEndOf } from './requests.js';

/** Maximum number of unread events before the watch is paused. */
const WAITING_MAX = 1_000;
/** Maximum number of unread events of a subscription, whose events each hold many messages. */
const CHANNEL_WAITING_MAX = 32;
const NO_VALUE = new Uint8Array(0);

export async function* watchOf(
  executor: MemberExecutor,
  range: KeyRange,
  settings: WatchSettings,
): AsyncGenerator<WatchBatch, void, undefined> {
  const { startRevision, signal } = settings;
  const mailbox = new Mailbox(settings.isChannel === true ? CHANNEL_WAITING_MAX : WAITING_MAX);
  const watcher = open(executor, range, settings, mailbox);
  onAbort(signal, () => {
    mailbox.end();
    watcher.close();
  });
  settings.offerProgress?.(() => mailbox.addProgress(watcher.revision));

  yield { revision: startRevision === 0 ? watcher.revision : startRevision - 1, events: [] };
  for (let batch = await mailbox.take(); batch !== undefined; batch = await mailbox.take()) {
    yield batch;
    if (mailbox.isEmpty && !signal.aborted) watcher.resume();
  }
}

function open(executor: MemberExecutor, range: KeyRange, settings: WatchSettings, mailbox: Mailbox): Watcher {
  const { startRevision, previous, noPut, noDelete, holdersMax, keysOnly, eventsMax = Infinity } = settings;
  const [key, rangeEnd] = [keyOf(range.key), rangeEndOf(range.rangeEnd)];
  if (rangeEnd !== undefined && rangeEnd !== EVERY_KEY_FROM && rangeEnd <= key) {
    throw invalid('the watch range is empty: `to` must be greater than `from`');
  }
  if (!executor.canWatch) throw new StoreError('busy', 'rejected', 'this member has reached its limit of watchers');

  const converted = new ConvertedEvents<WatchEvent>((event) => ({
    type: event.type,
    keyValue: keyValueOf(keysOnly ? { ...event.keyValue, value: NO_VALUE } : event.keyValue),
    previous: previous && event.previous !== undefined ? keyValueOf(event.previous) : undefined,
  }));
  const compacted = (compactRevision: number): void => {
    const message = `the changes before revision ${compactRevision} have been compacted: read the keys again, and watch from the revision of that read`;
    mailbox.end(Object.assign(new StoreError('compacted', 'invalid', message), { compactRevision }));
  };

  return executor.watch(
    { key, rangeEnd, startRevision, previous, noPut, noDelete, ...(holdersMax !== undefined && { holdersMax }) },
    {
      prepare: (events) => events.length <= eventsMax && converted.prepare(events),
      events: (events, revision) => {
        if (events.length > eventsMax) compacted(revision + 1);
        else mailbox.add({ revision, events: converted.of(events) });
        return true;
      },
      // Pause only when the next batch arrives. By then a fast reader has taken even a large batch.
      isFull: () => mailbox.isFull,
      compacted,
      ...(settings.offerProgress !== undefined && { caughtUp: (revision: number) => mailbox.addProgress(revision) }),
    },
  );
}

/** Buffers event batches between the store and the reader. */
class Mailbox {
  readonly #batches: WatchBatch[] = [];
  readonly #eventsMax: number;
  #events = 0;
  /** Revision of the latest batch. */
  #revision = 0;
  #end: { readonly error: StoreError | undefined } | undefined;
  #wake: () => void = () => {};

  constructor(eventsMax: number) {
    this.#eventsMax = eventsMax;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0;
  }

  get isFull(): boolean {
    return this.#events >= this.#eventsMax;
  }

  add(batch: WatchBatch): void {
    if (this.#end !== undefined) return;
    this.#batches.push(batch);
    this.#events += batch.events.length;
    this.#revision = batch.revision;
    this.#wake();
  }

  addProgress(revision: number): void {
    if (revision > this.#revision) this.add({ revision, events: [] });
  }

  /**
   * Ends the stream. With an error, the reader receives the buffered batches and then the error. Without an error, the
   * buffered batches are discarded.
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
