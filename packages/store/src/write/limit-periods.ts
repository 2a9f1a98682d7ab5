/**
 * Gives each period of a rate limit's name its own keys, so that "10 a second" and "100 an hour" do not count in each other's state.
 *
 *     quorate/limits/NAME/bucket, NAME/0, ...                    the plain keys, for the period that finds them unused
 *     quorate/limits/NAME/@1000ms/bucket, NAME/@1000ms/0, ...    the keys of any other period, until they have expired
 *
 * A client always names the plain keys, and the leader replaces them before it proposes the check. Applying an entry therefore knows
 * nothing of periods, and members of every release apply it alike. A name with one period has the same keys under every leader.
 */
import { arePeriodsApart, BUCKET_KEY, numberIn, periodPrefix } from '@quorate/proto/updates';
import { DIGITS_MAX } from '../keyspace/found-slots.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { mayKeepIndex } from '../keyspace/slots.js';
import { type Command, checksLimit, type Key, type PutOperation } from '../model/types.js';
import { bucketPeriod } from './take-token.js';

/** Returns the period of a check of this key that is in the log, but not yet applied. */
export type PendingPeriod = (key: Key) => number | undefined;

/** Returns the command with each check at the keys of its period, or the same object if no check moves. */
export function withPeriodKeys(keyspace: Keyspace, command: Command, pending?: PendingPeriod): Command {
  const { operation } = command;
  if (operation.kind === 'put') {
    const put = atPeriodKey(keyspace, operation, pending);
    return put === operation ? command : { ...command, operation: put };
  }
  // A condition may be about the key that the check names.
  if (operation.kind !== 'txn' || operation.compares.length > 0) return command;
  const success = operation.success.map((one) => (one.kind === 'put' ? atPeriodKey(keyspace, one, pending) : one));
  const isSame = success.every((one, at) => one === operation.success[at]);
  return isSame ? command : { ...command, operation: { ...operation, success } };
}

function atPeriodKey(keyspace: Keyspace, put: PutOperation, pending?: PendingPeriod): PutOperation {
  const { key, update } = put;
  if (update === undefined || !checksLimit(update)) return put;
  const isBucket = update.tokens !== undefined;
  const suffix = isBucket ? BUCKET_KEY : '';
  const prefix = key.slice(0, key.length - suffix.length);
  if (!key.endsWith(suffix) || !mayKeepIndex(prefix)) return put;
  const periodAt = (at: Key): number | undefined =>
    pending?.(at) ?? (isBucket ? bucketPeriod(keyspace, at) : windowPeriod(keyspace, at));
  const own = periodPrefix(prefix, update.ttlMs) + suffix;
  // A period stays at its own keys when the plain ones expire, or its earlier calls would no longer count.
  const isPlain = periodAt(own) === undefined && !arePeriodsApart(periodAt(key) ?? update.ttlMs, update.ttlMs);
  return isPlain ? put : { ...put, key: own };
}

/** A slot's value is its period. The empty slots of the oldest clients count for any period. */
function windowPeriod({ slots, record }: Keyspace, prefix: Key): number | undefined {
  const slot = slots.anySlot(prefix);
  if (slot === undefined) return undefined;
  record.read(slot);
  const value = record.value(slot);
  return value.length > DIGITS_MAX ? undefined : numberIn(value) || undefined;
}
