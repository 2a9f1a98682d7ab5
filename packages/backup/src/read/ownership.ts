/**
 * Decides whether a file belongs to this cluster's history. Uploads, restores and undo all use this module.
 *
 * The question arises because a cluster on cloned or rolled-back disks, a *clone*, has the original's cluster id and
 * timeline. It also holds the same elections, so equal indexes and terms prove nothing. Two things do differ between
 * clones: the random writer id of each leadership, and the timestamps of writes.
 */
import { ArchiveError, toFileError } from '../common/errors.js';
import type { Archive, LogFile } from '../format/archive.js';
import { type LogFileRef, parseLogName } from '../format/names.js';
import type { TimelineNotes } from '../format/notes.js';
import type { Manifest } from '../format/records.js';
import { type Fork, readToCompare } from './forks.js';
import { type FullBackup, isFinished, isUsable, listFullBackups } from './full-backups.js';
import type { LogFileRun } from './log-runs.js';

const FILES_COMPARED_MAX = 100;
/** Number of entries at the end of each file that are compared. */
const ENTRIES_COMPARED_MAX = 1_000;

/**
 * The author of a timeline's files: this cluster, or a cluster on a `copy` of its disks. `unproven` means that either
 * is possible.
 */
export type TimelineOwner = 'own' | 'copy' | 'unproven';

/** An index that a leader has reported as uploaded. */
export interface UploadPosition {
  readonly timeline: string;
  readonly index: number;
  /** The writer id in the uploaded file's name. If undefined, any writer's file matches. */
  readonly writer?: string | undefined;
}

/**
 * A member's knowledge of its cluster's history. The methods return undefined for an entry that has left the member's
 * memory.
 */
export interface LocalHistory {
  appliedIndex(): number;
  termAt(index: number): number | undefined;
  dataAt(index: number): Uint8Array | undefined;
  /** The entry's wall-clock time in milliseconds, if it is a timestamp entry. */
  dateAt(index: number): number | undefined;
  nowMs(): number;
  /** The previous leader's writer id, if this process has received it in a progress message. */
  readonly heardWriter?: string | undefined;
  /** The last upload that the member has saved in its data directory. */
  readonly saved?: UploadPosition | undefined;
}

/** The last files of a timeline. */
export interface TimelineTail {
  readonly log: LogFileRef | undefined;
  /** The content of `log`, or the reason why it cannot be read. */
  readonly file: LogFile | ArchiveError | undefined;
  readonly fulls: readonly FullBackup[];
  /** The highest index of `log` or a finished full backup, or 0. */
  readonly lastIndex: number;
}

interface TimelineListing {
  readonly fulls: readonly FullBackup[];
  readonly runs: readonly LogFileRun[];
  readonly forks: readonly Fork[];
  readonly notes: TimelineNotes;
}

// ---- checks by a leader, which compares the files with its own log ----------------------------------------------

export async function readTail(
  archive: Archive,
  log: LogFileRef | undefined,
  fulls: readonly FullBackup[],
  signal: AbortSignal,
): Promise<TimelineTail> {
  const file = log && (await archive.readLog(log, signal).catch(toFileError));
  return { log, file, fulls, lastIndex: Math.max(log?.last ?? 0, fulls.findLast(isFinished)?.index ?? 0) };
}

/** Decides who has written the last files of a timeline. An empty timeline is the cluster's own. */
export async function ownerOf(
  archive: Archive,
  tail: TimelineTail,
  own: LocalHistory,
  signal: AbortSignal,
): Promise<TimelineOwner> {
  const { log, fulls, lastIndex } = tail;
  if (lastIndex > own.appliedIndex()) return 'copy';

  const logIndex = log?.last ?? 0;
  const logOwner = await ownerOfLog(archive, tail, own, signal);
  if (logOwner === 'copy') return 'copy';

  // A matching log does not vouch for another writer's later full backup, which a clone of the cluster may have
  // uploaded after a gap.
  const writer = lastIndex > logIndex ? fulls.findLast(isFinished)?.writer : log?.writer;
  const isProven = logOwner === 'own' && writer === log?.writer;
  const full = fulls.findLast(isUsable)?.record;
  if (full !== undefined && (!isProven || full.index > logIndex) && manifestContradicts(full, own)) return 'copy';

  if (writer === undefined || isProven) return 'own';
  return writer === own.heardWriter || isRecordedUpload({ writer, last: lastIndex }, own) ? 'own' : 'unproven';
}

/**
 * Compares the log files with the member's log, newest first. A matching timestamp entry, or an upload that the member
 * has recorded, proves that this cluster wrote them.
 */
async function ownerOfLog(
  archive: Archive,
  { log, file: last }: TimelineTail,
  own: LocalHistory,
  signal: AbortSignal,
): Promise<TimelineOwner> {
  if (log === undefined || last === undefined) return 'unproven';

  let file = last instanceof ArchiveError ? await readToCompare(archive, log, signal) : last;
  for (let count = 1; !(file instanceof ArchiveError); count += 1) {
    if (logContradicts(file, own)) return 'copy';
    if (isRecordedUpload(file, own) || file.entries.some(({ index }) => own.dateAt(index) !== undefined)) return 'own';

    const previous = parseLogName(file.previous?.name ?? '');
    if (previous === undefined || own.dataAt(previous.last) === undefined || count === FILES_COMPARED_MAX) break;
    file = await archive.readLog(previous, signal).catch(toFileError);
  }
  return 'unproven';
}

/**
 * Whether the member has recorded this upload. The writer id is not enough: if disks are cloned while that writer
 * leads, its later files are not the clone's.
 */
function isRecordedUpload({ writer, last }: Pick<LogFileRef, 'writer' | 'last'>, { saved }: LocalHistory): boolean {
  return writer === saved?.writer && last <= saved.index;
}

function logContradicts({ entries }: LogFile, own: LocalHistory): boolean {
  return entries.slice(-ENTRIES_COMPARED_MAX).some(({ index, term, data }) => {
    return (own.termAt(index) ?? term) !== term || Buffer.compare(own.dataAt(index) ?? data, data) !== 0;
  });
}

function manifestContradicts(full: Manifest, own: LocalHistory): boolean {
  if ((own.termAt(full.index) ?? full.term) !== full.term) return true;
  for (let index = full.index; own.dataAt(index) !== undefined; index -= 1) {
    const dateMs = own.dateAt(index);
    // A full backup cannot hold a write that was made after it. A timestamp in the future shows only that a clock was
    // wrong.
    if (dateMs !== undefined) return dateMs > full.timeMs && dateMs <= own.nowMs();
  }
  return false;
}

/**
 * Whether a clone of the cluster writes to the timeline too, or has done so. Earlier leaders have uploaded only entries
 * before `firstIndex`, so every file from there on must have one of this leadership's `writers`.
 */
export function isSharedWithClone(
  { fulls, runs, forks, notes }: TimelineListing,
  { firstIndex, writers }: { readonly firstIndex: number; readonly writers: readonly string[] },
): boolean {
  const files = [...fulls, ...notes.ends, ...runs.map(({ writer, last }) => ({ writer, index: last }))];
  return forks.length > 0 || files.some(({ writer, index }) => index >= firstIndex && !writers.includes(writer));
}

// ---- checks by a restore, which has only the bucket -------------------------------------------------------------

/**
 * Whether the bucket has the file behind a reported upload. If not, the leader writes elsewhere, or the bucket is an
 * older one.
 */
export async function containsUpload(archive: Archive, upload: UploadPosition, signal?: AbortSignal): Promise<boolean> {
  const { timeline, index, writer } = upload;
  const matchesWriter = (file: { readonly writer: string }): boolean => writer === undefined || file.writer === writer;
  for await (const file of archive.listLogs(timeline, index - 1, signal)) if (matchesWriter(file)) return true;
  const fulls = (await listFullBackups(archive, timeline, signal)).filter(isFinished);
  return fulls.some((full) => full.index >= index && matchesWriter(full));
}

/**
 * Whether a later leader has recorded that it could not rule out a clone of the cluster as the author of this full
 * backup.
 */
export function hasUnprovenOrigin({ index }: Pick<FullBackup, 'index'>, { unprovenIndex }: TimelineNotes): boolean {
  return unprovenIndex > 0 && index <= unprovenIndex;
}

/**
 * Whether a full backup may come from a cluster on cloned disks. Overlapping logs can be compared (forks.ts), but a
 * clone may leave no log:
 *
 * 1. A clone finds the timeline at index 10, uploads a full backup at 20, and is stopped.
 * 2. The original uploads its own entries 11 to 30.
 * 3. A restore would replay the original's entries from 21 on over the clone's state.
 *
 * The evidence is that another leader continued from the last index that the backup's uploader had seen or written (10
 * here).
 */
export function mayBeFromClone(full: FullBackup, runs: readonly LogFileRun[], fulls: readonly FullBackup[]): boolean {
  const { index } = full;
  const known = lastIndexSeenByUploader(full, runs);
  const others = fulls.filter((other) => isUsable(other) && logWriterIdOf(other) !== logWriterIdOf(full));

  // This backup has no `leadership`. If it follows one that has, it comes from a downgrade or from an old
  // image of the disks.
  if (known === undefined) {
    return others.some((other) => other.index <= index && other.record?.leadership !== undefined);
  }
  if (known >= index) return false;

  // The other leader may also have left only a full backup: between `known` and this one, or later but without having
  // seen this one.
  const isRival = (other: FullBackup): boolean =>
    other.index > known && (other.index <= index || (lastIndexSeenByUploader(other, runs) ?? index) < index);
  return runs.some(({ first, last }) => first <= index && last > known) || others.some(isRival);
}

/**
 * Returns the last log index that the backup's uploader had found in the bucket or uploaded. A backup without
 * `leadership` does not record what its uploader found.
 */
function lastIndexSeenByUploader(full: FullBackup, runs: readonly LogFileRun[]): number | undefined {
  const own = runs.filter(({ writer, first }) => writer === logWriterIdOf(full) && first <= full.index);
  const indexes = [...own.map(({ last }) => last), full.record?.leadership?.foundIndex ?? []].flat();
  return indexes.length === 0 ? undefined : Math.max(...indexes);
}

/** Returns the writer id in the log files of the leader that uploaded this full backup. */
export function logWriterIdOf({ writer, record }: FullBackup): string {
  return record?.leadership?.writer ?? writer;
}
