/**
 * Maintains the backup chain that a restore needs: a full backup, and log files that follow it without a gap. A broken chain is restarted
 * with a new full backup. Both kinds of upload run concurrently, so that a large full backup delays no log file.
 *
 * A put also succeeds in an emptied bucket or a bare mount point. So a file counts as uploaded only if the previous one still exists [U2].
 */
import { doneName, partName } from '../format/names.js';
import type { FullRecord, TimelineRecord } from '../format/records.js';
import { invariant } from './attempts.js';
import type { LeaderContext } from './context.js';
import { uploadFull } from './full-upload.js';
import { gapAfter, LogUpload } from './log-upload.js';
import type { Accepted, Resumption } from './takeover.js';

/** The full backup at the start of the chain. */
export interface Base {
  readonly full: FullRecord;
  /**
   * The value of the upload counter `log.bytes` at the full backup. It is negative if earlier leaders uploaded log files after that backup.
   */
  readonly logBytes: number;
  /** True if the full backup should be replaced, because it has another encryption key or its state may be wrong. */
  readonly isOutdated: boolean;
}

interface Broken {
  /** Monotonic time since which the latest writes cannot be restored. */
  readonly sinceMs: number;
  /** The latest timestamp in the bucket, which the next full backup must not precede. */
  readonly timeMsMin: number;
}

export type ChainState =
  /**
   * The log continues an earlier leader's. A full backup is assumed to exist until the first bucket check, so no upload waits for a
   * listing.
   */
  | { readonly kind: 'unchecked'; readonly log: LogUpload }
  /** This leader has seen or made the full backup. Only this state is reported as `ok`. */
  | ({ readonly kind: 'restorable'; readonly log: LogUpload } & Base)
  /**
   * No full backup connects to the log's end, so log files do not count as uploaded. If `log` is undefined, the next full backup starts it.
   */
  | ({ readonly kind: 'needs-full'; readonly log: LogUpload | undefined } & Broken)
  /**
   * A file has vanished. Another disk may have been mounted, with a cloned cluster's files, so nothing is uploaded before a bucket check.
   */
  | ({ readonly kind: 'files-lost'; readonly log: undefined } & Broken);

/** A file, and the last entry that it holds. */
interface Link {
  readonly name: string;
  readonly index: number;
}

export class Chain {
  readonly timeline: TimelineRecord;
  /** The timeline's last index in the bucket when this leader took over. */
  readonly foundIndex: number;
  readonly #context: LeaderContext;
  #state: ChainState;
  /** Monotonic time of this leader's last full backup, or of its start. It gives an age to a backup whose timestamp lies in the future. */
  #fullMs: number;
  #begunFullIndex = 0;

  constructor(context: LeaderContext, { record, tail }: Accepted, start: Resumption) {
    this.#context = context;
    this.timeline = record;
    this.foundIndex = tail.lastIndex;
    this.#fullMs = context.clock.nowMs();
    if (start.kind === 'continue') {
      this.#state = { kind: 'unchecked', log: start.log };
      this.#advance(start.log.end.index, start.writer);
    } else {
      this.#state = { kind: 'needs-full', log: start.log, sinceMs: this.#fullMs, timeMsMin: start.timeMsMin };
    }
    this.#reportGap(start.gap);
  }

  poll(): void {
    const { tasks, leadership } = this.#context;
    if (this.#isFullDue) tasks.start('full', () => this.#uploadFull());
    const { log } = this.#state;
    if (log !== undefined && log.end.index < this.#lastIndex && (leadership.isHurried || log.isDue))
      tasks.start('log', () => this.#uploadLog(log));
  }

  /** Every transition makes a new object, so a caller can tell whether the state has changed while it waited. */
  get state(): ChainState {
    return this.#state;
  }

  get brokenSinceMs(): number | undefined {
    return 'sinceMs' in this.#state ? this.#state.sinceMs : undefined;
  }

  /** Whether all of this leader's entries can be restored. */
  get isComplete(): boolean {
    return this.#state.kind === 'restorable' && this.#state.log.end.index >= this.#lastIndex;
  }

  /** Whether nothing more can be uploaded, even if entries are missing. */
  get isFinished(): boolean {
    const { tasks } = this.#context;
    if (this.brokenSinceMs === undefined) return this.isComplete && !tasks.isRunning('log');
    return !tasks.isRunning('full') && !this.#mayTakeFull;
  }

  get #lastIndex(): number {
    return this.#context.leadership.last?.index ?? this.#context.replica.state.appliedIndex;
  }

  // ---- transitions -----------------------------------------------------------------------------------------------

  becomeRestorable(log: LogUpload, base: Base): void {
    invariant(log === this.#state.log, '[U2] a full cannot complete a log that was given up');
    this.#state = { kind: 'restorable', log, ...base };
    this.#context.report.dates.lastFullMs = base.full.timeMs;
  }

  /**
   * Requests a new full backup. `log`, if given, keeps uploading meanwhile. `gap` says why some revisions cannot be restored, if that is
   * so.
   */
  requireFull(log: LogUpload | undefined, gap?: string): void {
    this.#state = { kind: 'needs-full', log, ...this.#broken };
    this.#reportGap(gap);
  }

  #loseFile(name: string): void {
    this.#state = { kind: 'files-lost', log: undefined, ...this.#broken };
    this.#context.report.uploadedIndex = 0;
    this.#reportGap(`the bucket has lost ${name}`);
  }

  get #broken(): Broken {
    return { sinceMs: this.brokenSinceMs ?? this.#context.clock.nowMs(), timeMsMin: this.#lastTimeMs };
  }

  get #lastTimeMs(): number {
    const state = this.#state;
    return Math.max(state.log?.end.timeMs ?? 0, 'timeMsMin' in state ? state.timeMsMin : 0);
  }

  /** Counts a gap in the backup, and warns of it until the next full backup. */
  #reportGap(gap: string | undefined): void {
    if (gap === undefined) return;
    this.#context.counts.gaps += 1;
    this.#context.report.warn('gap', `${gap}; the revisions up to the next full backup cannot be restored`);
  }

  /** Reports the entries up to `index` as uploaded. `writer` is the writer id of the file that reaches that index. */
  #advance(index: number, writer: string): void {
    const { report, backlog, replica } = this.#context;
    invariant(index <= replica.state.appliedIndex, `[U2] entry ${index} counts as uploaded, but is not applied`);
    report.uploadedIndex = index;
    report.writer = writer;
    backlog.settle(index);
  }

  // ---- log files and full backups --------------------------------------------------------------------------------

  async #uploadLog(log: LogUpload): Promise<void> {
    const { leadership, report } = this.#context;
    const previous = this.#lastLink;
    const isUploaded = await log.upload();
    if (isUploaded && this.#state.log === log) await this.#confirm(previous);
    if (this.#state.log !== log) return;
    if (!isUploaded) this.requireFull(undefined, gapAfter(log.end.index));
    else if (this.#state.kind !== 'needs-full' && log.end.index > report.uploadedIndex)
      this.#advance(log.end.index, leadership.writers[0]);
  }

  /** A member whose state may be wrong still has the right log, but its full backup would hand the fault on to every restore [U4]. */
  get #mayTakeFull(): boolean {
    return this.#context.leadership.last === undefined && !this.#context.replica.quarantine.isStateSuspect;
  }

  get #isFullDue(): boolean {
    const { replica, calendar, clock, limits, leadership } = this.#context;
    const state = this.#state;
    if (!this.#mayTakeFull) return false;
    if (state.kind !== 'restorable') return state.kind === 'needs-full';
    if (leadership.isHurried) return false;
    const { full, log, logBytes, isOutdated } = state;
    // After a failed consistency check, an earlier leader's full backup is replaced too, because that leader may be the corrupt member.
    if (isOutdated || (leadership.difference !== undefined && !leadership.writers.includes(full.writer))) return true;
    const { store, appliedIndex } = replica.state;
    const isHeavy = log.bytes - logBytes > Math.max(limits.fullLogBytesMin, store.streamBytes);
    const isOld = Math.max(calendar.dateMs() - full.timeMs, clock.nowMs() - this.#fullMs) >= limits.fullMs;
    return appliedIndex > full.index && (isHeavy || isOld || store.clusterVersion !== full.clusterVersion);
  }

  async #uploadFull(): Promise<void> {
    const { backlog, calendar, clock, trace, report } = this.#context;
    const { id } = this.timeline;
    const mark = backlog.mark();
    // The full backup gets the current time, because `mark` has that of the last write, which may be long ago.
    const moment = { ...mark, timeMs: Math.max(Math.floor(calendar.dateMs()), mark.timeMs, this.#lastTimeMs) };
    const log = this.#state.log ?? new LogUpload(this.#context, id, moment);
    if (this.#state.log === undefined) this.requireFull(log);
    const logBytes = log.bytes;
    const writer = this.#writerOfFull(moment.index);
    const leadership = { writer: this.#context.leadership.writers[0], foundIndex: this.foundIndex };
    const full = await uploadFull(this.#context, this.timeline, { writer, leadership }, moment);
    const { index, revision, timeMs } = full;
    await this.#confirm({ name: partName({ timeline: id, writer, index }, 0), index });
    trace.event('backup-full', { timeline: id, index, revision });
    this.#fullMs = clock.nowMs();
    report.dates.lastFullMs = timeMs;
    report.dates.earliestMs ??= timeMs;
    if (this.#state.log === log) {
      this.becomeRestorable(log, { full, logBytes, isOutdated: false });
      report.warn('gap', undefined);
      this.#advance(Math.max(index, log.end.index), index >= log.end.index ? writer : leadership.writer);
    } else if (report.uploadedIndex > 0 && index > report.uploadedIndex) {
      // The log got a gap during the upload. The full backup alone is still restorable, unless files were lost, which set `uploadedIndex`
      // to 0.
      this.#advance(index, writer);
    }
  }

  /**
   * An idle cluster may need a second full backup at one index. That full backup gets a new writer id, because a file name is never used
   * twice [U4].
   */
  #writerOfFull(index: number): string {
    const { archive, leadership } = this.#context;
    const isRepeated = index === this.#begunFullIndex;
    this.#begunFullIndex = index;
    if (!isRepeated) return leadership.writers[0];
    const writer = archive.newId();
    leadership.writers.push(writer);
    return writer;
  }

  // ---- lost files ------------------------------------------------------------------------------------------------

  confirmLastFile(): Promise<void> {
    return this.#confirm(this.#lastLink);
  }

  /**
   * Checks that the last file and the full backup both exist. `rm -r` deletes only the files that it has listed, so in a busy cluster it
   * removes the full backup and misses the last file.
   */
  async confirmBothEnds(): Promise<void> {
    const [first, last] = [this.#firstLink, this.#lastLink];
    await this.#confirm(last);
    if (first?.name !== last?.name) await this.#confirm(first);
  }

  get #firstLink(): Link | undefined {
    if (this.#state.kind !== 'restorable') return undefined;
    const { writer, index } = this.#state.full;
    return { name: doneName({ timeline: this.timeline.id, writer, index }), index };
  }

  get #lastLink(): Link | undefined {
    const { file, index = 0 } = this.#state.log?.end ?? {};
    const first = this.#firstLink;
    return file !== undefined && index > (first?.index ?? 0) ? { name: file.name, index } : first;
  }

  async #confirm(link: Link | undefined): Promise<void> {
    const { archive, attempts } = this.#context;
    const { log } = this.#state;
    if (link === undefined || log === undefined) return;
    if (await attempts.repeated((signal) => archive.bucket.has(link.name, signal))) return;
    // A later full backup may have been finished meanwhile, after which retention may delete the file.
    if (this.#state.log === log && (this.#firstLink?.index ?? 0) <= link.index) this.#loseFile(link.name);
  }
}
