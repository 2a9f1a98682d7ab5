/**
 * Gives each period of a rate limit's name its own keys, so that "10 a second" and "100 an hour" do not count in each other's state.
 *
 *     quorate/limits/NAME/bucket, NAME/0, ...                    the plain keys, for the period that finds them unused
 *     quorate/limits/NAME/@1000ms/bucket, NAME/@1000ms/0, ...    the keys of any other period, until they have expired
 *
 * A countdown has a new period at each step, and stays at the keys with which it began. It differs from a second limit in that it has the
 * count of the earlier calls, and ends when they do.
 *
 * By that rule, "5 a minute" would look like the last step of "5 an hour". So if the hour's check directly follows the minute's, its call
 * is marked as fixed, and the minute's later checks ignore it. A countdown's first call after midnight may get that mark too, because it
 * follows yesterday's last second. A marked call therefore still counts for a period within a fifth of its own, such as the next step.
 *
 * A client always names the plain keys, and the leader replaces them before it proposes the check. Applying an entry therefore knows
 * nothing of periods, and members of every release apply it alike. A name with one period has the same keys under every leader.
 */
import {
  arePeriodsApart,
  arePeriodsNear,
  BUCKET_KEY,
  continuesCountdown,
  isSecondLimit,
  numberIn,
  periodPrefix,
  periodPrefixIn,
  periodsRange,
} from '@quorate/proto/updates';
import { Cursor } from '../keyspace/cursor.js';
import { DIGITS_MAX, slotNumber } from '../keyspace/found-slots.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { mayKeepIndex, slotRange } from '../keyspace/slots.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import {
  type Command,
  checksLimit,
  type Key,
  type LeaseId,
  type LeaseInfo,
  type PutOperation,
  type PutUpdate,
} from '../model/types.js';
import { recordsCount, slotLease, withoutCount } from './take-slot.js';
import { bucketPeriod, storedBucket } from './take-token.js';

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

/** Returns the command with each check at the keys of its period, or the same object if no check changes. */
export function withPeriodKeys(state: LimitState, command: Command): Command {
  const { operation } = command;
  if (operation.kind === 'put') {
    const put = atPeriodKey(state, operation);
    return put === operation ? command : { ...command, operation: put };
  }
  // A condition may be about the key that the check names.
  if (operation.kind !== 'txn' || operation.compares.length > 0) return command;
  const success = operation.success.map((one) => (one.kind === 'put' ? atPeriodKey(state, one) : one));
  const isSame = success.every((one, at) => one === operation.success[at]);
  return isSame ? command : { ...command, operation: { ...operation, success } };
}

function atPeriodKey(state: LimitState, put: PutOperation): PutOperation {
  const { key, update } = put;
  if (update === undefined || !checksLimit(update)) return put;
  const isBucket = update.tokens !== undefined;
  const suffix = isBucket ? BUCKET_KEY : '';
  const prefix = key.slice(0, key.length - suffix.length);
  if (!key.endsWith(suffix) || !mayKeepIndex(prefix)) return put;
  const chosen = periodKey(state, prefix, suffix, update);
  const isSecond = chosen !== key && followsShorterLimit(state, prefix, suffix, update);
  let lease = isSecond ? withoutCount(put.lease) : put.lease;
  // A check's lease id records the count, so only 52 of its bits are random. Among a million slots, one check in five billion draws an id
  // that is in use. That check would fail, so it gets another id.
  if (state.store.keyspace.leases.has(lease)) lease = slotLease(lease, update.slots ?? update.tokens ?? 0);
  return chosen === key && lease === put.lease ? put : { ...put, key: chosen, lease };
}

/** Whether a limit of the name with the same count and a shorter period has just been checked. */
function followsShorterLimit(state: LimitState, prefix: Key, suffix: string, check: PutUpdate): boolean {
  const own = periodPrefix(prefix, check.ttlMs);
  return [prefix, ...periodPrefixes(state.store.keyspace, prefix)]
    .filter((other) => other !== own)
    .flatMap((other) => allowedCalls(state, other + suffix, check).concat(pendingCall(state, other + suffix, check)))
    .some(
      ({ periodMs, endMs }) =>
        periodMs < check.ttlMs && isSecondLimit(check.ttlMs, periodMs, state.nowMs() - endMs + periodMs),
    );
}

function periodKey(state: LimitState, prefix: Key, suffix: string, check: PutUpdate): Key {
  const { keyspace } = state.store;
  const periodAt = (at: Key): number | undefined =>
    state.pending?.(at)?.ttlMs ??
    (check.tokens === undefined ? windowPeriod(keyspace, at) : bucketPeriod(keyspace, at));
  const [plain, own] = [prefix + suffix, periodPrefix(prefix, check.ttlMs) + suffix];
  // A period stays at its own keys when the plain ones expire, or its earlier calls would no longer count.
  if ((mayHavePeriods(keyspace, prefix) ? periodAt(own) : state.pending?.(own)) !== undefined) return own;
  const plainMs = periodAt(plain);
  if (plainMs === check.ttlMs || (plainMs !== undefined && isCountdownAt(state, plain, check))) return plain;
  for (const other of periodPrefixes(keyspace, prefix))
    if (isCountdownAt(state, other + suffix, check)) return other + suffix;
  return plainMs !== undefined && arePeriodsApart(plainMs, check.ttlMs) ? own : plain;
}

/** Most names have one period. A busy limit's index remembers that, which saves each check a search of the tree. */
function mayHavePeriods({ tree, versions, slots }: Keyspace, prefix: Key): boolean {
  const index = slots.kept(prefix);
  if (index !== undefined && index.hasPeriods === undefined) {
    const { from, to } = periodsRange(prefix);
    index.hasPeriods = findsLiveKey(new Cursor(tree.root, versions, { key: from, rangeEnd: to }, true));
  }
  return index?.hasPeriods ?? true;
}

/** Lists the prefixes of a name's periods that have their own keys. */
function periodPrefixes({ tree, versions }: Keyspace, prefix: Key): readonly Key[] {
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
function findsLiveKey(cursor: Cursor): boolean {
  while (cursor.version !== NO_VERSION && isTombstone(cursor.version)) cursor.next();
  return cursor.version !== NO_VERSION;
}

/** Whether the check continues a countdown whose calls are at `key`. */
function isCountdownAt(state: LimitState, key: Key, check: PutUpdate): boolean {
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

/** A slot's value is its period. The empty slots of the oldest clients count for any period. */
function windowPeriod({ slots, record }: Keyspace, prefix: Key): number | undefined {
  const index = slots.kept(prefix);
  if (index?.periodMs !== undefined) return index.periodMs;
  const slot = slots.anySlot(prefix);
  if (slot === undefined) return undefined;
  record.read(slot);
  const value = record.value(slot);
  const periodMs = value.length > DIGITS_MAX ? undefined : numberIn(value) || undefined;
  if (index !== undefined) index.periodMs = periodMs;
  return periodMs;
}
