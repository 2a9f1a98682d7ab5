/** Chooses the timeline, the full backup and the log files that lead to a time, a revision or the latest moment. */
import { ArchiveError } from '../common/errors.js';
import { describeMoment, describeTime, type Moment, momentOf } from '../common/moment.js';
import type { Archive } from '../format/archive.js';
import { doneName, type LogRef } from '../format/names.js';
import type { Catalog, Timeline } from './catalog.js';
import { caveatsOf } from './caveats.js';
import { chooseSide, forkError, type Side } from './forks.js';
import { type Full, isContradicted, isFinished, isSuspect, isUsable, type UsableFull } from './fulls.js';
import {
  ancestorsOf,
  chooseTimeline,
  hasData,
  leftEntries,
  noFullError,
  reachedByRecord,
  requireSoleClaim,
  requireSuccession,
} from './lineage.js';
import { leaderOf } from './ownership.js';
import { gapsIn } from './runs.js';

export type Target =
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

export interface PlannedLog extends LogRef {
  readonly bytes: number;
  /** The last entry to use. It is less than `last` if a fork lies inside the file. */
  readonly through: number;
}

/** Evidence that the timeline had entries up to `index`, so a shorter log has lost files. `source` names the evidence in messages. */
export interface Proof {
  readonly index: number;
  readonly source: string;
}

export interface Plan {
  readonly timeline: Timeline;
  readonly full: UsableFull;
  /** The backup to suggest if the chosen one is unreadable: a later one that was skipped as suspect, or else the previous one. */
  readonly spareFull: UsableFull | undefined;
  /** The files to read. Each starts at or before the entry that follows the files before it. */
  readonly files: readonly PlannedLog[];
  /** The first log file after the gap, if `files` stop at a gap in the log. */
  readonly afterGap: LogRef | undefined;
  /** The error to throw if `files` end at a fork whose side the operator has not chosen. */
  readonly fork: ArchiveError | undefined;
  readonly proofs: readonly Proof[];
  /** Reasons why the restored data may be wrong. */
  readonly caveats: readonly string[];
  readonly warnings: readonly string[];
}

export function isAfter(moment: Pick<Moment, 'timeMs' | 'revision'>, target: Target): boolean {
  if (target.kind === 'latest') return false;
  return target.kind === 'time' ? moment.timeMs > target.timeMs : moment.revision > target.revision;
}

function newestAt(fulls: readonly Full[], target: Target): UsableFull | undefined {
  return fulls.filter(isUsable).findLast(({ record }) => !isAfter(record, target));
}

function describeTarget(target: Target): string {
  if (target.kind === 'latest') return 'the latest moment';
  return target.kind === 'time' ? describeTime(target.timeMs) : `revision ${target.revision}`;
}

/** Finds the target's timeline. A target before a timeline began is in the parent, even past the branch point: the parent was live then. */
function timelineFor(catalog: Catalog, target: Target, options: ArchiveReadOptions): Timeline {
  const id = options.timeline;
  const named = id === undefined ? chooseTimeline(catalog) : catalog.timelines.find((timeline) => timeline.id === id);
  if (named === undefined) {
    const ids = catalog.timelines.map((timeline) => timeline.id).join(', ');
    throw new ArchiveError('out-of-range', `${catalog.url} has no timeline ${id}; its timelines are: ${ids || 'none'}`);
  }
  const line = [named, ...ancestorsOf(catalog, named)];
  const hasBegun = ({ record, earliest }: Timeline): boolean =>
    record === undefined || !isAfter(record, target) || (earliest !== undefined && !isAfter(earliest, target));
  const found = line.find(hasBegun) ?? line.findLast(({ earliest }) => earliest !== undefined) ?? named;
  for (const [at, parent] of line.slice(1, line.indexOf(found) + 1).entries())
    requireSuccession(parent, line[at] as Timeline, [found]);
  if (id === undefined && target.kind === 'time') requireSoleClaim(catalog, found, target.timeMs);
  // Naming a full backup must not switch to its timeline, or the restore would silently lack the writes of later timelines.
  const owner = catalog.timelines.find(({ fulls }) => fulls.some(({ name }) => name === options.full)) ?? found;
  if (owner !== found) {
    const problem = `${describeTarget(target)} lies in timeline ${found.id}, and ${options.full} does not`;
    const advice = `choose a full backup of that timeline, or choose timeline ${owner.id} and do without the other's writes`;
    throw new ArchiveError('out-of-range', `${problem}: ${advice}`);
  }
  return found;
}

/** Extends the error of an unusable full backup with advice to start from `spare`. */
export function withoutFull(problem: ArchiveError, spare: UsableFull | undefined): ArchiveError {
  if (spare === undefined) return problem.after(undefined);
  const advice = `${problem.message}; a restore that starts from the ${isSuspect(spare) ? 'doubted' : 'older'} full ${spare.name} does not need this file`;
  return new ArchiveError(problem.kind, advice, { file: problem.file, lastGood: momentOf(spare.record) });
}

function fullFor(
  timeline: Timeline,
  fulls: readonly Full[],
  target: Target,
  { full: name, writers = [] }: ArchiveReadOptions,
): UsableFull {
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
  if (oldest === undefined) throw noFullError({ ...timeline, fulls: candidates });
  const full = newestAt(usable, target);
  if (full === undefined) {
    const problem = candidates.findLast((one) => one.index < oldest.index && one.problem)?.problem;
    const earliest = `the earliest moment is ${describeMoment(oldest.record)}`;
    if (problem !== undefined)
      throw new ArchiveError(problem.kind, `${problem.message}; without it, ${earliest}`, { file: problem.file });
    throw new ArchiveError('out-of-range', `the backup does not reach back to ${describeTarget(target)}: ${earliest}`);
  }
  const problem = candidates.findLast((one) => one.index > full.index && one.problem)?.problem;
  if (problem !== undefined && target.kind === 'latest') throw withoutFull(problem, full);
  // With two clusters on one timeline, the operator may choose this backup's writer. The other cluster's earlier log must then not be
  // replayed.
  const isChosen = writers.includes(leaderOf(full)) && !isContradicted(full);
  if (!isSuspect(full) || isChosen) return full;
  // A corrupt leader still uploads a correct log, so a replay from an older full backup avoids the suspect one.
  const older = usable.findLast((one) => one.index < full.index && !isSuspect(one));
  const isJoined =
    older !== undefined && !gapsIn(timeline.runs, older.index, full.index).some(({ first }) => first <= full.index);
  return isJoined ? older : full;
}

async function filesFor(
  archive: Archive,
  full: Full,
  side: Side,
  signal: AbortSignal | undefined,
): Promise<Pick<Plan, 'files' | 'afterGap'>> {
  const { timeline } = full;
  const end = (side.fork?.index ?? Infinity) - 1;
  const listed: PlannedLog[] = [];
  // Interns the writer ids. Each is a substring of a file name, and would keep that whole name in memory.
  const writers = new Map<string, string>();
  for await (const { writer: id, first, last, bytes } of archive.listLogs(timeline, full.index, signal)) {
    const writer = writers.get(id) ?? id;
    writers.set(id, writer);
    const through = Math.min(last, end, side.limitOf(writer));
    if (through >= first && through > full.index) listed.push({ timeline, writer, first, last, bytes, through });
  }
  // Files that end first come first, so that overlapping entries get the old leader's timestamps, and not its successor's later ones.
  listed.sort((one, other) => one.through - other.through);
  const files: PlannedLog[] = [];
  const waiting: PlannedLog[] = [];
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

function proofsOf(catalog: Catalog, timeline: Timeline, fulls: readonly Full[], side: Side): Proof[] {
  const proofs = fulls.filter(isFinished).map(({ index, name }) => ({ index, source: `the full ${name}` }));
  // Listings may be eventually consistent, so the plan's listing may lack files that the catalog's had.
  const listed = timeline.runs.reduce(
    (most, { writer, last }) => Math.max(most, Math.min(last, side.limitOf(writer))),
    0,
  );
  const listing = { index: listed, source: 'an earlier listing' };
  const isForked = timeline.forks.length > 0 || timeline.runs.some(({ last }) => last > listed);
  const ends = timeline.notes.ends.filter(({ writer }) => !isForked || side.limitOf(writer) === Infinity);
  const end = ends.at(-1);
  const noted = end === undefined ? [] : [{ index: end.index, source: `the note of writer ${end.writer}` }];
  // After a fork, the index recorded by `backup verify` or by a child timeline may belong to the other side, so neither is used.
  if (isForked) return [...proofs, ...noted, listing];
  if (timeline.rehearsal !== undefined) proofs.push({ index: timeline.rehearsal.index, source: 'the last rehearsal' });
  proofs.push(...noted);
  for (const child of catalog.timelines) {
    const index = reachedByRecord(timeline, child);
    // A timeline's record is not authenticated, so it counts only if a usable full backup holds a copy of it.
    if (child.earliest !== undefined && index > 0) proofs.push({ index, source: `the record of timeline ${child.id}` });
  }
  return [...proofs, listing];
}

function* warningsOf(catalog: Catalog, timeline: Timeline, side: Side, target: Target): Generator<string> {
  for (const { message } of timeline.problems) yield message;
  for (const { writer, first, last } of timeline.runs) {
    const from = Math.max(first, side.limitOf(writer) + 1);
    if (from <= last)
      yield `entries ${from} to ${last} of writer ${writer} are left out: they do not follow the chosen writers`;
  }
  for (const { parent, problem } of leftEntries(catalog, timeline)) {
    const { highestRevision = 0 } = catalog.timelines.find(({ id }) => id === parent) ?? {};
    if (target.kind === 'latest') yield problem;
    else if (target.kind === 'revision' && target.revision <= highestRevision)
      yield `${problem}; timeline ${parent} may have another state at revision ${target.revision}`;
  }
  // A writer whose log files are missing cannot be assigned to either side of a fork.
  for (const { writer, index } of [...timeline.notes.ends, ...timeline.fulls.filter(isFinished)]) {
    if (index > side.limitOf(writer) && !timeline.runs.some((run) => run.writer === writer))
      yield `writer ${writer} had reached entry ${index}, and is left out: no log file shows which side it has followed`;
  }
  if (target.kind !== 'latest') return;
  for (const full of timeline.fulls) {
    if (full.index > timeline.lastIndex)
      yield `${doneName(full)} is missing: the cluster had reached entry ${full.index}, but the backup ends at ${timeline.lastIndex}`;
  }
  for (const child of catalog.timelines) {
    if (timeline.children.includes(child.id) && !hasData(child))
      yield `timeline ${child.id} continued this one but has no full backup, so any writes that it accepted are not in the backup`;
  }
}

export async function planRead(
  archive: Archive,
  catalog: Catalog,
  target: Target,
  options: ArchiveReadOptions,
): Promise<Plan> {
  const { writers = [], signal } = options;
  const known = new Set(
    catalog.timelines.flatMap(({ runs, fulls }) => [...runs, ...fulls].map(({ writer }) => writer)),
  );
  const unknown = writers.find((writer) => !known.has(writer));
  if (unknown !== undefined) throw new ArchiveError('out-of-range', `${catalog.url} has no file of writer ${unknown}`);
  const timeline = timelineFor(catalog, target, options);
  const side = await chooseSide(archive, timeline, writers, signal);
  const fork = side.fork && forkError(side.fork);
  const forkIndex = side.fork?.index ?? Infinity;
  const fulls = timeline.fulls.filter(({ index, writer }) => index <= side.limitOf(writer));
  const full = fullFor(timeline, fulls, target, options);
  const usable = fulls.filter(isUsable);
  if (fork !== undefined && (target.kind === 'latest' || full.index >= forkIndex)) {
    const common = usable.findLast(({ index }) => index < forkIndex);
    throw fork.after(common && momentOf(common.record));
  }
  const newest = options.full === undefined ? newestAt(usable, target) : full;
  const isAtFull = target.kind === 'revision' && full.record.revision === target.revision;
  return {
    timeline,
    full,
    spareFull: newest === full ? usable[usable.indexOf(full) - 1] : newest,
    ...(isAtFull ? { files: [], afterGap: undefined } : await filesFor(archive, full, side, signal)),
    fork,
    proofs: proofsOf(catalog, timeline, fulls, side),
    caveats: [...caveatsOf(catalog, timeline, full, newestAt(timeline.fulls, target))],
    warnings: [...warningsOf(catalog, timeline, side, target)],
  };
}
