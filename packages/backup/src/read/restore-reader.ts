/**
 * Reads a backup up to a target: the bytes of a full backup, and then the entries that follow it.
 *
 * The reader either reaches its target or throws. Only the loss of a timeline's very last files can go unnoticed,
 * because nothing is written after them. An `end` note in the bucket, a later full backup, the record of a
 * `backup verify` or a child timeline reveals even that.
 */
import { ArchiveError, fileError, toFileError } from '../common/errors.js';
import { describeMoment, describeTime, type Moment, momentOf } from '../common/moment.js';
import { prefetch } from '../common/prefetch.js';
import type { Archive, StoredManifest } from '../format/archive.js';
import { ENVELOPE_BYTES } from '../format/envelope.js';
import { type LogFileRef, logFolder, logName, parseLogName, partName } from '../format/names.js';
import { isPlausibleClockSkew } from '../format/notes.js';
import type { Catalog, Timeline } from './catalog.js';
import { type EntryBatch, LogMerger } from './log-merger.js';
import {
  type ArchiveReadOptions,
  isAfter,
  type PlannedLogFile,
  planRestore,
  type RestorePlan,
  type RestoreTarget,
  withFallbackAdvice,
} from './plan.js';

export class RestoreReader {
  /** The timeline that holds the target. It may be an ancestor of the requested one. */
  readonly timeline: Timeline;
  readonly full: StoredManifest & { readonly name: string };
  /** Stored bytes of the full backup and of the log files after it. A target before the end needs fewer. */
  readonly bytes: number;
  /** Problems that do not stop a restore. Show them to the operator. */
  readonly warnings: readonly string[];
  /** The subset of `warnings` which says that the restored data may be wrong. */
  readonly caveats: readonly string[];
  bytesRead = 0;
  /** The moment after the last batch of entries read so far. It starts at the full backup. */
  reached: Moment;
  /**
   * True if the log has ended before the target's time. The cluster was idle since `reached`, or its last files never
   * arrived.
   */
  isPastEnd = false;
  /**
   * The first batch whose time is after the target. That time applies only to its last entry, so earlier entries may
   * precede the target.
   */
  batchSpanningTarget: EntryBatch | undefined;
  readonly #archive: Archive;
  readonly #plan: RestorePlan;
  readonly #target: RestoreTarget;
  readonly #signal: AbortSignal | undefined;

  private constructor(archive: Archive, plan: RestorePlan, target: RestoreTarget, signal: AbortSignal | undefined) {
    this.#archive = archive;
    this.#plan = plan;
    this.#target = target;
    this.#signal = signal;
    this.timeline = plan.timeline;
    this.full = { ...plan.full.record, name: plan.full.name };
    this.bytes = plan.files.reduce((sum, { bytes }) => sum + bytes, plan.full.bytes);
    this.warnings = [...plan.caveats, ...plan.warnings];
    this.caveats = plan.caveats;
    this.reached = momentOf(this.full);
  }

  /** Chooses the files to restore from, without downloading their data yet. */
  static async open(
    archive: Archive,
    catalog: Catalog,
    target: RestoreTarget,
    options: ArchiveReadOptions = {},
  ): Promise<RestoreReader> {
    return new RestoreReader(archive, await planRestore(archive, catalog, target, options), target, options.signal);
  }

  /** Yields the full backup's bytes, a part at a time. */
  async *state(): AsyncGenerator<Uint8Array> {
    const { full, fallbackBackup } = this.#plan;
    const parts = full.record.parts.map((part, at) => ({ ...part, name: partName(full, at) }));
    const load = async (part: (typeof parts)[number], signal: AbortSignal): Promise<Uint8Array> => {
      const stored = await this.#archive.fetch(part.name, part.contentBytes + ENVELOPE_BYTES, signal);
      this.bytesRead += stored.length;
      return this.#archive.openPart(part.name, part, stored);
    };
    try {
      for await (const [, bytes] of prefetch(parts, (part) => part.contentBytes, load, this.#signal)) yield bytes;
    } catch (error) {
      throw withFallbackAdvice(toFileError(error), fallbackBackup);
    }
  }

  /**
   * Yields the entries after the full backup. For a revision, the last batch may go past the target, and the caller
   * stops within it.
   */
  async *log(): AsyncGenerator<EntryBatch> {
    const target = this.#target;
    const hasRevision = (): boolean => target.kind === 'revision' && this.reached.revision >= target.revision;
    if (hasRevision()) return;

    try {
      for await (const batch of this.#batches()) {
        if (target.kind === 'time' && isAfter(batch.moment, target)) {
          this.batchSpanningTarget = batch;
          break;
        }
        this.reached = batch.moment;
        yield batch;
        if (hasRevision()) return;
      }
    } catch (error) {
      const problem = toFileError(error);
      if (problem.lastGood !== undefined && problem.lastGood.index < this.reached.index) throw problem;
      // Errors suggest the last good moment as a target, so a restore to exactly that time must succeed.
      if (target.kind === 'time' && target.timeMs === this.reached.timeMs) return;
      throw problem.withLastGood(this.reached);
    }

    if (target.kind === 'time' && this.batchSpanningTarget !== undefined) {
      this.#requireReliableTimestamps(target.timeMs, this.batchSpanningTarget.moment);
      return;
    }
    if (target.kind === 'revision') {
      const problem = `the backup has no revision ${target.revision}: timeline ${this.timeline.id} ends at ${describeMoment(this.reached)}`;
      throw new ArchiveError('out-of-range', problem);
    }

    const isDated = this.timeline.fulls.some(({ record }) => record !== undefined && isAfter(record, target));
    this.isPastEnd = target.kind === 'time' && target.timeMs > this.reached.timeMs && !isDated;
  }

  /**
   * Yields the ordinary entries after `moment`, up to the first time mark with a higher revision. Overlapping files may
   * repeat an entry.
   */
  async *entriesAtRevision(moment: Moment): AsyncGenerator<EntryBatch['entries'][number]> {
    for (const file of this.#plan.files.filter(({ through }) => through > moment.index)) {
      const { entries, marks } = await this.#archive.readLog(file, this.#signal);
      const next = marks.find(({ revision }) => revision > moment.revision);
      const last = Math.min(file.through, next?.index ?? file.through);
      yield* entries.filter(({ index, type }) => type === 'normal' && index > moment.index && index <= last);
      if (next !== undefined) return;
    }
    const incomplete = await this.incompleteLogError();
    if (incomplete !== undefined) throw incomplete;
  }

  /** The last index that the planned files lead to. */
  get lastIndex(): number {
    return this.#plan.files.reduce((covered, { through }) => Math.max(covered, through), this.full.index);
  }

  /** Returns the reason why the planned files end before the timeline does, if they do. It reads one file at most. */
  async incompleteLogError(): Promise<ArchiveError | undefined> {
    const { fork, afterGap, logEndEvidence: proofs } = this.#plan;
    const first = this.lastIndex + 1;
    if (afterGap !== undefined) return await this.#gapError(first, afterGap);
    if (fork !== undefined) return fork;
    const proof = proofs.find(({ index }) => index >= first);
    if (proof === undefined) return undefined;
    const problem = `lacks the files for log entries ${first} to ${proof.index}; ${proof.source} shows that these entries were written`;
    return fileError('missing', logFolder(this.timeline.id), problem);
  }

  /**
   * Throws if `next`, the first moment after `timeMs`, may have been stamped by a clock that was ahead. Its writes may
   * then precede `timeMs`.
   */
  #requireReliableTimestamps(timeMs: number, next: Moment): void {
    const note = this.timeline.notes.clocks.find(
      (one) => isPlausibleClockSkew(one, this.full.timeline.timeMs) && next.timeMs > one.fromMs && timeMs < one.untilMs,
    );
    if (note === undefined) return;
    const span = `between ${describeMoment(this.reached)} and ${describeTime(note.untilMs)}`;
    throw new ArchiveError(
      'out-of-range',
      `a member's clock was wrong, so timestamps ${span} are unreliable: choose a revision instead of a time`,
    );
  }

  /** Yields all planned entries, and then throws if the timeline is known to have had more. */
  async *#batches(): AsyncGenerator<EntryBatch> {
    const { files } = this.#plan;
    const merger = new LogMerger(files, momentOf(this.full), this.full.term);
    const load = (file: PlannedLogFile, signal: AbortSignal): Promise<Uint8Array> =>
      this.#archive.fetch(logName(file), file.bytes, signal);
    // Prefetched files stay compressed until they are needed, because the memory limit can count only their stored size
    // in advance.
    for await (const [file, stored] of prefetch(files, ({ bytes }) => bytes, load, this.#signal)) {
      this.bytesRead += stored.length;
      yield* merger.add(await this.#archive.openLog(file, stored));
    }
    const incomplete = await this.incompleteLogError();
    if (incomplete !== undefined) throw incomplete;
  }

  /**
   * Builds the error for a gap in the log. The file after the gap links to its predecessor, which gives the missing
   * file's name.
   */
  async #gapError(first: number, next: LogFileRef): Promise<ArchiveError> {
    const file = await this.#archive.readLog(next, this.#signal).catch((error: unknown) => void toFileError(error));
    const previous = parseLogName(file?.previous?.name ?? '');
    const entries = `entries ${first} to ${next.first - 1}`;
    if (previous !== undefined && previous.last >= first) {
      return fileError('missing', logName(previous), `is missing, and no other file contains ${entries}`);
    }
    return fileError(
      'missing',
      logName(next),
      `comes after a gap in the log: ${entries} are missing, or were never uploaded`,
    );
  }
}
