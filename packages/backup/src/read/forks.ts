/**
 * Finds and resolves forks. The log files of two writers (leaders) may overlap after a change of leader, and then have
 * equal entries. If the entries differ, two clusters have written to one timeline, for example from cloned volumes.
 */
import { ArchiveError, toFileError } from '../common/errors.js';
import type { Archive, LogFile } from '../format/archive.js';
import type { LogEntry } from '../format/log-file.js';
import { type LogFileRef, parseLogName } from '../format/names.js';
import type { IndexRange, LogFileRun } from './log-runs.js';

export interface Fork {
  /** The first entry that differs. */
  readonly index: number;
  readonly writers: readonly [string, string];
  /** The names of the two log files that disagree about that entry. */
  readonly files: readonly [string, string];
}

export function isSameEntry(one: LogEntry, other: LogEntry): boolean {
  return one.term === other.term && one.type === other.type && Buffer.compare(one.data, other.data) === 0;
}

export function forkError({ index, writers, files }: Fork): ArchiveError {
  const sides = `the writers ${writers[0]} (${files[0]}) and ${writers[1]} (${files[1]})`;
  const problem = `the timeline has a fork: ${sides} differ from entry ${index} on; choose the writer to follow`;
  return new ArchiveError('fork', problem, { file: files[1], choices: writers });
}

/**
 * Reads a log file to compare it with another. Unlike a restore, this also accepts a file from before encryption was
 * turned on.
 */
export async function readToCompare(
  archive: Archive,
  log: LogFileRef,
  signal?: AbortSignal,
): Promise<LogFile | ArchiveError> {
  const file = await archive.readLog(log, signal).catch(toFileError);
  const isPlain = file instanceof ArchiveError && file.kind === 'plain';
  return isPlain ? await archive.withoutKeys().readLog(log, signal).catch(toFileError) : file;
}

/** Yields the log files of the run's writer that have entries in `range`. */
async function* readRunFiles(
  archive: Archive,
  run: LogFileRun,
  range: IndexRange,
  signal?: AbortSignal,
): AsyncGenerator<LogFile> {
  for await (const file of archive.listLogs(run.lastFile.timeline, range.first - 1, signal)) {
    if (file.writer !== run.writer) continue;
    const read = await readToCompare(archive, file, signal);
    // A restore reports an unreadable file if it needs that file.
    if (!(read instanceof ArchiveError)) yield read;
    if (file.last >= range.last) return;
  }
}

function firstDifference(one: LogFile, other: LogFile): Fork | undefined {
  for (let index = Math.max(one.first, other.first); index <= Math.min(one.last, other.last); index++) {
    if (!isSameEntry(one.entries[index - one.first] as LogEntry, other.entries[index - other.first] as LogEntry)) {
      return { index, writers: [one.writer, other.writer], files: [one.name, other.name] };
    }
  }
  return undefined;
}

/**
 * Returns the first difference between two writers' overlapping logs. That is cheap: a harmless overlap is short, and a
 * fork differs early.
 */
async function compareOverlap(
  archive: Archive,
  earlier: LogFileRun,
  later: LogFileRun,
  signal?: AbortSignal,
): Promise<Fork | undefined> {
  const range = { first: later.first, last: Math.min(earlier.last, later.last) };
  const ones = readRunFiles(archive, earlier, range, signal);
  const others = readRunFiles(archive, later, range, signal);

  try {
    let one = await ones.next();
    let other = await others.next();
    while (!one.done && !other.done) {
      const fork = firstDifference(one.value, other.value);
      if (fork !== undefined) return fork;
      if (one.value.last <= other.value.last) one = await ones.next();
      else other = await others.next();
    }
    return undefined;
  } finally {
    await ones.return(undefined);
    await others.return(undefined);
  }
}

/** Returns the forks in the order of their indexes. `runs` are in the order of their first entries. */
export async function findForks(archive: Archive, runs: readonly LogFileRun[], signal?: AbortSignal): Promise<Fork[]> {
  const forks: Fork[] = [];
  let open: LogFileRun[] = [];
  for (const run of runs) {
    open = open.filter(({ last }) => last >= run.first);
    for (const earlier of open) {
      const fork = await compareOverlap(archive, earlier, run, signal);
      if (fork !== undefined) forks.push(fork);
    }
    open.push(run);
  }
  return forks.toSorted((one, other) => one.index - other.index);
}

async function readIfDecryptable(
  archive: Archive,
  log: LogFileRef,
  signal: AbortSignal | undefined,
): Promise<LogFile | undefined> {
  try {
    return await archive.readLog(log, signal);
  } catch (error) {
    if (['plain', 'wrong-key'].includes(toFileError(error).kind)) return undefined;
    throw error;
  }
}

/** The history that a restore follows when two clusters have written different entries to one timeline. */
export interface ForkResolution {
  /** Returns the last index at which the writer's files belong to this history. */
  readonly lastUsableIndex: (writer: string) => number;
  /** The first fork at which the operator has not chosen a side. */
  readonly fork: Fork | undefined;
}

/**
 * Resolves forks in favour of the `chosen` writer ids. The other side's files are used only up to the fork. A writer
 * that began after the fork is used only if its first file links to a file that is used.
 */
export async function resolveForks(
  archive: Archive,
  { runs, forks }: { readonly runs: readonly LogFileRun[]; readonly forks: readonly Fork[] },
  chosen: readonly string[],
  signal?: AbortSignal,
): Promise<ForkResolution> {
  const limits = new Map<string, number>();
  const limit = (writer: string, index: number): unknown =>
    limits.set(writer, Math.min(index, limits.get(writer) ?? index));
  for (const { index, writers } of forks) {
    const [loser, otherLoser] = writers.filter((writer) => !chosen.includes(writer));
    if (loser !== undefined && otherLoser === undefined) limit(loser, index - 1);
  }

  // Files encrypted with an unknown key cannot be compared, so their overlap with a chosen writer is treated as a fork.
  const chosenRuns = runs.filter(({ writer }) => chosen.includes(writer));
  for (const run of runs) {
    const chosenOverlap = chosenRuns.find(({ first, last }) => first <= run.last && last >= run.first);
    if (chosenOverlap === undefined || chosen.includes(run.writer)) continue;
    if ((await readIfDecryptable(archive, run.lastFile, signal).catch(toFileError)) === undefined) {
      limit(run.writer, Math.max(run.first, chosenOverlap.first) - 1);
    }
  }

  const common = Math.min(...limits.values());
  // A writer with a full backup but no log files could be on either side, so it is trusted only up to the first fork.
  const lastUsableIndex = (writer: string): number => limits.get(writer) ?? common;

  for (const { writer, first, firstFile } of runs) {
    if (limits.has(writer)) continue;
    let isUsed = first <= common || chosen.includes(writer);
    if (!isUsed) {
      const file = await readIfDecryptable(archive, firstFile, signal);
      const previous = parseLogName(file?.previous?.name ?? '');
      // A writer whose files cannot be decrypted is kept, so that a restore fails only if it gets as far as those
      // files.
      isUsed = file === undefined || (previous !== undefined && previous.last <= lastUsableIndex(previous.writer));
    }
    limit(writer, isUsed ? Infinity : common);
  }

  for (const writer of chosen) limit(writer, Infinity);
  return {
    lastUsableIndex,
    fork: forks.find(({ index, writers }) => writers.every((writer) => lastUsableIndex(writer) >= index)),
  };
}
