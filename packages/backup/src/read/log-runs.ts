/**
 * Summarises log files as runs: gapless sequences by one writer. A week has 600,000 files but few runs, so only the
 * runs stay in memory.
 */
import { mapInParallel } from '../common/prefetch.js';
import type { Archive, ListedLogFile } from '../format/archive.js';
import type { LogFileRef } from '../format/names.js';

const PARALLEL_LISTINGS_MAX = 4;

/** Entries from `first` to `last`, both included. */
export interface IndexRange {
  readonly first: number;
  readonly last: number;
}

/** Log files of one writer that follow each other without a gap. */
export interface LogFileRun extends IndexRange {
  readonly writer: string;
  readonly files: number;
  readonly bytes: number;
  readonly firstFile: LogFileRef;
  readonly lastFile: LogFileRef;
}

/**
 * Appends a run of log files to its writer's list, and merges it with the runs that it touches. No listed run may end
 * later.
 */
function appendRun(byWriter: Map<string, LogFileRun[]>, added: LogFileRun): void {
  const runs = byWriter.get(added.writer) ?? [];
  byWriter.set(added.writer, runs);
  let run = added;
  for (let before = runs.at(-1); before !== undefined && run.first <= before.last + 1; before = runs.at(-1)) {
    const { first, firstFile } = before.first <= run.first ? before : run;
    run = { ...run, first, firstFile, files: before.files + run.files, bytes: before.bytes + run.bytes };
    runs.pop();
  }
  runs.push(run);
}

async function listRunsInRange(
  archive: Archive,
  timeline: string,
  range: IndexRange,
  signal: AbortSignal,
): Promise<LogFileRun[]> {
  const byWriter = new Map<string, LogFileRun[]>();
  for await (const file of archive.listLogs(timeline, range.first - 1, signal)) {
    const { writer, first, last, bytes } = file;
    if (last > range.last) break;
    appendRun(byWriter, { writer, first, last, bytes, files: 1, firstFile: file, lastFile: file });
  }
  return [...byWriter.values()].flat();
}

/**
 * Returns the gapless runs of log files after the index `after`, in the order of their first entries. The listing is
 * split at some of the rising `indexes`, to run in parallel.
 */
export async function listRuns(
  archive: Archive,
  timeline: string,
  indexes: readonly number[],
  signal: AbortSignal | undefined,
  after = 0,
): Promise<LogFileRun[]> {
  const step = Math.ceil(indexes.length / PARALLEL_LISTINGS_MAX);
  const ends = [...indexes.filter((_index, at) => at > 0 && at % step === 0), Infinity];
  const ranges = ends.map((last, at) => ({ first: (ends[at - 1] ?? after) + 1, last }));
  const pieces = await mapInParallel(
    ranges,
    (range, requestSignal) => listRunsInRange(archive, timeline, range, requestSignal),
    signal,
  );

  const byWriter = new Map<string, LogFileRun[]>();
  for (const run of pieces.flat()) appendRun(byWriter, run);
  return [...byWriter.values()].flat().toSorted((one, other) => one.first - other.first);
}

/** Returns the index ranges after `start` and up to `end` that no log file covers. */
export function gapsIn(runs: readonly LogFileRun[], start: number, end: number): IndexRange[] {
  const gaps: IndexRange[] = [];
  let covered = start;
  for (const { first, last } of [...runs, { first: end + 1, last: end }]) {
    if (first > covered + 1) gaps.push({ first: covered + 1, last: first - 1 });
    covered = Math.max(covered, last);
  }
  return gaps;
}

export interface LogEnd {
  /** The last index up to which the log has no gap. */
  readonly index: number;
  /** A file that ends at `index`, if there is one. */
  readonly file: ListedLogFile | undefined;
}

/** Finds how far the log continues from `index` without a gap. */
export async function findLogEnd(
  archive: Archive,
  timeline: string,
  index: number,
  signal?: AbortSignal,
): Promise<LogEnd> {
  let end: LogEnd = { index, file: undefined };
  for await (const file of archive.listLogs(timeline, index - 1, signal)) {
    if (file.first <= end.index + 1) end = { index: file.last, file };
  }
  return end;
}
