/**
 * Rate limits: `count` calls in `perMs` milliseconds, across all processes.
 *
 * A token bucket is one key, which the store updates, from cluster version 7 on (take-token.ts in @quorate/store). Elsewhere the sliding
 * window stands in for it: a client has no clock that it could trust, and the window allows no calls that a bucket would refuse.
 *
 * A sliding window has `count` slots. Each allowed call occupies a slot by writing a key, which the store deletes after `perMs`. The key's value is
 * its TTL in milliseconds. Because the store does the timing, the clocks of the processes do not matter. Unlike a fixed-window limit, this
 * one allows no burst at a window boundary.
 *
 * Quorate finds and takes a free slot in one request, from cluster version 5 on (take-slot.ts in @quorate/store). Elsewhere the client
 * reads the slots and takes one by compare-and-set. Both ways use the same keys, so their callers can share a limit.
 *
 * Each `perMs` of a name has its own keys. Quorate's leader chooses them (limit-periods.ts in @quorate/store), and windowOf() does so elsewhere.
 */
import {
  arePeriodsApart,
  arePeriodsNear,
  BUCKET_KEY,
  continuesCountdown,
  isSecondLimit,
  periodPrefix,
  periodPrefixIn,
  periodsRange,
} from '@quorate/proto/updates';
import { CALL, type CallOptions } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { textOf } from '../arguments/values.js';
import { type Bounds, budget } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';
import type { Condition, KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import { LimitChecks } from '../store/limit-checks.js';
import { op, when } from '../store/operations.js';

export interface RateLimitOptions extends CallOptions {
  /** Number of calls in `perMs` milliseconds, and the largest burst. */
  readonly count: number;
  /**
   * Length of the window, or the time in which an empty bucket fills, in milliseconds. Each round value is a separate limit of the name, unless
   * it counts down. Rounded up to seconds on etcd.
   */
  readonly perMs: number;
  /**
   * `token-bucket` keeps one key for each name, and gives back one call every `perMs / count` milliseconds. `sliding-window` keeps a key for
   * each allowed call, and allows at most `count` calls in any window. Default: `sliding-window`.
   */
  readonly algorithm?: 'sliding-window' | 'token-bucket';
}

export interface RateLimitResult {
  readonly allowed: boolean;
  /** Number of calls that are still allowed now. */
  readonly remaining: number;
  /** Milliseconds to wait before retrying, or 0 if the call was allowed. On etcd, accurate to about a second. */
  readonly retryAfterMs: number;
}

/** Key prefix, so that a rate limit does not collide with a lock of the same name. */
const PREFIX = 'quorate/limits/';
/**
 * Maximum number of occupied slots (one key per recent call) that a rate limit check fetches in its first read. Further slots are only
 * counted, unless the check turns out to need them all.
 */
const LISTED_MAX = 64;
/**
 * While at most this fraction of a rate limit's slots is occupied, a check just tries a random slot. That is cheaper than fetching all
 * slots to find a free one.
 */
const SPARSE = 0.75;
/** The count that the longer of two fixed limits records. Only a near period continues such a call as a countdown. */
const FIXED = 0;

const NO_ROOM =
  "rate limits may take half of the room that other data leaves, and a sliding window keeps a key for each allowed call; use algorithm: 'token-bucket', which keeps one key for each name, or raise the quota";
const NO_ROOM_FOR_BUCKET =
  'rate limits may take half of the room that other data leaves; use fewer names, or raise the quota';

const RATE_LIMIT: Table<RateLimitOptions> = {
  ...CALL,
  count: checks.integer(1),
  perMs: checks.storedTime(1),
  algorithm: checks.oneOf('sliding-window', 'token-bucket'),
};

const CHECKS = new WeakMap<BasicStore, { readonly slots: LimitChecks; readonly tokens: LimitChecks }>();

export async function rateLimit(store: BasicStore, name: string, options: RateLimitOptions): Promise<RateLimitResult> {
  const { count: given, perMs, algorithm, ...call } = checks.optionsOf('rateLimit', options, RATE_LIMIT);
  const count = RATE_LIMIT.count('count', given);
  const ttlMs = Math.ceil(RATE_LIMIT.perMs('perMs', perMs));
  const left = budget(store.clock, call);
  const prefix = `${PREFIX}${checks.name('name', name)}/`;
  const isBucket = algorithm === 'token-bucket';
  let there = CHECKS.get(store);
  if (there === undefined) {
    there = {
      slots: new LimitChecks(store, 'TAKE_SLOT'),
      tokens: new LimitChecks(store, 'TAKE_TOKEN'),
    };
    CHECKS.set(store, there);
  }
  try {
    const answer =
      (isBucket ? await there.tokens.take({ key: `${prefix}${BUCKET_KEY}`, count, ttlMs }, call) : undefined) ??
      (await there.slots.take({ key: prefix, count, ttlMs }, isBucket ? left() : call).catch(unlessFull));
    if (answer === undefined) return await checkHere(store, prefix, count, ttlMs, left);
    return { allowed: answer >= 0, remaining: Math.max(0, answer), retryAfterMs: Math.max(0, -answer) };
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'no-space') throw error;
    const advice = isBucket ? NO_ROOM_FOR_BUCKET : NO_ROOM;
    throw new StoreError(error.code, error.outcome, `${error.message}: ${advice}`, { cause: error });
  }
}

/** A full store of an older release rejects every put, but a read can still tell that the limit is reached. */
function unlessFull(error: unknown): undefined {
  if (!(error instanceof StoreError) || error.kind !== 'no-space') throw error;
}

/** Checks a limit with etcd's own requests. The cost grows with the number of occupied slots and of callers. */
async function checkHere(
  store: BasicStore,
  prefix: string,
  count: number,
  ttlMs: number,
  left: () => Bounds,
): Promise<RateLimitResult> {
  for (;;) {
    const { window, condition, beside = [] } = await windowOf(store, prefix, count, ttlMs, left);
    // Ignore the slots that are left over from a time when the limit was higher.
    const taken = window.slots.filter(({ number }) => number < count);
    const free = count - taken.length - window.unlisted;
    if (free === 0) return { allowed: false, remaining: 0, retryAfterMs: await untilFree(store, taken, left()) };
    // Pick a random slot, leaving out those known to be occupied. The randomness makes collisions between concurrent callers rare.
    // In an empty window callers must collide, so that only one period gets these keys.
    let slot = window.slots.length === 0 ? 0 : Math.floor(store.random() * (count - taken.length));
    for (const occupied of taken.map(({ number }) => number).toSorted((one, other) => one - other)) {
      if (occupied <= slot) slot += 1;
    }
    const isFixed = await followsShorterLimit(store, beside, count, ttlMs, left());
    const value = `${ttlMs}${countMark(isFixed ? FIXED : count)}`;
    const isTaken = await take(store, `${window.prefix}${slot}`, value, ttlMs, condition, left());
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
  left: () => Bounds,
): Promise<SlidingWindow> {
  let read = await store.kv.range({ ...slotRange(prefix), limit: LISTED_MAX, ...left() });
  const isSparse = read.count <= count * SPARSE && read.keyValues.every((found) => numberOf(prefix, found) < count);
  if (read.count > LISTED_MAX && !isSparse) read = await store.kv.range({ ...slotRange(prefix), ...left() });
  return { prefix, slots: slotsAmong(read.keyValues, prefix), unlisted: read.count - read.keyValues.length };
}

/** The keys of a rate limit with a nested name, such as `a/1` inside `a`, parse as NaN. */
function numberOf(prefix: string, { key }: KeyValue): number {
  return Number(textOf(key).slice(prefix.length));
}

function slotsAmong(keyValues: readonly KeyValue[], prefix: string): SlidingWindow['slots'] {
  return keyValues
    .map((found) => ({ ...found, number: numberOf(prefix, found) }))
    .filter(({ key, number }) => number >= 0 && textOf(key).startsWith(prefix));
}

/** Returns the end of a slot's value, which records the count. The fraction is so small that every release parses the value as the TTL. */
function countMark(count: number): string {
  return `.${'0'.repeat(17)}${count}`;
}

function periodOf({ value }: KeyValue): number {
  return Number(textOf(value));
}

function withCount(slots: readonly KeyValue[], count: number): readonly KeyValue[] {
  return slots.filter((slot) => textOf(slot.value).endsWith(countMark(count)) && Number.isSafeInteger(periodOf(slot)));
}

/** Whether a check continues a countdown whose calls have these slots. */
async function isCountdown(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const near = withCount(slots, FIXED).filter((slot) => arePeriodsNear(periodOf(slot), ttlMs));
  const [longest] = [...withCount(slots, count), ...near].toSorted(
    (one, other) => periodOf(other) - periodOf(one) || other.modRevision - one.modRevision,
  );
  if (longest === undefined) return false;
  const { remainingSeconds } = await store.leases.timeToLive(longest.lease, call);
  // The store rounds down, so a slot with 0 seconds still counts.
  return continuesCountdown(ttlMs, periodOf(longest), remainingSeconds * 1000 + 1);
}

/** Whether a shorter limit with this count has just taken one of the slots. It must not pass for this limit's countdown later. */
async function followsShorterLimit(
  store: BasicStore,
  slots: readonly KeyValue[],
  count: number,
  ttlMs: number,
  call: CallOptions,
): Promise<boolean> {
  const [newest] = withCount(slots, count)
    .filter((slot) => periodOf(slot) < ttlMs)
    .toSorted((one, other) => other.modRevision - one.modRevision);
  if (newest === undefined) return false;
  const { remainingSeconds, grantedSeconds } = await store.leases.timeToLive(newest.lease, call);
  return isSecondLimit(ttlMs, periodOf(newest), (grantedSeconds - remainingSeconds - 1) * 1000);
}

function remains({ key, value }: KeyValue): Condition {
  return when.value(key, '=', value);
}

interface ChosenWindow {
  readonly window: SlidingWindow;
  /** The condition under which the choice still holds. */
  readonly condition: Condition;
  /** Slots of all the name's periods, if the window is the period's own. */
  readonly beside?: readonly KeyValue[];
}

/** Finds the window of a period. */
async function windowOf(
  store: BasicStore,
  prefix: string,
  count: number,
  ttlMs: number,
  left: () => Bounds,
): Promise<ChosenWindow> {
  const plain = await readWindow(store, prefix, count, left);
  const [first] = plain.slots;
  // The empty slots of the oldest clients count for any period.
  if (first !== undefined && !arePeriodsApart(periodOf(first) || ttlMs, ttlMs))
    return { window: plain, condition: remains(first) };
  const others = await store.kv.range({ ...periodsRange(prefix), limit: LISTED_MAX, ...left() });
  const read = async (at: string): Promise<SlidingWindow> =>
    others.count > LISTED_MAX
      ? await readWindow(store, at, count, left)
      : { prefix: at, slots: slotsAmong(others.keyValues, at), unlisted: 0 };
  const own = await read(periodPrefix(prefix, ttlMs));
  const beside = [...plain.slots, ...others.keyValues];
  const [ownFirst] = own.slots;
  if (ownFirst !== undefined) return { window: own, condition: remains(ownFirst), beside };
  for (const at of new Set([
    prefix,
    ...others.keyValues.flatMap(({ key }) => periodPrefixIn(prefix, textOf(key)) ?? []),
  ])) {
    const slots = at === prefix ? plain.slots : slotsAmong(others.keyValues, at);
    if (slots[0] !== undefined && (await isCountdown(store, slots, count, ttlMs, left())))
      return { window: at === prefix ? plain : await read(at), condition: remains(slots[0]) };
  }
  if (first !== undefined) return { window: own, condition: remains(first), beside };
  return { window: plain, condition: when.createRevision(slotRange(own.prefix), '=', 0) };
}

/** Estimates the milliseconds until the rate limit allows another call, which is when the oldest occupied slot expires. */
async function untilFree(store: BasicStore, taken: readonly KeyValue[], call: CallOptions): Promise<number> {
  const oldest = taken.reduce((one, other) => (one.createRevision <= other.createRevision ? one : other));
  const { remainingSeconds, grantedSeconds } = await store.leases.timeToLive(oldest.lease, call);
  // Add a second, because the store rounds the remaining TTL down.
  const roundedMs = (Math.max(0, remainingSeconds) + 1) * 1000;
  const ttlMs = periodOf(oldest);
  // Cap the rounded wait at the slot's exact TTL, which is stored as the key's value. The cap does not apply in two cases:
  // - The value is empty, because an older release wrote the key.
  // - etcd granted a longer lease than requested.
  const isTtlKnown = ttlMs > 0 && grantedSeconds <= Math.ceil(ttlMs / 1000);
  return isTtlKnown ? Math.min(roundedMs, ttlMs) : roundedMs;
}

/** Occupies a slot for `ttlMs`. Returns false if another caller took the slot first, or if the condition is false. */
async function take(
  store: BasicStore,
  key: string,
  value: string,
  ttlMs: number,
  condition: Condition,
  call: CallOptions,
): Promise<boolean> {
  try {
    const { succeeded } = await store
      .txn()
      .when(when.absent(key), condition)
      .do(op.put(key, value, { ttlMs }))
      .commit(call);
    return succeeded;
  } catch (error) {
    // Treat a missing lease as a failed attempt. On etcd, the key's lease is granted in a separate request and can expire before the put
    // arrives.
    if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
    return false;
  }
}
