/**
 * Lets all readers of one key at one store share a watch. A server may follow a key for each of thousands of requests.
 *
 * The watch keeps its latest batches, and each reader has a position among them. It reads a little ahead of its fastest
 * reader. A reader that falls behind the kept batches moves to another watch, which reads the store's history.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import type { WatchBatch } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { keyIdOf } from '@quorate/store/common/octets';
import { StoreWatch } from '@quorate/store/kv/watches';

/** Maximum size of the batches that a watch keeps for each reader beyond the first, and for all of them. */
const READER_BYTES_MAX = 16 * 1024;
const KEPT_BYTES_MAX = 1024 * 1024;
/** Estimated size of a batch or an event, without its value. */
const OVERHEAD_BYTES = 200;

interface KeptBatch extends WatchBatch {
  /** Whether the batch follows an outage, after which the store may have other data (see WatchSettings.onDoubt). */
  readonly isInDoubt: boolean;
  readonly bytes: number;
}

/** For each store, the watches of each key, with the latest start last. */
const WATCHES = new WeakMap<BasicStore, Map<string, readonly SharedWatch[]>>();

/** Yields the key's changes from `startRevision` on, and calls `onDoubt` before a batch that follows an outage. */
export async function* sharedBatches(
  store: BasicStore,
  key: Uint8Array,
  startRevision: number,
  signal: AbortSignal,
  onDoubt: () => void,
): AsyncGenerator<WatchBatch, void, undefined> {
  const byKey = WATCHES.get(store) ?? new Map<string, readonly SharedWatch[]>();
  WATCHES.set(store, byKey);
  const id = keyIdOf(key);

  for (let next = startRevision; !signal.aborted; ) {
    const known = byKey.get(id) ?? [];
    const watch = known.findLast((one) => one.mayStartAt(next)) ?? new SharedWatch(store, key, next);
    const all = known.includes(watch) ? known : [watch, ...known].toSorted((a, b) => a.firstRevision - b.firstRevision);
    byKey.set(id, all);

    let wake: (() => void) | undefined;
    const reader = (): void => wake?.();
    const leave = (): void => {
      reader();
      if (!watch.leave(reader)) return;
      const others = byKey.get(id)?.filter((one) => one !== watch) ?? [];
      if (others.length > 0) byKey.set(id, others);
      else byKey.delete(id);
    };
    watch.join(reader);
    // A generator that nobody reads never reaches its `finally`.
    const stopListening = onAbort(signal, leave);

    try {
      for (let position = watch.dropped; position >= watch.dropped && !signal.aborted; ) {
        const batch = watch.batchAt(position);
        if (batch === undefined) {
          if (!watch.pull()) return;
          await new Promise<void>((resolve) => (wake = resolve));
          continue;
        }

        position += 1;
        if (batch.isInDoubt) onDoubt();
        const events = batch.events.filter(({ keyValue }) => keyValue.modRevision >= next);
        next = Math.max(next, batch.revision + 1);
        yield { revision: next - 1, events };
      }
      // One of the dropped batches may have been in doubt.
      onDoubt();
    } finally {
      stopListening();
      leave();
    }
  }
}

class SharedWatch {
  /** Number of batches that are no longer kept. */
  dropped = 0;
  /** Revision from which the kept batches have every change. */
  firstRevision: number;
  readonly #kept: KeptBatch[] = [];
  #keptBytes = 0;
  /** Size of the batches that have arrived since a reader last waited for one. */
  #unreadBytes = 0;
  /** The callbacks that wake the readers. */
  readonly #readers = new Set<() => void>();
  readonly #watch: StoreWatch;
  readonly #batches: AsyncGenerator<WatchBatch, void, undefined>;
  #isInDoubt = false;
  #isPulling = false;
  #end: { readonly error?: unknown } | undefined;

  constructor(store: BasicStore, key: Uint8Array, startRevision: number) {
    this.firstRevision = startRevision;
    this.#watch = store.watch({ key, startRevision });
    StoreWatch.listen(this.#watch, { onDoubt: (isInDoubt) => (this.#isInDoubt = isInDoubt) });
    this.#batches = this.#watch.batches();
  }

  /**
   * A watch that waits for no batch may have old ones unread. After an outage, its batches may be those of a cluster
   * that has been replaced.
   */
  mayStartAt(revision: number): boolean {
    return this.#isPulling && !this.#isInDoubt && revision >= this.firstRevision;
  }

  join(reader: () => void): void {
    this.#readers.add(reader);
  }

  /** Returns true if the last reader has left, which ends the watch. */
  leave(reader: () => void): boolean {
    if (!this.#readers.delete(reader) || this.#readers.size > 0) return false;
    void this.#watch.close();
    return true;
  }

  batchAt(position: number): KeptBatch | undefined {
    return this.#kept[position - this.dropped];
  }

  /** Asks for the next batch, which wakes the readers. Returns false if the watch has ended, or throws its error. */
  pull(): boolean {
    if (this.#end !== undefined) {
      if ('error' in this.#end) throw this.#end.error;
      return false;
    }
    this.#unreadBytes = 0;
    if (!this.#isPulling) void this.#read();
    return true;
  }

  async #read(): Promise<void> {
    this.#isPulling = true;
    try {
      const { done, value } = await this.#batches.next();
      if (done === true) this.#end = {};
      else this.#keep(value);
    } catch (error) {
      this.#end = { error };
    }
    this.#isPulling = false;
    for (const wake of this.#readers) wake();
    // New readers can then join while all others are busy.
    if (this.#end === undefined && 2 * this.#unreadBytes < this.#keptBytesMax) void this.#read();
  }

  get #keptBytesMax(): number {
    return Math.min(KEPT_BYTES_MAX, READER_BYTES_MAX * (this.#readers.size - 1));
  }

  #keep(batch: WatchBatch): void {
    const bytes = batch.events.reduce(
      (sum, { keyValue }) => sum + OVERHEAD_BYTES + keyValue.value.length,
      OVERHEAD_BYTES,
    );
    this.#kept.push({ ...batch, isInDoubt: this.#isInDoubt, bytes });
    this.#keptBytes += bytes;
    this.#unreadBytes += bytes;
    this.#isInDoubt = false;

    while (this.#keptBytes > this.#keptBytesMax && this.#kept.length > 1) {
      const oldest = this.#kept.shift() as KeptBatch;
      this.#keptBytes -= oldest.bytes;
      this.firstRevision = oldest.revision + 1;
      this.dropped += 1;
    }
  }
}
