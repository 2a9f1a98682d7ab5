/** Deletes keys, and says beforehand how much of a deletion an undo could bring back. */
import type { Compare, Operation } from '@quorate/state-machine';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { isTombstone, NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { checks } from '../common/arguments.js';
import { type PageCallContext, type PageCallTable, read, write } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { from, intervalsOf, KEYS_MAX, key, listOf, revision, SCOPE, shape } from './arguments.js';
import { browse, WORK_MAX } from './browsing.js';
import { isSkipped } from './put-back-rules.js';
import { historyBytesOf, historyRoomOf } from './put-back-steps.js';
import { optionalKey } from './rows.js';
import { deletionOf, modRevisionEquals, transact } from './writes.js';

const UNDOABLE = { historyBytes: checks.optional(checks.count) };

async function remove(
  context: PageCallContext,
  compares: readonly Compare[],
  deletions: readonly Operation[],
  historyBytes: number = 0,
): Promise<{ readonly revision: number; readonly deleted: number }> {
  if (historyBytes > (historyRoomOf(context) ?? historyBytes)) {
    throw conflict('the history no longer has room to undo this, so nothing was deleted');
  }
  const done = await transact(context, compares, deletions, 'a key has changed meanwhile, so nothing was deleted');
  const deleted = done.responses.reduce((sum, one) => sum + (one.kind === 'delete' ? one.deleted : 0), 0);
  return { revision: done.revision, deleted };
}

export const DELETION_CALLS: PageCallTable<Pick<KeysCalls, Extract<keyof KeysCalls, `keys/delete${string}`>>> = {
  'keys/delete-preview': read(shape({ ...SCOPE, from }), (given, context) =>
    browse(context, function* (view) {
      const sums = { keys: 0, skipped: 0, historyBytes: 0 };
      const walk = view.walk(view.visibleIntervals(intervalsOf(given), given.from), view.revision);
      for (; walk.head !== NO_VERSION && !(sums.keys > 0 && view.isOverBudget(WORK_MAX)); walk.next()) {
        if (view.spend(1)) yield;
        if (isTombstone(walk.head)) continue;
        const right = view.keyValue(walk.head);
        sums.keys++;
        sums.historyBytes += historyBytesOf(right);
        if (isSkipped(given, { key: right.key, left: undefined, right, head: walk.head })) sums.skipped++;
      }
      return { ...sums, roomBytes: historyRoomOf(context), next: optionalKey(walk.key) };
    }),
  ),

  'keys/delete': write(
    shape({ keys: listOf(checks.record(shape({ key, ifRevision: revision })), 1, KEYS_MAX), ...UNDOABLE }),
    ({ keys, historyBytes }, context) => {
      const compares = keys.map((one) => modRevisionEquals(one.key, one.ifRevision));
      const deletions = keys.map((one) => deletionOf(one.key));
      return remove(context, compares, deletions, historyBytes);
    },
  ),

  'keys/delete-prefix': write(shape({ prefix: key, seenRevision: revision, ...UNDOABLE }), (given, context) => {
    const range = keyRangeOf(prefixInterval(given.prefix));
    const operand = Math.min(given.seenRevision + 1, Number.MAX_SAFE_INTEGER);
    const isUnchanged: Compare = { ...range, target: 'mod', result: 'less', operand };
    return remove(context, [isUnchanged], [{ kind: 'delete', ...range, returnPrevious: false }], given.historyBytes);
  }),
};
