/**
 * Gives each period of a rate limit's name its own keys, so that "10 a second" and "100 an hour" do not count in each
 * other's state.
 *
 *     quorate/limits/NAME/bucket, NAME/0, ...                  the default keys, for the period that finds them unused
 *     quorate/limits/NAME/@1000ms/bucket, NAME/@1000ms/0, ...  the keys of any other period, until they have expired
 *
 * A client always names the default keys, and the leader replaces them before it proposes the check. Applying an entry
 * therefore knows nothing of periods, and all members apply it alike. A name with one period has the same
 * keys under every leader.
 */
import { areSeparateLimits, BUCKET_KEY, parseDecimal, periodPrefix, periodsRange } from '@quorate/proto/updates';
import { Cursor } from '../keyspace/cursor.js';
import { DIGITS_MAX } from '../keyspace/initial-slots.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { mayCacheIndex } from '../keyspace/rate-limit-slots.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import { type Command, isRateLimitCheck, type Key, type PutOperation, type PutUpdate } from '../model/types.js';
import { bucketPeriod } from './token-bucket.js';

/** The leader's state at the moment when it proposes a rate limit check. */
export interface RateLimitState {
  readonly store: { readonly keyspace: Keyspace };
  /** Returns a rate limit check of this key that is in the log, but not yet applied. */
  pending?(key: Key): PutUpdate | undefined;
}

/**
 * Redirects each rate limit check in the command to the keys of its period. Returns the same object if nothing changes.
 */
export function withPeriodKeys(state: RateLimitState, command: Command): Command {
  const { operation } = command;
  if (operation.kind === 'put') {
    const put = redirectToPeriodKey(state, operation);
    return put === operation ? command : { ...command, operation: put };
  }
  // Leave a transaction with compares unchanged, because a compare may refer to the check's original key.
  if (operation.kind !== 'txn' || operation.compares.length > 0) return command;
  const success = operation.success.map((one) => (one.kind === 'put' ? redirectToPeriodKey(state, one) : one));
  const isSame = success.every((one, at) => one === operation.success[at]);
  return isSame ? command : { ...command, operation: { ...operation, success } };
}

function redirectToPeriodKey(state: RateLimitState, put: PutOperation): PutOperation {
  const { key, update } = put;
  if (update === undefined || !isRateLimitCheck(update)) return put;
  const isBucket = update.tokens !== undefined;
  const suffix = isBucket ? BUCKET_KEY : '';
  const prefix = key.slice(0, key.length - suffix.length);
  if (!key.endsWith(suffix) || !mayCacheIndex(prefix)) return put;
  const chosen = periodKey(state, prefix, suffix, update);
  return chosen === key ? put : { ...put, key: chosen };
}

function periodKey(state: RateLimitState, prefix: Key, suffix: string, check: PutUpdate): Key {
  const { keyspace } = state.store;
  const periodAt = (at: Key): number | undefined =>
    state.pending?.(at)?.ttlMs ??
    (check.tokens === undefined ? windowPeriod(keyspace, at) : bucketPeriod(keyspace, at));

  const [plain, own] = [prefix + suffix, periodPrefix(prefix, check.ttlMs) + suffix];
  // A period that has its own keys keeps using them after the default keys expire, or its earlier calls would no longer
  // count.
  if ((mayHavePeriods(keyspace, prefix) ? periodAt(own) : state.pending?.(own)) !== undefined) return own;

  const plainMs = periodAt(plain);
  return plainMs !== undefined && areSeparateLimits(plainMs, check.ttlMs) ? own : plain;
}

/** Most rate limits have one period. A busy limit's index caches that, which saves each check a search of the tree. */
function mayHavePeriods({ tree, versions, slots }: Keyspace, prefix: Key): boolean {
  const index = slots.getCached(prefix);
  if (index !== undefined && index.hasPeriods === undefined) {
    const { from, to } = periodsRange(prefix);
    const cursor = new Cursor(tree.root, versions, { key: from, rangeEnd: to }, true);
    while (cursor.version !== NO_VERSION && isTombstone(cursor.version)) cursor.next();
    index.hasPeriods = cursor.version !== NO_VERSION;
  }
  return index?.hasPeriods ?? true;
}

/**
 * Returns a sliding window's period, which each slot stores as its value. The oldest clients write empty values, which
 * match any period.
 */
function windowPeriod({ slots, record }: Keyspace, prefix: Key): number | undefined {
  const index = slots.getCached(prefix);
  if (index?.periodMs !== undefined) return index.periodMs;
  const slot = slots.anySlot(prefix);
  if (slot === undefined) return undefined;
  record.read(slot);
  const value = record.value(slot);
  const periodMs = value.length > DIGITS_MAX ? undefined : parseDecimal(value) || undefined;
  if (index !== undefined) index.periodMs = periodMs;
  return periodMs;
}
