/**
 * Finds out what the bucket holds. A week of log is 600,000 files, so no function here lists all of it: a listing starts near the end of the
 * log, or at the newest full.
 */
import {
  type Archive,
  ArchiveError,
  type Full,
  kinOf,
  type ListedLog,
  listFulls,
  readTimelines,
  type TimelineRecord,
} from '@quorate/archive';
import type { Branch } from '../../core/members/timeline.js';

/** Number of entries before the applied index at which the search for the newest log file starts, and the factor of each further try. */
const FIRST_DISTANCE = 256;
const DISTANCE_GROWTH = 16;
/** Milliseconds by which the clocks of two leaders may differ without a warning. */
const SKEW_MS_MAX = 60_000;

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
  return Math.max(last, newestFull(await listFulls(archive, id, signal))?.index ?? 0);
}

/** Returns the newest full that is complete and readable. */
export function newestFull(fulls: readonly Full[]): Full | undefined {
  return fulls.findLast(({ record }) => record !== undefined);
}

export interface LogSurvey {
  /** Last index that the log reaches without a hole. */
  readonly reach: number;
  /** Bytes that the files take in the bucket. */
  readonly bytes: number;
  /** The highest last index of each writer. */
  readonly writers: ReadonlyMap<string, number>;
}

/** Lists the log after the index `from`. */
export async function surveyLog(
  archive: Archive,
  timeline: string,
  from: number,
  signal: AbortSignal,
): Promise<LogSurvey> {
  const writers = new Map<string, number>();
  let reach = from;
  let bytes = 0;
  for await (const file of archive.listLogs(timeline, from, signal)) {
    if (file.first <= reach + 1) reach = file.last;
    bytes += file.bytes;
    writers.set(file.writer, file.last);
  }
  return { reach, bytes, writers };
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

/** Returns a warning if the backup's last date lies in the future. Marks never go back, so all later writes get that date too. */
export function futureDates(lastMs: number, nowMs: number): string | undefined {
  if (lastMs - nowMs <= SKEW_MS_MAX) return undefined;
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
