/**
 * Restores keys to an earlier revision. The history stays, and the restore is a new change.
 *
 * A restore works out the same differences as its preview, from the revision that the preview saw, and compares each
 * key with that revision. So it never overwrites a change that the user has not seen. Differences that do not fit into
 * one transaction take several steps, each with a call of its own (restore-steps.ts).
 */
import { dueMsOf, ttlMsUntil } from '@quorate/api/internal';
import { updateOf } from '@quorate/replica/serving';
import { type Key, NO_LEASE, type Operation, putOf } from '@quorate/store';
import { type Difference, type DifferenceVisitor, visitDifferences } from '@quorate/store/browse/changes';
import { type BrowseView, type IncrementalTask, RESULT_KEY_BYTES_MAX } from '@quorate/store/browse/view';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { hasRecipePrefix, reasonToSkip } from '../../common/undo-rules.js';
import { checks } from '../common/arguments.js';
import { type PageCallTable, read, write } from '../common/call.js';
import { from, intervalsOf, LIMIT_DEFAULT, revision, SCOPE, type Scope, shape } from './arguments.js';
import { browse, requireReadableRevision, WORK_MAX } from './browsing.js';
import { inRestoreOrder } from './restore-order.js';
import { RestoreSteps } from './restore-steps.js';
import { differenceRow, optionalKey, rowsOf } from './rows.js';
import { deletionOf, modRevisionEquals, transact } from './writes.js';

/** Limits on restore steps and on scan work, after which scanChanges() stops counting. */
const SCAN_STEPS_MAX = 100;
const SCAN_WORK_MAX = 5 * WORK_MAX;

const RESTORE_ARGUMENTS = { ...SCOPE, revision, dropsLeases: checks.optional(checks.flag) };

interface RestoreRequest extends Scope {
  readonly revision: number;
  readonly seenRevision?: number | undefined;
  readonly dropsLeases?: boolean | undefined;
}

/**
 * If the difference is a job's deleted delay key, returns the job's due time. That key sorts before its job, so no step
 * restores the job without its delay.
 */
function deletedDelayOf({ left, right }: Difference): number | undefined {
  return left === undefined && right !== undefined ? dueMsOf(right) : undefined;
}

/**
 * Whether the restore skips a key. With `dropsLeases`, a key that had a lease is not skipped for that reason, and is
 * restored without the lease.
 */
function isSkipped({ prefix, dropsLeases }: RestoreRequest, difference: Difference): boolean {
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

/** In each difference, `left` is the state that the user saw, and `right` the state to restore. */
function visit(
  view: BrowseView,
  restore: RestoreRequest,
  first: Key,
  visitor: DifferenceVisitor,
): IncrementalTask<Key | undefined> {
  const sides = {
    right: requireReadableRevision(view, restore.revision),
    left: requireReadableRevision(view, restore.seenRevision),
  };
  const query = { ...sides, intervals: intervalsOf(restore) };
  return inRestoreOrder((key, inner) => visitDifferences(view, { ...query, from: key }, inner), first, visitor);
}

/**
 * Counts the steps from the key `first` on, with bounded work. Returns whether keys remain. A preview passes
 * `onDifference`.
 */
function* scanChanges(
  view: BrowseView,
  restore: RestoreRequest,
  first: Key,
  steps: RestoreSteps,
  onDifference?: (one: Difference) => void,
): IncrementalTask<boolean> {
  const workMax = view.work + SCAN_WORK_MAX;
  const next = yield* visit(view, restore, first, {
    visit: (one) => {
      if (!isSkipped(restore, one)) steps.add(one);
      onDifference?.(one);
      return true;
    },
    // Other slow calls wait for a preview, so it also ends when its time is up.
    shouldStop: () =>
      steps.count > SCAN_STEPS_MAX || view.work >= workMax || (onDifference !== undefined && view.isPastDeadline),
  });
  return next !== undefined;
}

function operationOf(difference: Difference): Operation {
  const { key, left, right } = difference;
  if (right === undefined) return deletionOf(key);
  const dueMs = deletedDelayOf(difference);
  const lifetime = dueMs === undefined ? { lease: left?.lease ?? NO_LEASE } : updateOf({ ttlMs: ttlMsUntil(dueMs) });
  return putOf(key, right.value, lifetime);
}

export const RESTORE_CALLS: PageCallTable<Pick<KeysCalls, 'keys/restore-preview' | 'keys/restore'>> = {
  'keys/restore-preview': read(
    shape({ ...RESTORE_ARGUMENTS, seenRevision: checks.optional(revision) }),
    (given, context) =>
      browse(context, function* (view) {
        const counts = { created: 0, changed: 0, deleted: 0 };
        const shown: Difference[] = [];
        const withChoice = { ...given, dropsLeases: true };
        const withoutChoice = { ...given, dropsLeases: false };
        const steps = new RestoreSteps();
        let [leaseGone, leftAlone, keyBytes] = [0, 0, 0];

        const isMore = yield* scanChanges(view, given, '', steps, (one) => {
          if (isSkipped(withChoice, one)) {
            leftAlone++;
            return;
          }

          const { key, left, right } = one;
          if (!isSkipped(given, one)) {
            counts[left === undefined ? 'created' : right === undefined ? 'deleted' : 'changed']++;
          }
          if (isSkipped(withoutChoice, one)) leaseGone++;
          if (shown.length < LIMIT_DEFAULT && keyBytes < RESULT_KEY_BYTES_MAX) shown.push(one);
          keyBytes += key.length;
        });

        steps.requireHistoryCapacity(context, given.revision);
        const differences = yield* rowsOf(view, shown, differenceRow);
        return { differences, counts, leaseGone, leftAlone, steps: steps.count, isMore };
      }),
    { isSlow: true },
  ),

  'keys/restore': write(shape({ ...RESTORE_ARGUMENTS, seenRevision: revision, from }), async (given, context) => {
    const { changes, skipped, next, operations, latest } = await browse(context, function* (view) {
      const steps = new RestoreSteps();
      const step = { changes: [] as Difference[], skipped: 0 };
      // The walk ends at the first change of the next step, so `next` is set only if there is such a step.
      const following = yield* visit(view, given, given.from, {
        visit: (one) => {
          if (isSkipped(given, one)) step.skipped++;
          else {
            steps.add(one);
            if (steps.count === 1) step.changes.push(one);
          }
          return steps.count <= 1;
        },
        shouldStop: () => false,
      });

      // The first step checks the history's capacity for all steps, so that a refusal comes before any write. Each
      // later step checks only its own write.
      if (given.from === '' && following !== undefined) {
        const all = new RestoreSteps();
        yield* scanChanges(view, given, '', all);
        all.requireHistoryCapacity(context, given.revision);
      }
      steps.requireHistoryCapacity(context, given.revision);
      return { ...step, next: following, operations: step.changes.map(operationOf) };
    });

    const compares = changes.map(({ key, left }) => modRevisionEquals(key, left?.modRevision ?? 0));
    const otherwise = 'a key was modified in the meantime, and that change would be lost';
    const done = changes.length === 0 ? latest : (await transact(context, compares, operations, otherwise)).revision;
    return {
      revision: done,
      restored: changes.length,
      skipped,
      next: optionalKey(next),
    };
  }),
};
