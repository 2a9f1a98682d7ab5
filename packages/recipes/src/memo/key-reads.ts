/** Lets the lookups of a store's memos share requests. */

import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { WriteBatcher } from '@quorate/store/contention/write-batcher';
import { Patience } from './patience.js';

export type Found = readonly (KeyValue | undefined)[];

/** Most lookups in one request. Each reads up to five keys, and etcd allows 128 operations. */
const LOOKUPS_MAX = 25;
/** A program that computes its deadlines must not fill the memory. */
const DEADLINES_MAX = 100;

const READS = new WeakMap<BasicStore, Map<number, WriteBatcher<readonly string[], Found>>>();

/** Reads keys at one revision. Rejects once the store has responded to no such read for `deadlineMs`. */
export function readKeys(store: BasicStore, keys: readonly string[], deadlineMs: number): Promise<Found> {
  const byDeadline = READS.get(store) ?? new Map<number, WriteBatcher<readonly string[], Found>>();
  let batcher = byDeadline.get(deadlineMs);
  if (batcher === undefined) {
    const patience = new Patience(store.clock, deadlineMs);
    batcher = new WriteBatcher((lookups) => readAll(store, lookups, patience), LOOKUPS_MAX, store.draining);
    if (byDeadline.size === DEADLINES_MAX) byDeadline.clear();
    READS.set(store, byDeadline.set(deadlineMs, batcher));
  }
  return batcher.add(keys);
}

/** The reads are flat, because a server sends a nested transaction through the log. */
async function readAll(
  store: BasicStore,
  lookups: readonly (readonly string[])[],
  patience: Patience,
): Promise<Found[]> {
  const keys = [...new Set(lookups.flat())];
  const found = await patience.run((signal) => store.kv.getMany(keys, { signal }));
  const byKey = new Map(keys.map((key, at) => [key, found[at]]));
  return lookups.map((lookup) => lookup.map((key) => byKey.get(key)));
}
