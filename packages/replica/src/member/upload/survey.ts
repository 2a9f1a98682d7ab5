/**
 * Finds out what the bucket holds. A week of log is 600,000 files, so no function here lists all of it: a listing starts near the end of the
 * log, or at the newest full that an earlier survey has seen.
 */
import {
  type Archive,
  ArchiveError,
  type ClockNote,
  type Full,
  inheritedDisputes,
  isFinished,
  kinOf,
  type ListedLog,
  listFulls,
  missedWrites,
  notedDamage,
  planRetention,
  type Reading,
  type Recent,
  type RetentionPlan,
  type Run,
  readCatalog,
  readTimelines,
  restorable,
  type Timeline,
  type TimelineRecord,
} from '@quorate/archive';
import { AHEAD_MS_MAX } from '../../core/maintenance/date-entries.js';
import type { Branch } from '../../core/members/timeline.js';
import type { MemberContext } from './context.js';

/** Number of entries before the applied index at which the search for the newest log file starts, and the factor of each further try. */
const FIRST_DISTANCE = 256;
const DISTANCE_GROWTH = 16;

/** Returns the log file with the highest last index. That index is expected a little below `near`. */
export async function newestLog(
  archive: Archive,
  timeline: string,
  near: number,
  signal: AbortSignal,
): Promise<ListedLog | undefined> {
  for (let distance = FIRST_DISTANCE; ; distance *= DISTANCE_GROWTH) {
    let newest: ListedLog | undefined;
    for await (const file of archive.listLogs(timeline, Math.max(0, near - distance), signal)) newest = file;
    if (newest !== undefined || distance >= near) return newest;
  }
}

/** Returns the last index that the bucket has of the timeline which `branch` leaves, and at least the index of the branch. */
export async function lastIndexOf(archive: Archive, { id, index }: Branch, signal: AbortSignal): Promise<number> {
  let last = index;
  for await (const file of archive.listLogs(id, index, signal)) ({ last } = file);
  return Math.max(last, (await listFulls(archive, id, signal)).findLast(isFinished)?.index ?? 0);
}

/** Returns the newest full that is complete and readable. */
export function newestFull(fulls: readonly Full[]): Full | undefined {
  return fulls.findLast(({ record }) => record !== undefined);
}

export interface OwnSurvey {
  readonly timeline: Timeline;
  /** The full from which a restore of the latest moment starts. Undefined if that restore cannot begin. */
  readonly full: Reading['full'] | undefined;
  /** The last index that such a restore reaches. */
  readonly reach: number;
  readonly damage: string | undefined;
}

/** Asks how far a restore of the cluster's own timeline would come. */
export async function surveyOwn(archive: Archive, recent: Required<Recent>, signal: AbortSignal): Promise<OwnSurvey> {
  const catalog = await readCatalog(archive, signal, recent);
  const { reading, reach, problem } = await restorable(archive, catalog, {
    evidence: 'listed',
    timeline: recent.timeline,
    signal,
  });
  const timeline = catalog.timelines[0] as Timeline;
  return { timeline, full: reading?.full, reach, damage: problem?.kind === 'damaged' ? problem.message : undefined };
}

/** Returns what retention would delete now. `writer` is the leader's own. */
export function retentionOf(
  { calendar, keeps, limits }: MemberContext,
  { fulls, notes }: Timeline,
  writer: string,
): RetentionPlan {
  const [keepMs, stepMsMax] = [keeps.longestMs(notes.ends), limits.fullMs + limits.surveyMs];
  return planRetention(fulls, { nowMs: calendar.dateMs(), keepMs, stepMsMax, writer });
}

/** Estimates the stored bytes of the entries after `index`. */
export function bytesAfter(runs: readonly Run[], index: number): number {
  const share = ({ first, last }: Run): number => Math.max(0, last - Math.max(first - 1, index)) / (last - first + 1);
  return runs.reduce((sum, run) => sum + run.bytes * share(run), 0);
}

/** The findings of a child timeline. */
export interface Family {
  /** The reason why a restore that names no timeline would stop to ask. */
  readonly choice: string | undefined;
  /** Set if the cluster was restored with one key, and has been started with another. */
  readonly key: string | undefined;
  /** Set if the timeline began before its parent's last write, and no note says so yet. The cluster's clock was behind then. */
  readonly clock: ClockNote | undefined;
  readonly missed: string | undefined;
  readonly disputed: readonly Full[];
  /** Damage that a rehearsal has noted in an earlier timeline. */
  readonly damage: string | undefined;
}

export async function surveyFamily(archive: Archive, own: TimelineRecord, signal: AbortSignal): Promise<Family> {
  const catalog = await readCatalog(archive, signal, {});
  const { problem } = await restorable(archive, catalog, { evidence: 'listed', signal });
  const advice =
    'an empty start cannot restore until `quorate backup prune --timeline` has deleted the unwanted timeline';
  const parent = catalog.timelines.find(({ id }) => id === own.parent?.timeline);
  const [fromMs, untilMs] = [own.timeMs, parent?.latest?.timeMs ?? 0];
  const hasParentEnded = (parent?.lastIndex ?? 0) <= (own.parent?.lastIndex ?? 0);
  const isNoted = catalog.timelines.some(({ notes }) =>
    notes.clocks.some((note) => note.fromMs === fromMs && note.untilMs >= untilMs),
  );
  return {
    clock: hasParentEnded && !isNoted && isInFuture(untilMs, fromMs) ? { fromMs, untilMs } : undefined,
    damage: catalog.timelines.flatMap((one) => (one.id === own.id ? [] : notedDamage(one))).at(-1)?.message,
    missed: missedWrites(catalog, own),
    disputed: inheritedDisputes(catalog, own),
    choice: problem?.kind === 'ambiguous' ? `${advice}: ${problem.message}` : undefined,
    key: otherKey(parent?.fulls.filter(isFinished).slice(-1) ?? []),
  };
}

/** Returns a warning if the member's keys cannot read one of the fulls. */
export function otherKey(fulls: readonly Full[]): string | undefined {
  const problem = fulls.findLast((full) => full.problem?.kind === 'wrong-key')?.problem;
  return (
    problem &&
    `${problem.message}: newer files need this member's key, so keep both keys safe, and list both in the key file`
  );
}

/** Returns a warning if the member has found an older backup, or while the prefix has nothing from before it missed its timeline there. */
export function otherPlace({ start, replica, ids }: MemberContext, earliestMs: number | undefined): string | undefined {
  const { missedMs, wasShort } = start;
  const name = replica.state.directory.get(ids.memberId)?.name ?? 'this member';
  if (missedMs !== undefined && (earliestMs ?? Infinity) >= missedMs)
    return `the prefix lacked this cluster's backup, so the leader began it anew: mount the backup's disk, or restart ${name} if the URL is new`;
  if (wasShort !== true) return undefined;
  return `the backup lacked files that were uploaded before, so ${name} or an earlier leader may write to an older copy: compare all members' mounts or S3 endpoints, and then restart ${name}`;
}

/** Sentences about the other timelines of the prefix. */
export interface Neighbours {
  readonly unrelated?: string | undefined;
  readonly child?: string | undefined;
}

export async function neighboursOf(archive: Archive, own: TimelineRecord, signal: AbortSignal): Promise<Neighbours> {
  const { unrelated, children } = kinOf(await readTimelines(archive, signal), own);
  return {
    unrelated:
      unrelated[0] &&
      `the prefix holds timeline ${unrelated[0]} of another cluster: give each cluster its own prefix, or restore that backup`,
    child:
      children[0] &&
      `timeline ${children[0]} continues this cluster's backup: a restored or copied cluster uses the same prefix`,
  };
}

export function isInFuture(lastMs: number, nowMs: number): boolean {
  return lastMs - nowMs > AHEAD_MS_MAX;
}

/** Returns a warning if the backup's last date lies in the future. Marks never go back, so all later writes get that date too. */
export function futureDates(lastMs: number, nowMs: number): string | undefined {
  if (!isInFuture(lastMs, nowMs)) return undefined;
  const date = new Date(lastMs).toISOString();
  return `a clock was ahead, or the leader's is behind: until ${date}, writes get that date and are not pruned, so restore by revision and not by time`;
}

/** Returns the error of a file that cannot be used. Another attempt would not help, unlike after an error of the bucket. */
export async function orFault<Result>(reading: Promise<Result>): Promise<Result | ArchiveError> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof ArchiveError) return error;
    throw error;
  }
}
