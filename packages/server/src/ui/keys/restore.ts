/**
 * Puts keys back as they were at a revision. The history stays, and the restore is a new change.
 *
 * A restore works out the same differences as its preview, from the revision that the preview saw, and compares each key with that
 * revision. So it never overwrites a change that the visitor has not seen. Differences that do not fit into one transaction take several
 * steps, each with a call of its own.
 */
import { type Key, NO_LEASE, type Operation, putOf } from '@quorate/store';
import { compareRevisions, type Difference } from '@quorate/store/browse/changes';
import { type BrowseView, RESULT_KEY_BYTES_MAX, type Sliced } from '@quorate/store/browse/view';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { isBelowRecipes, reasonToLeave } from '../../common/put-back.js';
import { checks } from '../common/arguments.js';
import { read, type Table, write } from '../common/call.js';
import { from, intervalsOf, KEYS_MAX, LIMIT_DEFAULT, revision, SCOPE, type Scope, shape } from './arguments.js';
import { browse, readable } from './browsing.js';
import { differenceRow, optionalKey, rowsOf } from './rows.js';
import { deletionOf, isAt, transact } from './writes.js';

/** Bytes of keys and values in one transaction, unless it has a single key. A command may have 1.5 MiB. */
const STEP_BYTES_MAX = 1024 * 1024;
/** Number of steps after which a preview stops counting. */
const COUNTED_STEPS_MAX = 100;

const RESTORE = { ...SCOPE, revision, dropsLeases: checks.optional(checks.flag) };

interface Restore extends Scope {
  readonly revision: number;
  readonly dropsLeases?: boolean | undefined;
}

/** One transaction. In each difference, `left` is the state that the visitor saw, and `right` the state to put back. */
interface Step {
  /** All differences, including those that the step leaves out. */
  readonly differences: readonly Difference[];
  readonly changes: readonly Difference[];
  readonly next: Key | undefined;
}

/** Whether a key stays as it is. With `dropsLeases`, a past lease does not count: the key comes back without it, and so has no owner. */
function isLeft({ prefix, dropsLeases }: Restore, { key, left, right }: Difference): boolean {
  // For a key that the visitor has named and whose lease is the same, this is an ordinary edit, such as the Undo of a saved value.
  if (prefix === undefined && left !== undefined && left.lease === right?.lease) return false;
  const reason = reasonToLeave({
    // Without a prefix, the visitor has named each key.
    isRecord: isBelowRecipes(key) && !isBelowRecipes(prefix ?? key),
    hadLease: dropsLeases !== true && (right?.lease ?? NO_LEASE) !== NO_LEASE,
    hasLease: (left?.lease ?? NO_LEASE) !== NO_LEASE,
  });
  return reason !== undefined;
}

function* nextStep(view: BrowseView, restore: Restore, seenRevision: number, first: Key): Sliced<Step> {
  const found = yield* compareRevisions(view, {
    intervals: intervalsOf(restore),
    right: readable(view, restore.revision),
    left: readable(view, seenRevision),
    from: first,
    limit: KEYS_MAX,
    workMax: Number.POSITIVE_INFINITY,
  });
  let bytes = 0;
  const cut = found.differences.findIndex(({ key, right }, at) => {
    bytes += 2 * key.length + (right?.value.length ?? 0);
    return at > 0 && bytes > STEP_BYTES_MAX;
  });
  const differences = cut < 0 ? found.differences : found.differences.slice(0, cut);
  const changes = differences.filter((one) => !isLeft(restore, one));
  return { differences, changes, next: found.differences[cut]?.key ?? found.next };
}

function operationOf({ key, left, right }: Difference): Operation {
  return right === undefined ? deletionOf(key) : putOf(key, right.value, { lease: left?.lease ?? NO_LEASE });
}

export const RESTORES: Table<Pick<KeysCalls, 'keys/restore-preview' | 'keys/restore'>> = {
  'keys/restore-preview': read(
    shape({ ...RESTORE, seenRevision: checks.optional(revision) }),
    (given, context) =>
      browse(context, function* (view) {
        const counts = { created: 0, changed: 0, deleted: 0 };
        const shown: Difference[] = [];
        const withChoice = { ...given, dropsLeases: true };
        let [leaseGone, leftAlone, steps, keyBytes] = [0, 0, 0, 0];
        let next: Key | undefined = '';
        for (let counted = 0; next !== undefined && counted < COUNTED_STEPS_MAX; counted++) {
          const step: Step = yield* nextStep(view, given, given.seenRevision ?? view.revision, next);
          for (const { left, right } of step.changes)
            counts[left === undefined ? 'created' : right === undefined ? 'deleted' : 'changed']++;
          const possible = step.differences.filter((one) => !isLeft(withChoice, one));
          leftAlone += step.differences.length - possible.length;
          leaseGone += possible.filter((one) => isLeft({ ...given, dropsLeases: false }, one)).length;
          for (const one of possible) {
            if (shown.length < LIMIT_DEFAULT && keyBytes < RESULT_KEY_BYTES_MAX) shown.push(one);
            keyBytes += one.key.length;
          }
          if (step.changes.length > 0) steps++;
          next = step.next;
        }
        return {
          differences: yield* rowsOf(view, shown, differenceRow),
          counts,
          leaseGone,
          leftAlone,
          steps,
          isMore: next !== undefined,
        };
      }),
    { isSlow: true },
  ),

  'keys/restore': write(shape({ ...RESTORE, seenRevision: revision, from }), async (given, context) => {
    const { differences, changes, next, operations, latest } = await browse(context, function* (view) {
      const step = yield* nextStep(view, given, given.seenRevision, given.from);
      return { ...step, operations: step.changes.map(operationOf) };
    });
    const compares = changes.map(({ key, left }) => isAt(key, left?.modRevision ?? 0));
    const otherwise = 'a key has changed since, and that change would be lost';
    const done = changes.length === 0 ? latest : (await transact(context, compares, operations, otherwise)).revision;
    return {
      revision: done,
      restored: changes.length,
      skipped: differences.length - changes.length,
      next: optionalKey(next),
    };
  }),
};
