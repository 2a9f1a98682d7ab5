/** Chooses the timeline, the full backup and the log files that lead to a time, a revision or the latest moment. */
import { ArchiveError } from '../common/errors.js';
import { describeMoment, describeTime, type Moment, momentOf } from '../common/moment.js';
import type { Archive } from '../format/archive.js';
import { type LogFileRef, manifestName } from '../format/names.js';
import type { Catalog, Timeline } from './catalog.js';
import { wrongDataWarnings } from './caveats.js';
import { type ForkResolution, forkError, resolveForks } from './forks.js';
import {
  type FullBackup,
  isFinished,
  isFromDivergedMember,
  isSuspect,
  isUsable,
  type UsableFullBackup,
} from './full-backups.js';
import {
  ancestorsOf,
  chooseTimeline,
  droppedEntryWarnings,
  hasData,
  noFullBackupError,
  parentEndRecordedByChild,
  requireParentEnded,
  requireUnambiguousTime,
} from './lineage.js';
import { gapsIn } from './log-runs.js';
import { logWriterIdOf } from './ownership.js';

export type RestoreTarget =
  | { readonly kind: 'latest' }
  /** The last recorded moment at or before this time. */
  | { readonly kind: 'time'; readonly timeMs: number }
  | { readonly kind: 'revision'; readonly revision: number };

export interface ArchiveReadOptions {
  /** Id of the timeline. The default is the one that chooseTimeline() returns. */
  readonly timeline?: string | undefined;
  /** The ids of the writers to follow where two clusters have written different entries. */
  readonly writers?: readonly string[] | undefined;
  /** Name of the timeline's full backup to start from. The default is the newest one before the target. */
  readonly full?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface PlannedLogFile extends LogFileRef {
  readonly bytes: number;
  /** The last entry to use. It is less than `last` if a fork lies inside the file. */
  readonly through: number;
}

/**
 * Evidence that the timeline had entries up to `index`, so a shorter log has lost files. `source` names the evidence in
 * messages.
 */
export interface LogEndEvidence {
  readonly index: number;
  readonly source: string;
}

export interface RestorePlan {
  readonly timeline: Timeline;
  readonly full: UsableFullBackup;
  /**
   * The backup to suggest if the chosen one is unreadable: a later one that was skipped as suspect, or else the
   * previous one.
   */
  readonly fallbackBackup: UsableFullBackup | undefined;
  /** The files to read. Each starts at or before the entry that follows the files before it. */
  readonly files: readonly PlannedLogFile[];
  /** The first log file after the gap, if `files` stop at a gap in the log. */
  readonly afterGap: LogFileRef | undefined;
  /** The error to throw if `files` end at a fork whose side the operator has not chosen. */
  readonly fork: ArchiveError | undefined;
  readonly logEndEvidence: readonly LogEndEvidence[];
  /** Reasons why the restored data may be wrong. */
  readonly caveats: readonly string[];
  readonly warnings: readonly string[];
}

export function isAfter(moment: Pick<Moment, 'timeMs' | 'revision'>, target: RestoreTarget): boolean {
  if (target.kind === 'latest') return false;
  return target.kind === 'time' ? moment.timeMs > target.timeMs : moment.revision > target.revision;
}

function newestBackupUpTo(fulls: readonly FullBackup[], target: RestoreTarget): UsableFullBackup | undefined {
  return fulls.filter(isUsable).findLast(({ record }) => !isAfter(record, target));
}

function describeTarget(target: RestoreTarget): string {
  if (target.kind === 'latest') return 'the latest moment';
  return target.kind === 'time' ? describeTime(target.timeMs) : `revision ${target.revision}`;
}

/**
 * Finds the target's timeline. A target before a timeline began is in the parent, even past the branch point: the
 * parent was live then.
 */
function timelineFor(catalog: Catalog, target: RestoreTarget, options: ArchiveReadOptions): Timeline {
  const id = options.timeline;
  const named = id === undefined ? chooseTimeline(catalog) : catalog.timelines.find((timeline) => timeline.id === id);
  if (named === undefined) {
    const ids = catalog.timelines.map((timeline) => timeline.id).join(', ');
    throw new ArchiveError('out-of-range', `${catalog.url} has no timeline ${id}; its timelines are: ${ids || 'none'}`);
  }

  const lineage = [named, ...ancestorsOf(catalog, named)];
  const hasBegun = ({ record, earliest }: Timeline): boolean =>
    record === undefined || !isAfter(record, target) || (earliest !== undefined && !isAfter(earliest, target));
  const found = lineage.find(hasBegun) ?? lineage.findLast(({ earliest }) => earliest !== undefined) ?? named;

  for (const [at, parent] of lineage.slice(1, lineage.indexOf(found) + 1).entries()) {
    requireParentEnded(parent, lineage[at] as Timeline, [found]);
  }
  if (id === undefined && target.kind === 'time') requireUnambiguousTime(catalog, found, target.timeMs);

  // Naming a full backup must not switch to its timeline, or the restore would silently lack the writes of later
  // timelines.
  const owner = catalog.timelines.find(({ fulls }) => fulls.some(({ name }) => name === options.full)) ?? found;
  if (owner !== found) {
    const problem = `${describeTarget(target)} is in timeline ${found.id}, but the full backup ${options.full} belongs to another timeline`;
    const advice = `choose a full backup from timeline ${found.id}, or choose timeline ${owner.id} to restore without the other timeline's writes`;
    throw new ArchiveError('out-of-range', `${problem}: ${advice}`);
  }
  return found;
}

/** Extends the error of an unusable full backup with advice to start from `spare`. */
export function withFallbackAdvice(problem: ArchiveError, spare: UsableFullBackup | undefined): ArchiveError {
  if (spare === undefined) return problem.withLastGood(undefined);
  const advice = `${problem.message}; a restore that starts from the ${isSuspect(spare) ? 'suspect' : 'older'} full backup ${spare.name} does not need this file`;
  return new ArchiveError(problem.kind, advice, { file: problem.file, lastGood: momentOf(spare.record) });
}

function chooseFullBackup(
  timeline: Timeline,
  fulls: readonly FullBackup[],
  target: RestoreTarget,
  { full: name, writers = [] }: ArchiveReadOptions,
): UsableFullBackup {
  const candidates = fulls.filter((full) => name === undefined || full.name === name);
  if (name !== undefined && !candidates.some(isFinished)) {
    const names = fulls.filter(isUsable).map((full) => full.name);
    throw new ArchiveError(
      'out-of-range',
      `${name} is not one of the usable full backups: ${names.join(', ') || 'none'}`,
    );
  }

  const usable = candidates.filter(isUsable);
  const [oldest] = usable;
  if (oldest === undefined) throw noFullBackupError({ ...timeline, fulls: candidates });

  const full = newestBackupUpTo(usable, target);
  if (full === undefined) {
    const problem = candidates.findLast((one) => one.index < oldest.index && one.problem)?.problem;
    const earliest = `the earliest restorable point is ${describeMoment(oldest.record)}`;
    if (problem !== undefined) {
      throw new ArchiveError(problem.kind, `${problem.message}; without that file, ${earliest}`, {
        file: problem.file,
      });
    }
    throw new ArchiveError('out-of-range', `the backup does not reach back to ${describeTarget(target)}: ${earliest}`);
  }

  const problem = candidates.findLast((one) => one.index > full.index && one.problem)?.problem;
  if (problem !== undefined && target.kind === 'latest') throw withFallbackAdvice(problem, full);

  // With two clusters on one timeline, the operator may choose this backup's writer. The other cluster's earlier log
  // must then not be replayed.
  const isChosen = writers.includes(logWriterIdOf(full)) && !isFromDivergedMember(full);
  if (!isSuspect(full) || isChosen) return full;

  // A corrupt leader still uploads a correct log, so a replay from an older full backup avoids the suspect one.
  const older = usable.findLast((one) => one.index < full.index && !isSuspect(one));
  const isJoined =
    older !== undefined && !gapsIn(timeline.runs, older.index, full.index).some(({ first }) => first <= full.index);
  return isJoined ? older : full;
}

async function chooseLogFiles(
  archive: Archive,
  full: FullBackup,
  resolution: ForkResolution,
  signal: AbortSignal | undefined,
): Promise<Pick<RestorePlan, 'files' | 'afterGap'>> {
  const { timeline } = full;
  const end = (resolution.fork?.index ?? Infinity) - 1;

  const listed: PlannedLogFile[] = [];
  // Interns the writer ids. Each is a substring of a file name, and would keep that whole name in memory.
  const writers = new Map<string, string>();
  for await (const { writer: id, first, last, bytes } of archive.listLogs(timeline, full.index, signal)) {
    const writer = writers.get(id) ?? id;
    writers.set(id, writer);
    const through = Math.min(last, end, resolution.lastUsableIndex(writer));
    if (through >= first && through > full.index) listed.push({ timeline, writer, first, last, bytes, through });
  }

  // Files that end first come first, so that overlapping entries get the old leader's timestamps, and not its
  // successor's later ones.
  listed.sort((one, other) => one.through - other.through);
  const files: PlannedLogFile[] = [];
  const waiting: PlannedLogFile[] = [];
  let covered = full.index;
  for (const file of listed) {
    if (file.first > covered + 1) {
      waiting.push(file);
    } else {
      covered = file.through;
      files.push(file);
      for (const bridged of waiting.splice(0)) files.push(bridged);
    }
  }
  return { files, afterGap: waiting.toSorted((one, other) => one.first - other.first)[0] };
}

function collectLogEndEvidence(
  catalog: Catalog,
  timeline: Timeline,
  fulls: readonly FullBackup[],
  resolution: ForkResolution,
): LogEndEvidence[] {
  const proofs = fulls.filter(isFinished).map(({ index, name }) => ({ index, source: `the full backup ${name}` }));

  // Listings may be eventually consistent, so the plan's listing may lack files that the catalog's had.
  const listed = timeline.runs.reduce(
    (most, { writer, last }) => Math.max(most, Math.min(last, resolution.lastUsableIndex(writer))),
    0,
  );
  const listing = { index: listed, source: 'an earlier listing' };

  const isForked = timeline.forks.length > 0 || timeline.runs.some(({ last }) => last > listed);
  const ends = timeline.notes.ends.filter(({ writer }) => !isForked || resolution.lastUsableIndex(writer) === Infinity);
  const end = ends.at(-1);
  const noted =
    end === undefined ? [] : [{ index: end.index, source: `the end-of-log marker of writer ${end.writer}` }];

  // After a fork, the index recorded by `backup verify` or by a child timeline may belong to the other side, so neither
  // is used.
  if (isForked) return [...proofs, ...noted, listing];

  if (timeline.verification !== undefined) {
    proofs.push({ index: timeline.verification.index, source: 'the last `quorate backup verify`' });
  }
  proofs.push(...noted);

  for (const child of catalog.timelines) {
    const index = parentEndRecordedByChild(timeline, child);
    // A timeline's record is not authenticated, so it counts only if a usable full backup holds a copy of it.
    if (child.earliest !== undefined && index > 0) proofs.push({ index, source: `the record of timeline ${child.id}` });
  }
  return [...proofs, listing];
}

function* warningsOf(
  catalog: Catalog,
  timeline: Timeline,
  resolution: ForkResolution,
  target: RestoreTarget,
): Generator<string> {
  for (const { message } of timeline.problems) yield message;
  for (const { writer, first, last } of timeline.runs) {
    const from = Math.max(first, resolution.lastUsableIndex(writer) + 1);
    if (from <= last) {
      yield `entries ${from} to ${last} of writer ${writer} are skipped: they do not continue the chosen writers' log`;
    }
  }

  for (const { parent, problem } of droppedEntryWarnings(catalog, timeline)) {
    const { highestRevision = 0 } = catalog.timelines.find(({ id }) => id === parent) ?? {};
    if (target.kind === 'latest') yield problem;
    else if (target.kind === 'revision' && target.revision <= highestRevision) {
      yield `${problem}; timeline ${parent} may have a different state at revision ${target.revision}`;
    }
  }

  // A writer whose log files are missing cannot be assigned to either side of a fork.
  for (const { writer, index } of [...timeline.notes.ends, ...timeline.fulls.filter(isFinished)]) {
    if (index > resolution.lastUsableIndex(writer) && !timeline.runs.some((run) => run.writer === writer)) {
      yield `writer ${writer} had reached entry ${index}, but is skipped: no log file shows which side of the fork it followed`;
    }
  }

  if (target.kind !== 'latest') return;
  for (const full of timeline.fulls) {
    if (full.index > timeline.lastIndex) {
      yield `${manifestName(full)} is missing: the cluster had reached entry ${full.index}, but the backup ends at ${timeline.lastIndex}`;
    }
  }

  for (const child of catalog.timelines) {
    if (timeline.children.includes(child.id) && !hasData(child) && !child.notes.isInBucket) {
      yield `child timeline ${child.id} has no full backup, so any writes made in that timeline cannot be restored`;
    }
  }
}

export async function planRestore(
  archive: Archive,
  catalog: Catalog,
  target: RestoreTarget,
  options: ArchiveReadOptions,
): Promise<RestorePlan> {
  const { writers = [], signal } = options;
  const known = new Set(
    catalog.timelines.flatMap(({ runs, fulls }) => [...runs, ...fulls].map(({ writer }) => writer)),
  );
  const unknown = writers.find((writer) => !known.has(writer));
  if (unknown !== undefined) {
    throw new ArchiveError('out-of-range', `${catalog.url} has no files from writer ${unknown}`);
  }

  const timeline = timelineFor(catalog, target, options);
  const resolution = await resolveForks(archive, timeline, writers, signal);
  const fork = resolution.fork && forkError(resolution.fork);
  const forkIndex = resolution.fork?.index ?? Infinity;

  const fulls = timeline.fulls.filter(({ index, writer }) => index <= resolution.lastUsableIndex(writer));
  const full = chooseFullBackup(timeline, fulls, target, options);
  const usable = fulls.filter(isUsable);
  if (fork !== undefined && (target.kind === 'latest' || full.index >= forkIndex)) {
    const common = usable.findLast(({ index }) => index < forkIndex);
    throw fork.withLastGood(common && momentOf(common.record));
  }

  const newest = options.full === undefined ? newestBackupUpTo(usable, target) : full;
  const isAtFull = target.kind === 'revision' && full.record.revision === target.revision;
  return {
    timeline,
    full,
    fallbackBackup: newest === full ? usable[usable.indexOf(full) - 1] : newest,
    ...(isAtFull ? { files: [], afterGap: undefined } : await chooseLogFiles(archive, full, resolution, signal)),
    fork,
    logEndEvidence: collectLogEndEvidence(catalog, timeline, fulls, resolution),
    caveats: [...wrongDataWarnings(catalog, timeline, full, newestBackupUpTo(timeline.fulls, target))],
    warnings: [...warningsOf(catalog, timeline, resolution, target)],
  };
}
