/** A watch over the JSON gateway. After a disconnect it resumes after the last complete revision. */

import { type KeyRange, onAbort, type WatchBatch, type WatchSettings } from '@quorate/api';
import type { WatchResponse } from '@quorate/proto';
import { ClusterGuard } from '../common/cluster-guard.js';
import { createRequestOf, eventsOf } from '../common/watch-messages.js';
import type { HttpWatches, Subscriber } from './http-watches.js';

/**
 * Limit on a watch's unread events, in bytes. A watch that reaches the limit is removed from the stream that all
 * watches share. The watch rejoins the stream once the application has read its events.
 */
const UNREAD_BYTES_MAX = 1024 * 1024;
/** Estimated size of an event in bytes, excluding its key and values. */
const EVENT_BYTES = 200;

export async function* watchOf(
  watches: HttpWatches,
  range: KeyRange,
  settings: WatchSettings,
): AsyncGenerator<WatchBatch, void, undefined> {
  const buffer = new WatchBuffer(watches, range, settings);
  onAbort(settings.signal, () => buffer.unsubscribe());
  while (!settings.signal.aborted) {
    const batch = buffer.take();
    if (batch === undefined) await buffer.wait();
    else yield batch;
  }
}

/** Buffers the batches of one watch, so that a slow reader does not delay the other watches. */
class WatchBuffer implements Subscriber {
  readonly #watches: HttpWatches;
  readonly #range: KeyRange;
  readonly #settings: WatchSettings;
  readonly #unread: WatchBatch[] = [];
  readonly #clusterGuard = new ClusterGuard();
  readonly #onBegun: () => void;
  #unreadBytes = 0;
  /** First revision that has not been received, or 0 if not yet known. */
  #nextRevision: number;
  #isCreated = false;
  #isSubscribed = false;
  #failure: { readonly error: unknown } | undefined;
  #wake: () => void = () => {};

  constructor(watches: HttpWatches, range: KeyRange, settings: WatchSettings) {
    this.#watches = watches;
    this.#range = range;
    this.#settings = settings;
    this.#nextRevision = settings.startRevision;
    this.#onBegun = watches.starting.add(range, settings);
  }

  /** Returns the next batch, if there is one. A failure is thrown only after all earlier batches were taken. */
  take(): WatchBatch | undefined {
    const batch = this.#unread.shift();
    if (batch !== undefined) this.#unreadBytes -= bytesOf(batch);
    else if (this.#failure !== undefined) throw this.#failure.error;
    return batch;
  }

  /** Subscribes if necessary, then waits until a batch arrives, the watch fails, or unsubscribe() is called. */
  wait(): Promise<void> {
    if (!this.#isSubscribed) this.#watches.add(this);
    this.#isSubscribed = true;
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  unsubscribe(): void {
    this.#isSubscribed = false;
    this.#watches.remove(this);
    this.#wake();
  }

  request(): ReturnType<Subscriber['request']> {
    return createRequestOf(this.#range, this.#settings, this.#nextRevision);
  }

  startAt(revision: number): void {
    this.#nextRevision = revision;
    this.#onBegun();
  }

  receive(response: WatchResponse): void {
    const { header, created, events } = response;
    const error =
      this.#clusterGuard.errorOf(response) ??
      (created ? this.#clusterGuard.checkDirectories(response, this.#settings) : undefined);
    if (error !== undefined) {
      this.unsubscribe();
      this.fail(error);
      return;
    }
    if (created) void this.#checkRewind(response);

    // Prefer the last event's revision. The header's revision can be newer, so resuming from it could skip events.
    const revision = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0;
    if (created ? this.#isCreated : revision < this.#nextRevision) return;
    this.#isCreated = true;
    if (!created || this.#nextRevision === 0) this.#nextRevision = revision + 1;
    if (created) this.#onBegun();

    const batch = { revision: this.#nextRevision - 1, events: eventsOf(events) };
    this.#unread.push(batch);
    this.#unreadBytes += bytesOf(batch);
    // Pause the watch only if several batches are unread. A single large batch does not mean that the reader is slow.
    if (this.#unread.length > 1 && this.#unreadBytes >= UNREAD_BYTES_MAX) this.unsubscribe();
    this.#wake();
  }

  async #checkRewind(response: WatchResponse): Promise<void> {
    const rewind = await this.#clusterGuard.checkRewind(
      response,
      this.#watches.calls,
      this.#range,
      this.#settings.signal,
    );
    if (rewind === undefined) return;
    this.unsubscribe();
    if (rewind !== 'unknown') this.fail(rewind);
  }

  fail(error: unknown): void {
    this.#failure = { error };
    this.#wake();
  }
}

function bytesOf({ events }: WatchBatch): number {
  let bytes = 0;
  for (const { keyValue, previous } of events) {
    bytes += EVENT_BYTES + keyValue.key.length + keyValue.value.length + (previous?.value.length ?? 0);
  }
  return bytes;
}
