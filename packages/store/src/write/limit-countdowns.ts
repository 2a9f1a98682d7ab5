/** Compatibility code, frozen: recognises a countdown at the leader. countdowns.ts in @quorate/proto has the rules. */
import { arePeriodsNear, continuesCountdown, isSecondLimit } from '@quorate/proto/countdowns';
import { periodPrefix, periodPrefixIn, periodsRange } from '@quorate/proto/updates';
import { Cursor } from '../keyspace/cursor.js';
import { slotNumber } from '../keyspace/found-slots.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { slotRange } from '../keyspace/slots.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import type { Key, LeaseId, LeaseInfo, PutUpdate } from '../model/types.js';
import { recordsCount, withoutCount } from './take-slot.js';
import { storedBucket } from './take-token.js';

/** Most periods of a name, and most keys of a window, that the search for a countdown visits. */
const VISITED_MAX = 16;

/** The leader's state at the moment when it proposes a check. */
export interface LimitState {
  readonly store: { readonly keyspace: Keyspace; lease(lease: LeaseId): LeaseInfo | undefined };
  /** The cluster time. */
  nowMs(): number;
  /** Returns a check of this key that is in the log, but not yet applied. */
  pending?(key: Key): PutUpdate | undefined;
}

/** Whether a limit of the name with the same count and a shorter period has just been checked. */
export function followsShorterLimit(state: LimitState, prefix: Key, suffix: string, check: PutUpdate): boolean {
  const own = periodPrefix(prefix, check.ttlMs);
  return [prefix, ...periodPrefixes(state.store.keyspace, prefix)]
    .filter((other) => other !== own)
    .flatMap((other) => allowedCalls(state, other + suffix, check).concat(pendingCall(state, other + suffix, check)))
    .some(
      ({ periodMs, endMs }) =>
        periodMs < check.ttlMs && isSecondLimit(check.ttlMs, periodMs, state.nowMs() - endMs + periodMs),
    );
}

/** Lists the prefixes of a name's periods that have their own keys. */
export function periodPrefixes({ tree, versions }: Keyspace, prefix: Key): readonly Key[] {
  const { from, to } = periodsRange(prefix);
  const cursor = new Cursor(tree.root, versions, { key: from, rangeEnd: to }, true);
  const prefixes: Key[] = [];
  for (let visited = 0; visited < VISITED_MAX && findsLiveKey(cursor); visited++) {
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
export function findsLiveKey(cursor: Cursor): boolean {
  while (cursor.version !== NO_VERSION && isTombstone(cursor.version)) cursor.next();
  return cursor.version !== NO_VERSION;
}

/** Whether the check continues a countdown whose calls are at `key`. */
export function isCountdownAt(state: LimitState, key: Key, check: PutUpdate): boolean {
  const calls = allowedCalls(state, key, check);
  // A pending check may yet be refused, so it counts only in place of allowed calls.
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

function isFixed(lease: LeaseId): boolean {
  return withoutCount(lease) === lease;
}

function allowedCalls(state: LimitState, key: Key, { slots, tokens, ttlMs }: PutUpdate): EarlierCall[] {
  return slots === undefined ? bucketCalls(state, key, tokens, ttlMs) : windowCalls(state, key, slots, ttlMs);
}

/** Returns the key's check that is not applied yet, if it has this check's count. */
function pendingCall(state: LimitState, key: Key, { slots, tokens }: PutUpdate): EarlierCall[] {
  const pending = state.pending?.(key);
  if (pending === undefined || pending.slots !== slots || pending.tokens !== tokens) return [];
  return [{ periodMs: pending.ttlMs, endMs: state.nowMs() + pending.ttlMs }];
}

/** Returns the last call that a bucket has allowed, if it had this count. A fixed call also needs a period near `ttlMs`. */
function bucketCalls({ store }: LimitState, key: Key, count: number | undefined, ttlMs: number): EarlierCall[] {
  const bucket = storedBucket(store.keyspace, key);
  if (bucket === undefined || Number(bucket.tokens) !== count) return [];
  if (isFixed(bucket.lease.lease) && !arePeriodsNear(Number(bucket.ms), ttlMs)) return [];
  const [lease, periodMs] = [store.lease(bucket.lease.lease), Number(bucket.ms)];
  return lease?.ttlMs === undefined ? [] : [{ periodMs, endMs: lease.deadlineMs - lease.ttlMs + periodMs }];
}

/** Returns those of a window's first calls that had this count, or that are marked as fixed and had a period near `ttlMs`. */
function windowCalls({ store }: LimitState, prefix: Key, count: number, ttlMs: number): EarlierCall[] {
  const { tree, record, versions } = store.keyspace;
  const cursor = new Cursor(tree.root, versions, slotRange(prefix), true);
  const calls: EarlierCall[] = [];
  for (let visited = 0; visited < VISITED_MAX && findsLiveKey(cursor); visited++, cursor.next()) {
    if (slotNumber(versions, cursor.version, prefix.length) === undefined) continue;
    record.read(cursor.version);
    const lease = recordsCount(record.lease, count) || isFixed(record.lease) ? store.lease(record.lease) : undefined;
    if (lease?.ttlMs === undefined || (isFixed(lease.lease) && !arePeriodsNear(lease.ttlMs, ttlMs))) continue;
    calls.push({ periodMs: lease.ttlMs, endMs: lease.deadlineMs });
  }
  return calls;
}
