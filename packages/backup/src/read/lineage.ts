/**
 * The ancestry of a backup's timelines: which are related, and which one is current. Each restore starts a child of the
 * timeline it read.
 */
import { ArchiveError, fileError } from '../common/errors.js';
import { describeMoment, describeTime } from '../common/moment.js';
import { fullBackupsFolder, manifestName } from '../format/names.js';
import { ANY_CLUSTER } from '../format/notes.js';
import type { TimelineRecord } from '../format/records.js';
import type { Catalog, Timeline } from './catalog.js';
import { type FullBackup, hasUnresolvedMismatch, isFinished, isFromDivergedMember } from './full-backups.js';

export interface OtherTimelines {
  /** Timelines that share no ancestor with this cluster's. Another cluster uses the prefix. */
  readonly unrelated: readonly string[];
  /** Timelines that have branched from this cluster's. */
  readonly children: readonly string[];
}

type TimelineWithParent = Pick<TimelineRecord, 'id'> & { readonly parent?: { readonly timeline: string } | undefined };

/** Compares the timelines of a prefix with a cluster's own, which need not be among `records` yet. */
export function otherTimelines(records: readonly TimelineWithParent[], own: TimelineWithParent): OtherTimelines {
  const parents = new Map([...records, own].map(({ id, parent }) => [id, parent?.timeline]));
  // A deleted parent still counts as the root, so its children stay related.
  const rootOf = (id: string): string | undefined => {
    const seen = new Set([id]);
    for (const one of seen) seen.add(parents.get(one) ?? one);
    return [...seen].at(-1);
  };
  return {
    unrelated: records.filter(({ id }) => rootOf(id) !== rootOf(own.id)).map(({ id }) => id),
    children: records.filter(({ parent }) => parent?.timeline === own.id).map(({ id }) => id),
  };
}

/** Returns the parent, its parent and so on, as far as the prefix holds them. */
export function ancestorsOf(catalog: Catalog, timeline: Timeline): Timeline[] {
  // A set ends the loop even if forged records form a circle.
  const lineage = new Set([timeline]);
  for (const one of lineage) {
    lineage.add(catalog.timelines.find(({ id }) => id === one.record?.parent?.timeline) ?? one);
  }
  return [...lineage].slice(1);
}

/** Like ancestorsOf(), for a timeline that need not be in the catalog yet. */
function ancestorsOfRecord(catalog: Catalog, record: TimelineRecord | undefined): Timeline[] {
  const parent = catalog.timelines.find(({ id }) => id === record?.parent?.timeline);
  return parent === undefined ? [] : [parent, ...ancestorsOf(catalog, parent)];
}

/**
 * Returns a timeline's ancestors, each with the last of its log indexes that the timeline's initial state may include.
 */
export function ancestorBranchPoints(
  catalog: Catalog,
  record: TimelineRecord | undefined,
): { readonly timeline: Timeline; readonly index: number }[] {
  const lineage = ancestorsOfRecord(catalog, record);
  const records = [record, ...lineage.map((one) => one.record)];
  return lineage.map((timeline, at) => {
    // A branch index of 0 means that the state was restored from a still earlier timeline, at an unknown entry.
    const isUnknown = records.slice(0, at).some((one) => one?.parent?.index === 0);
    return { timeline, index: isUnknown ? Infinity : (records[at]?.parent?.index ?? 0) };
  });
}

/**
 * Returns the ancestors' full backups from which this timeline may have inherited a wrong state. Any may have been the
 * restore's start, since that is not recorded. A mismatch after the branch counts too, because the wrong state may be
 * older than the backup that showed it.
 */
export function inheritedSuspectBackups(catalog: Catalog, record: TimelineRecord | undefined): FullBackup[] {
  return ancestorBranchPoints(catalog, record).flatMap(({ timeline, index }) =>
    timeline.fulls.filter((full) => hasUnresolvedMismatch(full) || (full.index <= index && isFromDivergedMember(full))),
  );
}

/** False for a timeline whose cluster stopped before it had uploaded a full backup or a log file. */
export function hasData({ fulls, runs }: Timeline): boolean {
  return runs.length > 0 || fulls.some(isFinished);
}

/**
 * Whether an automatic restore has made `successor` the backup's owner in place of `timeline`. That is final, even if
 * an upload of the replaced cluster arrives afterwards, as from a process that was frozen.
 */
function isReplacedBy({ successors }: Timeline, { record }: Timeline): boolean {
  return record !== undefined && successors.includes(record.clusterId);
}

/** Explains why a timeline has no usable full backup. */
export function noFullBackupError({ id, fulls, record }: Timeline): ArchiveError {
  const newest = fulls.at(-1);
  const problem = fulls.findLast(isFinished)?.problem;
  const file = newest === undefined ? fullBackupsFolder(id) : manifestName(newest);
  if (problem !== undefined) return problem.withLastGood(undefined);
  const error = (advice: string): ArchiveError =>
    fileError('missing', file, `is missing, so timeline ${id} has no full backup${advice}`);
  const parent = record?.parent?.timeline;
  return parent === undefined
    ? error('').withLastGood(undefined)
    : error(`; to restore at the cost of all writes made in that timeline, choose its parent timeline, ${parent}`);
}

function ambiguousTimelineError(problem: string, timelines: readonly Timeline[]): ArchiveError {
  const list = timelines.map(
    ({ id, latest }) => `${id}, ${latest ? `up to ${describeMoment(latest)}` : 'not restorable'}`,
  );
  const choices = timelines.map(({ id }) => id);
  return new ArchiveError('ambiguous', `${problem}; choose a timeline: ${list.join('; ')}`, { choices });
}

/**
 * Throws if a newer timeline without data does not continue the end of `current`: somebody restored an earlier moment,
 * or began anew.
 */
function checkEmptyTimelines(catalog: Catalog, current: Timeline): void {
  for (const timeline of catalog.timelines) {
    const { record } = timeline;
    if (hasData(timeline) || record === undefined || record.timeMs < (current.record?.timeMs ?? 0)) continue;
    if (ancestorsOf(catalog, current).includes(timeline)) continue;
    if (isReplacedBy(timeline, current) || isReplacedBy(current, timeline)) continue;
    const lineage = [timeline, ...ancestorsOf(catalog, timeline)];
    const branch = lineage.map((one) => one.record?.parent).find((parent) => parent?.timeline === current.id);
    if (branch !== undefined && branch.index >= current.lastIndex) continue;
    throw ambiguousTimelineError(
      `timeline ${timeline.id} has no full backup and does not continue from the end of ${current.id}`,
      [current],
    );
  }
}

/**
 * Throws unless the parent timeline ended when the child began. Otherwise two clusters may have run at once, with the
 * same times and revisions.
 */
export function requireParentEnded(parent: Timeline, child: Timeline, choices: readonly Timeline[]): void {
  if (parent.lastIndex > (child.record?.parent?.lastIndex ?? Infinity) && !isReplacedBy(parent, child)) {
    throw ambiguousTimelineError(`timeline ${parent.id} has grown since ${child.id} branched from it`, choices);
  }
  if (parent.notes.autoBranches.includes(child.id)) {
    const problem = `timeline ${child.id} was started from copied or rolled-back disks, and lacks entries that are in timeline ${parent.id}`;
    throw ambiguousTimelineError(problem, choices);
  }
}

/**
 * Returns the parent timeline's last index according to the child's record, or 0. If the child began on cloned disks,
 * its branch index does not count, because that may be an entry that only the child has.
 */
export function parentEndRecordedByChild(parent: Timeline, { id, record }: Timeline): number {
  if (record?.parent?.timeline !== parent.id) return 0;
  const { index, lastIndex } = record.parent;
  return lastIndex > index || !parent.notes.autoBranches.includes(id) ? lastIndex : 0;
}

/**
 * Throws if an ancestor timeline has writes after `timeMs`, which makes that time ambiguous. Both clusters ran then, or
 * a clock was wrong.
 */
export function requireUnambiguousTime(catalog: Catalog, timeline: Timeline, timeMs: number): void {
  // A store in a bucket acknowledges nothing that it uploads after it was replaced.
  const rivals = ancestorsOf(catalog, timeline).filter(({ notes }) => !notes.isInBucket);
  const rival = rivals.find(({ latest }) => latest !== undefined && latest.timeMs > timeMs);
  if (rival !== undefined) {
    throw ambiguousTimelineError(`two timelines cover the time ${describeTime(timeMs)}`, [rival, timeline]);
  }
}

/** Returns a warning about the newest restore in the timeline's ancestry after which the old cluster kept writing. */
export function missedWritesWarning(catalog: Catalog, record: TimelineRecord): string | undefined {
  const records = [record, ...ancestorsOfRecord(catalog, record).map((one) => one.record)];
  return records.map((one) => missedParentWritesWarning(catalog, one)).find((missed) => missed !== undefined);
}

/**
 * Returns a warning if the cluster was restored from its parent's latest moment, and the parent's log has grown since.
 * It compares indexes and not revisions, because file names give them without a key, and because a change of users
 * takes no revision.
 */
function missedParentWritesWarning(catalog: Catalog, record: TimelineRecord | undefined): string | undefined {
  const branch = record?.parent;
  const parent = catalog.timelines.find(({ id }) => id === branch?.timeline);
  const restores = (parent?.notes.restores ?? []).filter(
    ({ index, clusterId }) => index === branch?.index && [ANY_CLUSTER, record?.clusterId].includes(clusterId),
  );
  if (parent === undefined || restores.length === 0) return undefined;
  const seen = Math.max(...restores.map(({ lastIndex }) => lastIndex));
  const last = Math.max(parent.lastIndex, branch?.lastIndex ?? 0, parent.notes.ends.at(-1)?.index ?? 0);
  if (last <= seen) return undefined;
  const entries = `entries ${seen + 1} to ${last} of timeline ${parent.id}`;
  return `timeline ${record?.id} lacks ${entries}, which the old cluster wrote after the restore: see docs/operating/restoring.md#move-a-cluster`;
}

/**
 * Yields a warning for the timeline, and each ancestor, that lacks entries which its cluster wrote to the parent
 * timeline. A start from an old copy of the disks causes that. A backup without `leadership` does not record such a
 * start, so it looks like a deliberate `--force-new-cluster`.
 */
export function* droppedEntryWarnings(
  catalog: Catalog,
  timeline: Timeline,
): Generator<{ parent: string; problem: string }> {
  const lineage = [timeline, ...ancestorsOf(catalog, timeline)];
  for (const [at, { id, record }] of lineage.entries()) {
    const branch = record?.parent;
    const missed = missedParentWritesWarning(catalog, record);
    if (branch !== undefined && missed !== undefined) yield { parent: branch.timeline, problem: missed };

    if (branch === undefined || branch.index >= branch.lastIndex) continue;
    if (lineage[at + 1]?.record?.clusterId !== record?.clusterId) continue;
    const entries = `entries ${branch.index + 1} to ${branch.lastIndex} of ${branch.timeline}`;
    const problem = `timeline ${id} lacks ${entries}: the cluster was either forcibly recreated or started from an old copy of its disks`;
    yield { parent: branch.timeline, problem };
  }
}

/**
 * Returns the one timeline without children. Throws if there are none or several, or if an ancestor has entries that no
 * restore dropped on purpose.
 */
export function chooseTimeline(catalog: Catalog): Timeline {
  const newest = catalog.timelines.at(-1);
  if (newest === undefined) throw new ArchiveError('empty', `${catalog.url} holds no backup`);

  const withData = catalog.timelines.filter(hasData);
  const ancestors = new Set(withData.flatMap((timeline) => ancestorsOf(catalog, timeline)));
  const leaves = withData.filter(
    (timeline) => !ancestors.has(timeline) && !withData.some((other) => isReplacedBy(timeline, other)),
  );
  const [unknown] = leaves.flatMap(({ record, problems }) => (record === undefined ? problems : []));
  if (unknown !== undefined) throw unknown.withLastGood(undefined);

  const [current] = leaves;
  if (withData.length === 0) throw noFullBackupError(newest);
  if (current === undefined) throw ambiguousTimelineError("the timelines' parent links form a cycle", withData);
  if (leaves.length > 1) {
    throw ambiguousTimelineError(
      `${catalog.url} contains ${leaves.length} timelines that could each be the latest`,
      leaves,
    );
  }

  let child = current;
  for (const parent of ancestorsOf(catalog, current)) {
    requireParentEnded(parent, child, [parent, current]);
    child = parent;
  }
  checkEmptyTimelines(catalog, current);
  return current;
}
