/**
 * A client-side sliding window, for a store without server-side rate limits: reads the slots, and takes one by
 * compare-and-set.
 */
import { areSeparateLimits, periodPrefix } from '@quorate/proto/updates';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, KeyValue } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import type { Bounds } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import type { RateLimitResult } from './options.js';

/**
 * Maximum number of occupied slots (one key per recent call) that a rate limit check fetches in its first read. Further
 * slots are only counted, unless the check turns out to need them all.
 */
const LISTED_MAX = 64;
/**
 * While at most this fraction of a rate limit's slots is occupied, a check just tries a random slot. That is cheaper
 * than fetching all slots to find a free one.
 */
const SPARSE_FRACTION = 0.75;

/** Checks a limit with etcd's own requests. The cost grows with the number of occupied slots and of callers. */
export async function checkOnClient(
  store: BasicStore,
  prefix: string,
  count: number,
  ttlMs: number,
  remainingTime: () => Bounds,
): Promise<RateLimitResult> {
  for (;;) {
    const { window, condition } = await windowOf(store, prefix, count, ttlMs, remainingTime);
    // Ignore the slots that are left over from a time when the limit was higher.
    const taken = window.slots.filter(({ number }) => number < count);
    const free = count - taken.length - window.unlisted;
    if (free === 0) {
      return { allowed: false, remaining: 0, retryAfterMs: await msUntilFreeSlot(store, taken, remainingTime()) };
    }

    // Pick a random slot, leaving out those known to be occupied. The randomness makes collisions between concurrent
    // callers rare. In an empty window callers must collide, so that only one period gets these keys.
    let slot = window.slots.length === 0 ? 0 : Math.floor(store.random() * (count - taken.length));
    for (const occupied of taken.map(({ number }) => number).toSorted((one, other) => one - other)) {
      if (occupied <= slot) slot += 1;
    }

    const isTaken = await takeSlot(store, `${window.prefix}${slot}`, ttlMs, condition, remainingTime());
    if (isTaken) return { allowed: true, remaining: free - 1, retryAfterMs: 0 };
  }
}

interface SlidingWindow {
  readonly prefix: string;
  readonly slots: readonly (KeyValue & { readonly number: number })[];
  /** Number of further slots, which were only counted. */
  readonly unlisted: number;
}

/** Selects the keys that have a digit after the prefix. The range ends at ':', the character after '9' in ASCII. */
function slotRange(prefix: string): { readonly from: string; readonly to: string } {
  return { from: `${prefix}0`, to: `${prefix}:` };
}

async function readWindow(
  store: BasicStore,
  prefix: string,
  count: number,
  remainingTime: () => Bounds,
): Promise<SlidingWindow> {
  let read = await store.kv.range({ ...slotRange(prefix), limit: LISTED_MAX, ...remainingTime() });
  const isSparse =
    read.count <= count * SPARSE_FRACTION && read.keyValues.every((found) => slotNumberOf(prefix, found) < count);
  if (read.count > LISTED_MAX && !isSparse) read = await store.kv.range({ ...slotRange(prefix), ...remainingTime() });
  return { prefix, slots: slotsAmong(read.keyValues, prefix), unlisted: read.count - read.keyValues.length };
}

/** The keys of a rate limit with a nested name, such as `a/1` inside `a`, parse as NaN. */
function slotNumberOf(prefix: string, { key }: KeyValue): number {
  return Number(decodeUtf8(key).slice(prefix.length));
}

function slotsAmong(keyValues: readonly KeyValue[], prefix: string): SlidingWindow['slots'] {
  return keyValues
    .map((found) => ({ ...found, number: slotNumberOf(prefix, found) }))
    .filter(({ key, number }) => number >= 0 && decodeUtf8(key).startsWith(prefix));
}

function periodOf({ value }: KeyValue): number {
  return Number(decodeUtf8(value));
}

function whenUnchanged({ key, value }: KeyValue): Condition {
  return when.value(key, '=', value);
}

interface ChosenWindow {
  readonly window: SlidingWindow;
  /** The transaction condition under which this window is still the right one. */
  readonly condition: Condition;
}

/** Finds the key prefix and the occupied slots for a limit with the period `ttlMs`. */
async function windowOf(
  store: BasicStore,
  prefix: string,
  count: number,
  ttlMs: number,
  remainingTime: () => Bounds,
): Promise<ChosenWindow> {
  const plain = await readWindow(store, prefix, count, remainingTime);
  const [first] = plain.slots;
  // The oldest clients write slots with an empty value, which match any period.
  if (first !== undefined && !areSeparateLimits(periodOf(first) || ttlMs, ttlMs)) {
    return { window: plain, condition: whenUnchanged(first) };
  }

  const own = await readWindow(store, periodPrefix(prefix, ttlMs), count, remainingTime);
  const held = own.slots[0] ?? first;
  if (held !== undefined) return { window: own, condition: whenUnchanged(held) };
  return { window: plain, condition: when.createRevision(slotRange(own.prefix), '=', 0) };
}

/**
 * Estimates the milliseconds until the rate limit allows another call, which is when the oldest occupied slot expires.
 */
async function msUntilFreeSlot(store: BasicStore, taken: readonly KeyValue[], call: CallOptions): Promise<number> {
  const oldest = taken.reduce((one, other) => (one.createRevision <= other.createRevision ? one : other));
  const { remainingSeconds, grantedSeconds } = await store.leases.timeToLive(oldest.lease, call);
  // Add a second, because the store rounds the remaining TTL down.
  const roundedMs = (Math.max(0, remainingSeconds) + 1) * 1000;
  const ttlMs = periodOf(oldest);
  // Cap the rounded wait at the slot's exact TTL, which is stored as the key's value. The cap does not apply in two
  // cases:
  // - The stored value is empty.
  // - etcd granted a longer lease than requested.
  const isTtlKnown = ttlMs > 0 && grantedSeconds <= Math.ceil(ttlMs / 1000);
  return isTtlKnown ? Math.min(roundedMs, ttlMs) : roundedMs;
}

/** Occupies a slot for `ttlMs`. Returns false if another caller took the slot first, or if the condition is false. */
async function takeSlot(
  store: BasicStore,
  key: string,
  ttlMs: number,
  condition: Condition,
  call: CallOptions,
): Promise<boolean> {
  try {
    const { succeeded } = await store
      .txn()
      .when(when.absent(key), condition)
      .do(op.put(key, String(ttlMs), { ttlMs }))
      .commit(call);
    return succeeded;
  } catch (error) {
    // Treat a missing lease as a failed attempt. On etcd, the key's lease is granted in a separate request and can
    // expire before the put arrives.
    if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
    return false;
  }
}
