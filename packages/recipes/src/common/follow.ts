/**
 * Yields the current state of a key range, then every change. Recipes that track keys build on this module.
 *
 * The module reads the keys, then watches from the next revision. After a compaction or a restore, it reads the keys
 * again. After an outage, it compares its copy with the store, unless the cluster still has a known data directory. The
 * reason: a server without a volume starts empty under its old cluster id, and a script may refill it up to the old
 * revision.
 */

import type { Selecting, SelectionOptions } from '@quorate/store/arguments/selection';
import type { KeyValue, RangeResult, WatchBatch, WatchEvent, WatchSettings } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { bounded } from '@quorate/store/common/bounds';
import { mayNeedSmallerPages } from '@quorate/store/common/errors';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { type OnProgress, withIdleTimeout } from '@quorate/store/common/progress';
import { linkSignals } from '@quorate/store/common/signals';
import type { ScanOptions } from '@quorate/store/kv/kv-options';
import { StoreWatch } from '@quorate/store/kv/watches';
import { isHistoryGap, retryUntilAborted } from './retry.js';
import { sharedBatches } from './shared-watch.js';

/** Key-value pairs, indexed by keyIdOf(key). */
export type FollowedKeys = ReadonlyMap<string, KeyValue>;

export interface FollowedChange {
  /** All keys after the change. The map is reused and mutated by later changes. */
  readonly state: FollowedKeys;
  /** Revision up to which the state is complete. */
  readonly revision: number;
  /**
   * The watch events since the previous result. Undefined if this result comes from a full read of the keys, as happens
   * at the start and after a compaction or a restore.
   */
  readonly events: readonly WatchEvent[] | undefined;
}

const NO_VALUE = octets('');

export { keyIdOf };

export interface FollowOptions {
  readonly signal?: AbortSignal | undefined;
  /** Timeout in milliseconds for the initial read of the keys. Default: none. */
  readonly deadlineMs?: number | undefined;
  /** Aborted when the consumer stops iterating. */
  readonly consumerDone?: AbortSignal;
  /** Revision at which to do the initial read. Default: the newest. */
  readonly revision?: number;
  /** Whether to yield only the keys, without their values. Default: false. */
  readonly keysOnly?: boolean;
  /** Called with true when an outage begins, and with false once the yielded state is confirmed to match the store. */
  readonly onDoubt?: (mayBeStale: boolean) => void;
  /** Called when a part of a full read arrives. */
  readonly onProgress?: OnProgress | undefined;
  /** See WatchSettings. With this listener, a result without events says that the state is still complete. */
  readonly offerProgress?: WatchSettings['offerProgress'];
}

/**
 * Yields the initial state of the keys, then the new state after each revision that changes them.
 * Ends when the signal is aborted or the store is closed.
 */
export async function* follow<Given extends Selecting<Given, SelectionOptions>>(
  store: BasicStore,
  keys: Given,
  {
    signal,
    deadlineMs = Infinity,
    consumerDone,
    revision: firstRevision = 0,
    keysOnly = false,
    onDoubt,
    onProgress,
    offerProgress,
  }: FollowOptions = {},
): AsyncGenerator<FollowedChange, void, undefined> {
  const selection = keys as SelectionOptions;
  const controller = linkSignals(signal, consumerDone, store.closing);

  let readAt = firstRevision;
  let limit = { deadlineMs };
  let mayBeStale = false;
  const setMayBeStale = (value: boolean): void => {
    mayBeStale = value;
    onDoubt?.(value);
  };

  const keysAt = (revision: number): Promise<ReadKeys | undefined> =>
    retryUntilAborted(store, controller.signal, () =>
      readKeys(store, { ...selection, revision, keysOnly, signal: controller.signal }, onProgress),
    );

  const batchesFrom = (startRevision: number): AsyncIterable<WatchBatch> => {
    if (selection.key !== undefined) {
      return sharedBatches(store, octets(selection.key), startRevision, controller.signal, () => setMayBeStale(true));
    }
    const watch = store.watch({ ...selection, startRevision, signal: controller.signal });
    StoreWatch.listen(watch, { onDoubt: setMayBeStale, offerProgress });
    return watch.batches();
  };

  try {
    while (!controller.signal.aborted) {
      try {
        const read = await bounded(store.clock, limit, 'rejected', () => keysAt(readAt));
        if (read === undefined) break;
        limit = { deadlineMs: Infinity };

        const revision = readAt === 0 ? read.revision : readAt;
        const state = new Map(read.keyValues.map((found) => [keyIdOf(found.key), found]));
        yield { state, revision, events: undefined };
        readAt = 0;
        setMayBeStale(false);

        for await (const batch of batchesFrom(revision + 1)) {
          yield* applyEvents(state, batch.events.map(withOwnBytes), keysOnly);
          if (offerProgress !== undefined && batch.events.length === 0) yield { state, ...batch };
          if (!mayBeStale) continue;
          if (!matchesStore(state, await keysAt(batch.revision).catch(() => undefined))) break;
          setMayBeStale(false);
        }
      } catch (error) {
        if (!isHistoryGap(error)) throw error;
        readAt = 0;
      }
    }
    store.throwIfStopped(signal, consumerDone);
  } finally {
    // Abort the signal to stop any read that is still retrying after its deadline.
    controller.abort();
    controller.end();
  }
}

type ReadKeys = Pick<RangeResult, 'revision' | 'keyValues'>;

/** Reads the keys with one request, or in pages if they do not fit into one response. */
async function readKeys(
  store: BasicStore,
  options: Omit<ScanOptions, 'pageKeys'>,
  onProgress?: OnProgress,
): Promise<ReadKeys> {
  try {
    return await store.kv.range(withIdleTimeout(options, onProgress));
  } catch (error) {
    if (!mayNeedSmallerPages(error)) throw error;
  }

  const revision = options.revision || (await store.kv.range({ ...options, countOnly: true })).revision;
  const keyValues: KeyValue[] = [];
  let loadedBytes = 0;
  const paged = withIdleTimeout({ ...options, revision }, (bytes) => onProgress?.(loadedBytes + bytes));
  for await (const found of store.kv.scan(paged)) {
    keyValues.push(found);
    loadedBytes += found.key.length + found.value.length;
  }
  return { revision, keyValues };
}

function matchesStore(state: FollowedKeys, read: ReadKeys | undefined): boolean {
  return (
    read?.keyValues.length === state.size &&
    read.keyValues.every((found) => isSameWrite(found, state.get(keyIdOf(found.key))))
  );
}

/**
 * Whether two reads of a key saw the same write. The revision is not enough, because a store that was restored or
 * refilled reuses revisions.
 */
export function isSameWrite(one: KeyValue | undefined, other: KeyValue | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one.modRevision === other.modRevision && one.value.equals(other.value);
}

/** Copies the bytes of a put. As views into the Buffer pool, they would each keep a block of up to 64 KiB in memory. */
function withOwnBytes(event: WatchEvent): WatchEvent {
  if (event.type !== 'put') return event;
  const { key, value } = event.keyValue;
  return { ...event, keyValue: { ...event.keyValue, key: ownBytes(key), value: ownBytes(value) } };
}

function ownBytes(bytes: Buffer): Buffer {
  // Buffer.alloc() bypasses the pool, and keeps a short array on the heap, without an ArrayBuffer.
  const copy = globalThis.Buffer?.alloc(bytes.length) ?? octets(new Uint8Array(bytes.length));
  copy.set(bytes);
  return copy;
}

/** Applies events to the state, one revision at a time. */
function* applyEvents(
  state: Map<string, KeyValue>,
  events: readonly WatchEvent[],
  keysOnly: boolean,
): Generator<FollowedChange, void, undefined> {
  for (let begin = 0; begin < events.length; ) {
    const revision = events[begin]?.keyValue.modRevision ?? 0;
    let end = begin;
    for (; events[end]?.keyValue.modRevision === revision; end += 1) {
      const { type, keyValue } = events[end] as WatchEvent;
      if (type === 'put') state.set(keyIdOf(keyValue.key), keysOnly ? { ...keyValue, value: NO_VALUE } : keyValue);
      else state.delete(keyIdOf(keyValue.key));
    }

    yield { state, revision, events: events.slice(begin, end) };
    begin = end;
  }
}
