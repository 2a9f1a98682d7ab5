/**
 * Compatibility code, frozen: recognises at the leader a rate limit whose period counts down, such as the time until
 * midnight. countdowns.ts in @quorate/proto has the rules.
 */
import { arePeriodsNear, continuesCountdown, isSecondLimit } from '@quorate/proto/countdowns';
import { periodPrefix, periodPrefixIn, periodsRange } from '@quorate/proto/updates';
import { Cursor } from '../keyspace/cursor.js';
import { slotNumber } from '../keyspace/initial-slots.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { slotRange } from '../keyspace/rate-limit-slots.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import type { Key, LeaseId, LeaseInfo, PutUpdate } from '../model/types.js';
import { leaseIdHasCount, leaseIdWithoutCount } from './sliding-window.js';
import { storedBucket } from './token-bucket.js';

/** Maximum number of periods per rate limit, and of keys per sliding window, that countdown detection visits. */
const VISITED_MAX = 16;

/** The leader's state at the moment when it proposes a rate limit check. */
export interface RateLimitState {
  readonly store: { readonly keyspace: Keyspace; lease(lease: LeaseId): LeaseInfo | undefined };
  /** The cluster time. */
  nowMs(): number;
  /** Returns a rate limit check of this key that is in the log, but not yet applied. */
  pending?(key: Key): PutUpdate | undefined;
}

/** Whether a rate limit with the same name and count, but a shorter period, has just been checked. */
export function followsShorterLimit(state: RateLimitState, prefix: Key, suffix: string, check: PutUpdate): boolean {
  const own = periodPrefix(prefix, check.ttlMs);
  return [prefix, ...periodPrefixes(state.store.keyspace, prefix)]
    .filter((other) => other !== own)
    .flatMap((other) => allowedCalls(state, other + suffix, check).concat(pendingCall(state, other + suffix, check)))
    .some(
      ({ periodMs, endMs }) =>
        periodMs < check.ttlMs && isSecondLimit(check.ttlMs, periodMs, state.nowMs() - endMs + periodMs),
    );
}

/** Lists the key prefixes of a rate limit's additional periods (see limit-periods.ts). */
export function periodPrefixes({ tree, versions }: Keyspace, prefix: Key): readonly Key[] {
  const { from, to } = periodsRange(prefix);
  const cursor = new Cursor(tree.root, versions, { key: from, rangeEnd: to }, true);
  const prefixes: Key[] = [];
  for (let visited = 0; visited < VISITED_MAX && skipToLiveKey(cursor); visited++) {
    const found = periodPrefixIn(prefix, versions.key(cursor.version));
    if (found === undefined) cursor.next();
    else {
      prefixes.push(found);
      cursor.seek(tree.root, `${found}\xff`);
    }
  }
  return prefixes;
}

/** Moves the cursor past deleted keys. Returns false at the end of its range. */
export function skipToLiveKey(cursor: Cursor): boolean {
  while (cursor.version !== NO_VERSION && isTombstone(cursor.version)) cursor.next();
  return cursor.version !== NO_VERSION;
}

/** Whether this check's period looks like a later value of a countdown whose earlier calls are recorded at `key`. */
export function isCountdownAt(state: RateLimitState, key: Key, check: PutUpdate): boolean {
  const calls = allowedCalls(state, key, check);
  // A check that is not applied yet may still be rejected, so use it only if no allowed call is still in its period.
  if (!calls.some(({ endMs }) => endMs > state.nowMs())) calls.push(...pendingCall(state, key, check));
  if (calls.length === 0) return false;
  const longestMs = Math.max(...calls.map(({ periodMs }) => periodMs));
  return continuesCountdown(check.ttlMs, longestMs, Math.max(...calls.map(({ endMs }) => endMs)) - state.nowMs());
}

interface EarlierCall {
  readonly periodMs: number;
  /** Cluster time of the call, plus its period. */
  readonly endMs: number;
}

function isMarkedFixedPeriod(lease: LeaseId): boolean {
  return leaseIdWithoutCount(lease) === lease;
}

function allowedCalls(state: RateLimitState, key: Key, { slots, tokens, ttlMs }: PutUpdate): EarlierCall[] {
  return slots === undefined ? bucketCalls(state, key, tokens, ttlMs) : windowCalls(state, key, slots, ttlMs);
}

/**
 * Returns the proposed but unapplied rate limit check of `key`, if it allows the same number of calls as this check.
 */
function pendingCall(state: RateLimitState, key: Key, { slots, tokens }: PutUpdate): EarlierCall[] {
  const pending = state.pending?.(key);
  if (pending === undefined || pending.slots !== slots || pending.tokens !== tokens) return [];
  return [{ periodMs: pending.ttlMs, endMs: state.nowMs() + pending.ttlMs }];
}

/**
 * Returns the last call that a token bucket has allowed, if its limit was `count`. A call that is marked as having a
 * fixed period also needs a period near `ttlMs`.
 */
function bucketCalls({ store }: RateLimitState, key: Key, count: number | undefined, ttlMs: number): EarlierCall[] {
  const bucket = storedBucket(store.keyspace, key);
  if (bucket === undefined || Number(bucket.tokens) !== count) return [];
  if (isMarkedFixedPeriod(bucket.lease.lease) && !arePeriodsNear(Number(bucket.ms), ttlMs)) return [];
  const [lease, periodMs] = [store.lease(bucket.lease.lease), Number(bucket.ms)];
  return lease?.ttlMs === undefined ? [] : [{ periodMs, endMs: lease.deadlineMs - lease.ttlMs + periodMs }];
}

/**
 * Returns the calls in a sliding window's first slots whose limit was `count`, or that are marked as having a fixed
 * period near `ttlMs`.
 */
function windowCalls({ store }: RateLimitState, prefix: Key, count: number, ttlMs: number): EarlierCall[] {
  const { tree, record, versions } = store.keyspace;
  const cursor = new Cursor(tree.root, versions, slotRange(prefix), true);
  const calls: EarlierCall[] = [];

  for (let visited = 0; visited < VISITED_MAX && skipToLiveKey(cursor); visited++, cursor.next()) {
    if (slotNumber(versions, cursor.version, prefix.length) === undefined) continue;
    record.read(cursor.version);
    const lease =
      leaseIdHasCount(record.lease, count) || isMarkedFixedPeriod(record.lease) ? store.lease(record.lease) : undefined;
    if (lease?.ttlMs === undefined || (isMarkedFixedPeriod(lease.lease) && !arePeriodsNear(lease.ttlMs, ttlMs))) {
      continue;
    }
    calls.push({ periodMs: lease.ttlMs, endMs: lease.deadlineMs });
  }
  return calls;
}
