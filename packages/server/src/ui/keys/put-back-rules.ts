/** Decides what a restore does with each key that differs. */
import { dueMsOf } from '@quorate/queue/internal';
import { type Key, NO_LEASE } from '@quorate/state-machine';
import type { Difference } from '@quorate/state-machine/browse/changes';
import type { BrowseView } from '@quorate/state-machine/browse/view';
import { isTombstone } from '@quorate/state-machine/keyspace/versions';
import type { FirstKeys } from '@quorate/ui/protocol/keys';
import { hasRecipePrefix, reasonToSkip } from '../../common/undo-rules.js';
import { jsonKey } from '../common/bytes.js';
import type { Scope } from './arguments.js';

const NAMED_KEYS_MAX = 5;

export interface RestoreArguments extends Scope {
  readonly revision: number;
  readonly seenRevision?: number | undefined;
  readonly dropsLeases?: boolean | undefined;
}

/**
 * If the difference is a job's deleted delay key, returns the job's due time. That key sorts before its job, so no step
 * restores the job without its delay.
 */
export function deletedDelayOf({ left, right }: Difference): number | undefined {
  return left === undefined && right !== undefined ? dueMsOf(right) : undefined;
}

/**
 * Whether the restore skips a key. With `dropsLeases`, a key that had a lease is not skipped for that reason, and is
 * restored without the lease.
 */
export function isSkipped(
  { prefix, dropsLeases }: Omit<RestoreArguments, 'revision'>,
  difference: Difference,
): boolean {
  const { key, left, right } = difference;
  const dueMs = deletedDelayOf(difference);
  // `dropsLeases` does not apply, because a delay without a lease would block its job for ever.
  if (dueMs !== undefined) return dueMs <= Date.now();
  // For a key that the user has named and whose lease is the same, this is an ordinary edit, such as the Undo of a
  // saved value.
  if (prefix === undefined && left !== undefined && left.lease === right?.lease) return false;

  const reason = reasonToSkip({
    // Without a prefix, the user has named each key.
    isRecord: hasRecipePrefix(key) && !hasRecipePrefix(prefix ?? key),
    hadLease: dropsLeases !== true && (right?.lease ?? NO_LEASE) !== NO_LEASE,
    hasLease: (left?.lease ?? NO_LEASE) !== NO_LEASE,
  });
  return reason !== undefined;
}

export function isWrittenSince(view: BrowseView, { seenRevision }: RestoreArguments, { head }: Difference): boolean {
  return view.keyspace.versions.modRevision(head) > (seenRevision ?? view.revision);
}

/**
 * A key that was written after `seenRevision` is `newer`, unless it is already as the restore would leave it. It is
 * then `done`, so a request that is repeated after a lost response finds nothing to write.
 */
export function stateOf(
  view: BrowseView,
  restore: RestoreArguments,
  one: Difference,
): 'skipped' | 'due' | 'done' | 'newer' {
  const { head, left, right } = one;
  if (isSkipped(restore, one)) return 'skipped';
  if (!isWrittenSince(view, restore, one)) return 'due';
  if (isTombstone(head)) return right === undefined ? 'done' : 'newer';

  const { value, lease } = view.keyValue(head);
  // The restore itself gives a new lease only to a job's delay.
  if (lease !== NO_LEASE && lease !== left?.lease && deletedDelayOf(one) === undefined) return 'newer';
  return right !== undefined && Buffer.compare(value, right.value) === 0 ? 'done' : 'newer';
}

export function firstKeysOf(keys: ReadonlySet<Key>): FirstKeys | undefined {
  return keys.size === 0 ? undefined : { count: keys.size, keys: [...keys].slice(0, NAMED_KEYS_MAX).map(jsonKey) };
}
