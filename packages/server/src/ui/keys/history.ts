/** The calls that read the history: who changed what and when, and how two revisions differ. */
import { rangeOf } from '@quorate/state-machine';
import {
  type ChangedRevision,
  changesOfKey,
  changesUnderPrefix,
  compareRevisions,
} from '@quorate/state-machine/browse/changes';
import type { Change, KeysCalls } from '@quorate/ui/protocol/keys';
import { revisionAtTime } from '../../common/revision-at-time.js';
import { checks } from '../common/arguments.js';
import { jsonKey } from '../common/bytes.js';
import { type PageCallTable, read } from '../common/call.js';
import { invalid, notFound } from '../common/errors.js';
import { from, intervalsOf, key, limit, prefix, revision, SCOPE, shape } from './arguments.js';
import { browse, requireReadableRevision, WORK_MAX } from './browsing.js';
import { differenceRow, optionalKey, rowsOf } from './rows.js';

const optionalRevision = checks.optional(revision);

function changeRow(_: unknown, change: ChangedRevision): Change {
  return {
    ...change,
    user: optionalKey(change.user),
    keys: change.keys.map((one) => ({ ...one, key: jsonKey(one.key) })),
  };
}

export const HISTORY_CALLS: PageCallTable<Pick<KeysCalls, 'keys/changes' | 'keys/moment' | 'keys/compare'>> = {
  'keys/changes': read(
    shape({
      prefix: checks.optional(prefix),
      key: checks.optional(key),
      through: optionalRevision,
      after: checks.optional(checks.count),
      limit,
    }),
    (given, context) => {
      if ((given.key === undefined) === (given.prefix === undefined)) throw invalid('specify either "prefix" or "key"');
      if (given.key !== undefined) context.requirePermission(rangeOf(given.key, undefined));

      return browse(context, function* (view) {
        const query = {
          through: given.through ?? view.revision,
          after: given.after ?? 0,
          limit: given.limit,
          workMax: WORK_MAX,
        };
        const { revisions, next } = yield* given.key === undefined
          ? changesUnderPrefix(view, given.prefix ?? '', query)
          : changesOfKey(view, given.key, query);
        return { changes: yield* rowsOf(view, revisions, changeRow), next };
      });
    },
  ),

  'keys/moment': read(shape({ revision: optionalRevision, dateMs: checks.optional(checks.count) }), (given, context) =>
    browse(context, function* (view) {
      if (view.spend(1)) yield;
      const found =
        given.dateMs === undefined
          ? { revision: given.revision ?? view.revision }
          : revisionAtTime(view, given.dateMs, context.cluster.status().forces);
      if ('error' in found) throw notFound(found.message);
      return { revision: requireReadableRevision(view, found.revision), dateMs: view.dates.dateOf(found.revision) };
    }),
  ),

  'keys/compare': read(
    shape({ ...SCOPE, before: revision, after: revision, from, limit }),
    (given, context) =>
      browse(context, function* (view) {
        const sides = {
          left: requireReadableRevision(view, given.before),
          right: requireReadableRevision(view, given.after),
        };
        const { differences, next } = yield* compareRevisions(view, {
          ...given,
          ...sides,
          intervals: intervalsOf(given),
          workMax: WORK_MAX,
        });
        return { differences: yield* rowsOf(view, differences, differenceRow), next: optionalKey(next) };
      }),
    { isSlow: true },
  ),
};
