/**
 * Restores keys to an earlier revision. The history stays, and the restore is a new change.
 *
 * A restore works out the same differences as its preview, from the revision that the preview saw, and compares each
 * key with that revision. So it never overwrites a change that the user has not seen. Differences that do not fit into
 * one transaction take several steps, each with a call of its own (put-back-steps.ts).
 */

import { updateOf } from '@quorate/member/serving';
import { ttlMsUntil } from '@quorate/queue/internal';
import { type Compare, type Key, NO_LEASE, type Operation, putOf } from '@quorate/state-machine';
import { type Difference, type DifferenceVisitor, visitDifferences } from '@quorate/state-machine/browse/changes';
import { type BrowseView, type IncrementalTask, RESULT_KEY_BYTES_MAX } from '@quorate/state-machine/browse/view';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { checks } from '../common/arguments.js';
import { type PageCallContext, type PageCallTable, read, write } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { from, intervalsOf, LIMIT_DEFAULT, revision, SCOPE, shape } from './arguments.js';
import { browse, requireReadableRevision, WORK_MAX } from './browsing.js';
import { inRestoreOrder } from './put-back-order.js';
import {
  deletedDelayOf,
  firstKeysOf,
  isSkipped,
  isWrittenSince,
  type RestoreArguments,
  stateOf,
} from './put-back-rules.js';
import { historyRoomOf, RestoreSteps } from './put-back-steps.js';
import { differenceRow, optionalKey, rowsOf } from './rows.js';
import { deletionOf, modRevisionEquals, transact } from './writes.js';

/** Limits on restore steps and on scan work, after which scanChanges() stops counting. */
const SCAN_STEPS_MAX = 100;
const SCAN_WORK_MAX = 5 * WORK_MAX;

const CHANGED = 'a key has changed since the preview, so it was not overwritten';

const RESTORE_ARGUMENTS = { ...SCOPE, revision, dropsLeases: checks.optional(checks.flag) };

/** In each difference, `left` is the state that the user saw, and `right` the state to restore. */
function visit(
  view: BrowseView,
  restore: RestoreArguments,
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
  restore: RestoreArguments,
  first: Key,
  steps: RestoreSteps,
  onDifference?: (one: Difference) => void,
): IncrementalTask<boolean> {
  const workMax = view.work + SCAN_WORK_MAX;
  const next = yield* visit(view, restore, first, {
    visit: (one) => {
      if (stateOf(view, restore, one) === 'due') steps.add(one);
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

function compareOf({ key, left }: Difference): Compare {
  return modRevisionEquals(key, left?.modRevision ?? 0);
}

/** Gives a write its own condition, so that a key that is written at the last moment holds up no other key. */
function ifUnchanged(change: Difference): Operation {
  return { kind: 'txn', compares: [compareOf(change)], success: [operationOf(change)], failure: [] };
}

/** Finds the writes of the step that begins at `given.from`. */
function* planStep(
  view: BrowseView,
  given: RestoreArguments & { readonly from: Key; readonly seenRevision: number } & {
    readonly [Flag in 'keepsNewer' | 'namesAllNewer']?: boolean | undefined;
  },
  context: PageCallContext,
): IncrementalTask<{ changes: Difference[]; skipped: Set<Key>; done: number; newer: Set<Key>; next: Key | undefined }> {
  const steps = new RestoreSteps();
  const step = { changes: [] as Difference[], skipped: new Set<Key>(), done: 0, newer: new Set<Key>() };
  // The walk ends at the first change of the next step, so `next` is set only if there is such a step.
  const next = yield* visit(view, given, given.from, {
    visit: (one) => {
      const state = stateOf(view, given, one);
      if (state === 'done') step.done++;
      if (state === 'skipped' || state === 'newer') step[state].add(one.key);
      if (state === 'due') steps.add(one);
      if (state === 'due' && steps.count === 1) step.changes.push(one);
      return steps.count <= 1;
    },
    shouldStop: () => false,
  });

  // A key that was right in the preview may be wrong by now. Here and below, the first step checks for all steps, so
  // that a refusal comes before any write. Each later step checks only its own keys.
  function* findNewer(first: Key): IncrementalTask<void> {
    const skipped: Difference[] = [];
    yield* visit(view, { ...given, seenRevision: view.revision }, first, {
      visit: (one) => {
        const state = stateOf(view, given, one);
        if (state === 'newer') step.newer.add(one.key);
        if (state === 'skipped' && isWrittenSince(view, given, one)) skipped.push(one);
        return first === '' || next === undefined || one.key < next;
      },
      shouldStop: () => false,
    });

    // A key that has gained a lease is skipped in the present state, so its state in the preview decides. A new key
    // with a lease, such as a session, is no reason to refuse.
    for (const one of skipped) {
      const seen = yield* view.versionAt(one.head, given.seenRevision);
      const left = seen === NO_VERSION ? undefined : view.keyValue(seen);
      const isNew = left === undefined && one.right === undefined;
      if (!isNew && stateOf(view, given, { ...one, left }) === 'newer') step.newer.add(one.key);
      if (view.spend(1)) yield;
    }
  }
  if (given.keepsNewer !== true) {
    yield* findNewer(given.from);
    if (step.newer.size > 0) throw conflict(CHANGED, firstKeysOf(step.newer));
  } else if (given.namesAllNewer === true && next === undefined) yield* findNewer('');

  if (given.from === '' && next !== undefined) {
    const all = new RestoreSteps();
    yield* scanChanges(view, given, '', all);
    all.requireHistoryCapacity(context, given.revision);
  }
  steps.requireHistoryCapacity(context, given.revision);
  return { ...step, next };
}

export const RESTORE_CALLS: PageCallTable<Pick<KeysCalls, 'keys/restore-preview' | 'keys/restore'>> = {
  'keys/restore-preview': read(
    shape({ ...RESTORE_ARGUMENTS, seenRevision: checks.optional(revision) }),
    (given, context) =>
      browse(context, function* (view) {
        const counts = { created: 0, changed: 0, deleted: 0 };
        const shown: Difference[] = [];
        const [newer, skipped] = [new Set<Key>(), new Set<Key>()];
        const withChoice = { ...given, dropsLeases: true };
        const withoutChoice = { ...given, dropsLeases: false };
        const steps = new RestoreSteps();
        let [leaseGone, leftAlone, keyBytes] = [0, 0, 0];

        const isMore = yield* scanChanges(view, given, '', steps, (one) => {
          const state = stateOf(view, withChoice, one);
          if (state === 'skipped') leftAlone++;
          if (state === 'skipped' || (state === 'due' && isSkipped(given, one))) skipped.add(one.key);
          if (state === 'newer') newer.add(one.key);
          if (state !== 'due') return;

          const { key, left, right } = one;
          if (isSkipped(withoutChoice, one)) leaseGone++;
          if (skipped.has(key)) return;
          counts[left === undefined ? 'created' : right === undefined ? 'deleted' : 'changed']++;
          if (shown.length < LIMIT_DEFAULT && keyBytes < RESULT_KEY_BYTES_MAX) shown.push(one);
          keyBytes += key.length;
        });

        steps.requireHistoryCapacity(context, given.revision);
        const differences = yield* rowsOf(view, shown, differenceRow);
        const isFinal = steps.growthBytes > (historyRoomOf(context) ?? Number.POSITIVE_INFINITY);
        return {
          differences,
          counts,
          leaseGone,
          leftAlone,
          skippedKeys: firstKeysOf(skipped),
          newer: firstKeysOf(newer),
          steps: steps.count,
          isMore,
          isFinal,
        };
      }),
    { isSlow: true },
  ),

  'keys/restore': write(
    shape({
      ...RESTORE_ARGUMENTS,
      seenRevision: revision,
      keepsNewer: checks.optional(checks.flag),
      namesAllNewer: checks.optional(checks.flag),
      from,
    }),
    async (given, context) => {
      const { changes, skipped, done, newer, next, latest } = await browse(context, (view) =>
        planStep(view, given, context),
      );
      const [compares, operations] =
        given.keepsNewer === true ? [[], changes.map(ifUnchanged)] : [changes.map(compareOf), changes.map(operationOf)];
      const result = changes.length === 0 ? undefined : await transact(context, compares, operations, CHANGED);

      const failures = result?.responses.map((one) => one.kind === 'txn' && !one.succeeded) ?? [];
      const overtaken = changes.filter((_, at) => failures[at]);
      for (const { key } of overtaken) newer.add(key);
      return {
        revision: result?.revision ?? latest,
        restored: changes.length - overtaken.length,
        skipped: skipped.size,
        skippedKeys: firstKeysOf(skipped),
        alreadyRestored: done || undefined,
        newer: given.namesAllNewer === true && next !== undefined ? undefined : firstKeysOf(newer),
        next: optionalKey(next),
      };
    },
  ),
};
