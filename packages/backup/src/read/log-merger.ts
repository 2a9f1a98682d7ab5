/** Joins log files into one sequence of entries, and checks that they belong to one history. */
import { ArchiveError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { LogFile } from '../format/archive.js';
import type { LogEntry } from '../format/log-file.js';
import { isSameEntry } from './forks.js';
import type { PlannedLogFile } from './plan.js';

/**
 * Number of recent files whose hashes are kept to check links. A log file links to one of the last files that its
 * writer had seen.
 */
const HASHES_MAX = 1024;

/** Consecutive log entries, up to the next one whose time and revision the backup records. */
export interface EntryBatch {
  readonly entries: readonly LogEntry[];
  /** The state after the last entry. Its time is never before that of the batch before. */
  readonly moment: Moment;
  readonly clusterVersion: number;
}

interface MergedFile {
  readonly file: LogFile;
  readonly through: number;
  /** The last moment before the file's new entries. */
  readonly before: Moment;
}

export class LogMerger {
  readonly #plannedFiles: readonly PlannedLogFile[];
  /** For each planned file, the lowest index in it or in any later file. */
  readonly #lowestIndexFrom: Float64Array;
  readonly #hashes = new Map<string, { readonly sha256: string; readonly writer: string; readonly before: Moment }>();
  /** The files that a later file overlaps. */
  #overlappedFiles: MergedFile[] = [];
  /** Entries that wait for the next file's first time mark, because a fork cut their own file short. */
  #pendingEntries: LogEntry[] = [];
  #addedFileCount = 0;
  #lastMergedIndex: number;
  #term: number;
  #moment: Moment;

  /** `start` and `term` describe the full backup that the files continue. */
  constructor(planned: readonly PlannedLogFile[], start: Moment, term: number) {
    this.#plannedFiles = planned;
    this.#lowestIndexFrom = new Float64Array(planned.length);
    let lowest = Infinity;
    for (let at = planned.length - 1; at >= 0; at--) {
      lowest = Math.min(lowest, (planned[at] as PlannedLogFile).first);
      this.#lowestIndexFrom[at] = lowest;
    }
    this.#lastMergedIndex = start.index;
    this.#term = term;
    this.#moment = start;
  }

  /**
   * Takes the next planned file, and returns its new entries. Throws a `fork` error with its last good moment if the
   * file does not fit.
   */
  add(file: LogFile): EntryBatch[] {
    const { through } = this.#plannedFiles[this.#addedFileCount++] as PlannedLogFile;
    this.#checkLink(file);
    for (const used of this.#overlappedFiles) checkOverlap(used, file, through);
    const before = this.#moment;
    const batches = through > this.#lastMergedIndex ? this.#batchesOf(file, through) : [];
    const needed = this.#lowestIndexFrom[this.#addedFileCount] ?? Infinity;
    this.#overlappedFiles = [...this.#overlappedFiles, { file, through, before }].filter(
      (used) => used.through >= needed,
    );
    this.#hashes.set(file.name, { sha256: file.sha256, writer: file.writer, before });
    if (this.#hashes.size > HASHES_MAX) this.#hashes.delete(this.#hashes.keys().next().value as string);
    return batches;
  }

  #checkLink(file: LogFile): void {
    const { previous } = file;
    const read = previous && this.#hashes.get(previous.name);
    if (previous === undefined || read === undefined || read.sha256 === previous.sha256) return;
    throw forkError(
      file,
      read.writer,
      `the hash of ${previous.name} does not match the hash recorded in the next log file, ${file.name}`,
      read.before,
    );
  }

  #batchesOf(file: LogFile, through: number): EntryBatch[] {
    const { entries, first, clusterVersion } = file;
    const upTo = (index: number): LogEntry[] => entries.slice(this.#lastMergedIndex + 1 - first, index + 1 - first);

    // Terms never fall in one history, and equal indexes have equal terms.
    const next = entries[this.#lastMergedIndex + 1 - first] as LogEntry;
    if (next.term < this.#term || (entries[this.#lastMergedIndex - first]?.term ?? this.#term) !== this.#term) {
      throw forkError(
        file,
        file.writer,
        `${file.name} does not continue from log entry ${this.#lastMergedIndex}, which has term ${this.#term}`,
        this.#moment,
      );
    }

    const batches: EntryBatch[] = [];
    for (const mark of file.marks) {
      if (mark.index <= this.#lastMergedIndex || mark.index > through) continue;
      // A new leader's clock may be behind.
      this.#moment = { ...mark, timeMs: Math.max(mark.timeMs, this.#moment.timeMs) };
      batches.push({ entries: this.#pendingEntries.concat(upTo(mark.index)), moment: this.#moment, clusterVersion });
      this.#pendingEntries = [];
      this.#lastMergedIndex = mark.index;
    }

    this.#pendingEntries = this.#pendingEntries.concat(upTo(through));
    this.#lastMergedIndex = through;
    this.#term = (entries[through - first] as LogEntry).term;
    return batches;
  }
}

function forkError(file: LogFile, otherWriter: string, problem: string, lastGood: Moment): ArchiveError {
  const choices = [...new Set([otherWriter, file.writer])];
  const message = `the timeline has a fork, written by ${choices.join(' and ')}: ${problem}`;
  return new ArchiveError('fork', message, { file: file.name, choices, lastGood });
}

function checkOverlap(
  { file: earlier, through: earlierThrough, before }: MergedFile,
  file: LogFile,
  through: number,
): void {
  for (let index = Math.max(earlier.first, file.first); index <= Math.min(earlierThrough, through); index++) {
    if (
      !isSameEntry(earlier.entries[index - earlier.first] as LogEntry, file.entries[index - file.first] as LogEntry)
    ) {
      throw forkError(
        file,
        earlier.writer,
        `log entry ${index} differs between ${file.name} and ${earlier.name}`,
        before,
      );
    }
  }
}
