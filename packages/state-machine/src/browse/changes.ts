/** Lists the revisions that changed a key or a prefix, and compares two revisions. */
import { compareBytes } from '../bytes/bytes.js';
import { type Interval, KeyRanges, keyInterval, keyRangeOf, prefixInterval } from '../keyspace/key-ranges.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { Key, KeyValue } from '../model/types.js';
import {
  type BrowseBounds,
  type BrowseView,
  BYTES_PER_WORK,
  type IncrementalTask,
  RESULT_KEY_BYTES_MAX,
} from './view.js';

/** Maximum number of keys that a ChangedRevision lists. */
const LISTED_KEYS_MAX = 5;
/** Cost of finding a revision in the change index, in key visits. */
const LOOKUP_WORK = 2;

export interface ChangedKey {
  readonly key: Key;
  readonly change: 'created' | 'changed' | 'deleted';
  /** Length of the new value. */
  readonly bytes: number;
}

export interface ChangedRevision {
  readonly revision: number;
  readonly user: string | undefined;
  readonly dateMs: number | undefined;
  /** Number of changes among the keys that were asked for. `keys` has the first few. */
  readonly count: number;
  /** Number of deletions among them. */
  readonly deleted: number;
  /** The kind that all these changes share, or `changed` if they differ. */
  readonly change: ChangedKey['change'];
  readonly keys: readonly ChangedKey[];
}

export interface ChangesQuery extends BrowseBounds {
  /** The newest revision to list. */
  readonly through: number;
  /** The newest revision to leave out, or 0. */
  readonly after: number;
}

export interface Changes {
  /** Newest first. */
  readonly revisions: readonly ChangedRevision[];
  /** Pagination cursor: pass it as `through` in the next call. */
  readonly next: number | undefined;
}

/**
 * Lists a key's changes. The oldest may be from before the last compaction, which keeps the version that was current.
 */
export function* changesOfKey(
  view: BrowseView,
  key: Key,
  { through, after, limit }: ChangesQuery,
): IncrementalTask<Changes> {
  const { versions } = view.keyspace;
  const revisions: ChangedRevision[] = [];

  const { head } = view.walk(view.visibleIntervals([keyInterval(key)]), 0);
  let version = versions.visible(head, view.compactRevision);
  for (; version !== NO_VERSION; version = versions.visibleBelow(version, view.compactRevision)) {
    if (view.spend(1 / 4)) yield;
    const revision = versions.modRevision(version);
    if (revision <= after) break;
    // A transaction can change a key twice, and only its last change can be read.
    if (revision > through || revision === revisions.at(-1)?.revision) continue;

    const isFull = revisions.length === limit || revisions.length * key.length >= RESULT_KEY_BYTES_MAX;
    if (isFull) return { revisions, next: revision };
    const changed = changedKey(view, version);
    revisions.push({
      ...authorshipOf(view, revision),
      count: 1,
      deleted: Number(isTombstone(version)),
      change: changed.change,
      keys: [changed],
    });
  }
  return { revisions, next: undefined };
}

/** Lists the changes below a prefix since the last compaction. */
export function* changesUnderPrefix(view: BrowseView, prefix: Key, query: ChangesQuery): IncrementalTask<Changes> {
  const { versions, changes } = view.keyspace;
  const interval = prefixInterval(prefix);
  const range = keyRangeOf(interval);
  const shown = new KeyRanges(view.visibleIntervals([interval]).map(keyRangeOf));

  const revisions: ChangedRevision[] = [];
  const newest = Math.min(query.through, view.revision);
  let keyBytes = 0;
  for (let revision = newest; revision > Math.max(1, view.compactRevision, query.after); revision--) {
    // The limit counts revisions instead of work done, which would reveal the number of changes to keys that the user
    // may not read.
    const isOver = (newest - revision) * LOOKUP_WORK >= query.workMax || (view.isPastDeadline && revision < newest);
    if (revisions.length === query.limit || keyBytes >= RESULT_KEY_BYTES_MAX || isOver) {
      return { revisions, next: revision };
    }

    if (view.spend(LOOKUP_WORK)) yield;
    const keys: ChangedKey[] = [];
    const kinds = new Set<ChangedKey['change']>();
    let [count, deleted] = [0, 0];
    for (const cursor = changes.cursor(revision, range, revision); cursor.version !== NO_VERSION; cursor.next()) {
      const { version } = cursor;
      const isShown = versions.compareKey(version, prefix) >= 0 && shown.has(versions.key(version));
      if (isShown) kinds.add(kindOf(view, version));
      if (isShown && isTombstone(version)) deleted++;
      if (isShown && ++count <= LISTED_KEYS_MAX && keyBytes < RESULT_KEY_BYTES_MAX) {
        const changed = changedKey(view, version);
        keys.push(changed);
        keyBytes += changed.key.length;
      }
      if (view.spend(1)) yield;
    }

    const [change = 'changed'] = kinds.size === 1 ? kinds : [];
    if (count > 0) revisions.push({ ...authorshipOf(view, revision), count, deleted, change, keys });
  }
  return { revisions, next: undefined };
}

function authorshipOf(view: BrowseView, revision: number): Pick<ChangedRevision, 'revision' | 'user' | 'dateMs'> {
  return { revision, user: view.userOf(revision), dateMs: view.dates.dateOf(revision) };
}

function kindOf({ keyspace: { record } }: BrowseView, version: Version): ChangedKey['change'] {
  record.read(version);
  return isTombstone(version) ? 'deleted' : record.version === 1 ? 'created' : 'changed';
}

function changedKey(view: BrowseView, version: Version): ChangedKey {
  const { record, versions } = view.keyspace;
  record.read(version);
  return { key: versions.key(version), change: kindOf(view, version), bytes: record.valueLength };
}

export interface DifferenceQuery extends BrowseBounds {
  /** Sorted, without overlaps. */
  readonly intervals: readonly Interval[];
  /** The two revisions, in any order. */
  readonly left: number;
  readonly right: number;
  /** Pagination cursor: the `next` of the previous call, or '' to start. */
  readonly from: Key;
}

/** A key whose value or lease differs. A side is undefined if the key did not exist. */
export interface Difference {
  readonly key: Key;
  readonly left: KeyValue | undefined;
  readonly right: KeyValue | undefined;
  /** The key's newest version, which may be a tombstone. It is valid for as long as the view. */
  readonly head: Version;
}

export interface Differences {
  readonly differences: readonly Difference[];
  readonly next: Key | undefined;
}

export function* compareRevisions(view: BrowseView, query: DifferenceQuery): IncrementalTask<Differences> {
  const differences: Difference[] = [];
  let keyBytes = 0;
  const next = yield* visitDifferences(view, query, {
    visit: (difference) => {
      if (differences.length === query.limit) return false;
      differences.push(difference);
      keyBytes += difference.key.length;
      return true;
    },
    shouldStop: () => keyBytes >= RESULT_KEY_BYTES_MAX || view.isOverBudget(query.workMax),
  });
  return { differences, next };
}

type Comparison = Omit<DifferenceQuery, keyof BrowseBounds>;

export interface DifferenceVisitor {
  /** Returns false to end the walk before this key. */
  visit(difference: Difference): boolean;
  /** Whether to end the walk after the key that it has just passed. */
  shouldStop(): boolean;
}

/** Visits the differences in key order. If the visitor stops early, returns the key at which to resume. */
export function* visitDifferences(
  view: BrowseView,
  query: Comparison,
  visitor: DifferenceVisitor,
): IncrementalTask<Key | undefined> {
  const { versions } = view.keyspace;
  const older = Math.min(query.left, query.right);
  const walk = view.walk(view.visibleIntervals(query.intervals, query.from), older);

  while (walk.head !== NO_VERSION) {
    if (view.spend(1 / 4)) yield;
    if (versions.modRevision(walk.head) > older) {
      const difference = yield* differenceOf(view, walk.head, query);
      if (difference !== undefined && !visitor.visit(difference)) break;
    }
    walk.next();
    if (visitor.shouldStop()) break;
  }
  return walk.key;
}

function* differenceOf(view: BrowseView, head: Version, query: Comparison): IncrementalTask<Difference | undefined> {
  const leftVersion = yield* view.versionAt(head, query.left);
  const rightVersion = yield* view.versionAt(head, query.right);
  view.work += 1;
  if (leftVersion === rightVersion) return undefined;
  const left = leftVersion === NO_VERSION ? undefined : view.keyValue(leftVersion);
  const right = rightVersion === NO_VERSION ? undefined : view.keyValue(rightVersion);
  if (left !== undefined && left.lease === right?.lease && left.value.length === right.value.length) {
    view.work += left.value.length / BYTES_PER_WORK;
    if ((view.platform.compare ?? compareBytes)(left.value, right.value) === 0) return undefined;
  }
  return { key: view.keyspace.versions.key(head), left, right, head };
}
