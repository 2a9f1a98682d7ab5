/**
 * Writes the marker files (notes) from which a restore learns where the log ends, and which of its timestamps are
 * wrong.
 */

import { CLOCK_AHEAD_MS_MAX } from '@quorate/replica';
import type { Archive } from '../format/archive.js';
import {
  type ClockSkewNote,
  deleteLogEndNote,
  type LogEndNote,
  recordClockSkew,
  recordLogEnd,
} from '../format/notes.js';
import type { Catalog, Timeline } from '../read/catalog.js';
import type { BackupChain } from './chain.js';
import { clusterKeepMs, type LeaderContext } from './context.js';

export class LogNoteWriter {
  readonly #context: LeaderContext;
  /** An archive without retries. Recording the log's end is not worth delaying a shutdown. */
  readonly #archiveWithoutRetries: Archive;
  readonly #chain: BackupChain;
  /** The known marker files in the bucket that record the log's end. */
  #logEndNotes: readonly LogEndNote[] = [];
  #lastLogEndAttempt = { index: -1, atMs: Number.NEGATIVE_INFINITY, isLast: false };
  #recordedLogEndIndex = -1;
  /** The latest future timestamp that has been recorded in the bucket as wrong. */
  #recordedFutureTimeMs = 0;
  /** The time range that both this timeline and its parent cover, until it is recorded in the bucket. */
  #parentTimeOverlap: ClockSkewNote | undefined;

  constructor(context: LeaderContext, archiveWithoutRetries: Archive, chain: BackupChain) {
    this.#context = context;
    this.#archiveWithoutRetries = archiveWithoutRetries;
    this.#chain = chain;
  }

  poll(): void {
    const { tasks } = this.#context;
    if (this.#shouldRecordLogEnd) tasks.start('end-note', () => this.#recordLogEnd());
    const note = this.#unrecordedClockSkew;
    if (note !== undefined) tasks.start('clock-note', () => this.#recordClockSkew(note));
  }

  get isFinished(): boolean {
    return !this.#shouldRecordLogEnd && !this.#context.tasks.isRunning('end-note');
  }

  onListing({ notes }: Timeline): void {
    this.#logEndNotes = notes.ends;
  }

  /**
   * Detects ambiguous times: a cluster restored on a machine whose clock is behind seems to begin before its parent
   * timeline's last write.
   */
  onParentListing({ timelines }: Catalog, parent: Timeline | undefined): void {
    const own = this.#chain.timeline;
    const [fromMs, untilMs] = [own.timeMs, parent?.latest?.timeMs ?? 0];
    const hasParentEnded = (parent?.lastIndex ?? 0) <= (own.parent?.lastIndex ?? 0);
    const noted = timelines.flatMap(({ notes }) => notes.clocks);
    const isNoted = noted.some((note) => note.fromMs === fromMs && note.untilMs >= untilMs);
    this.#parentTimeOverlap =
      hasParentEnded && !isNoted && isInFuture(untilMs, fromMs) ? { fromMs, untilMs } : undefined;
  }

  get #shouldRecordLogEnd(): boolean {
    const { clock, limits, leadership, report } = this.#context;
    if (this.#chain.state.kind !== 'restorable' || report.uploadedIndex <= this.#recordedLogEndIndex) return false;
    if (leadership.isDraining) {
      return !this.#lastLogEndAttempt.isLast || report.uploadedIndex > this.#lastLogEndAttempt.index;
    }
    return clock.nowMs() - this.#lastLogEndAttempt.atMs >= limits.slowPeriodMs;
  }

  /**
   * Records the log's end in the bucket. Unless it is stopping, the leader records the end of one period ago: a
   * replicated bucket receives files in any order, and could otherwise get this note before the log files that it
   * refers to.
   */
  async #recordLogEnd(): Promise<void> {
    const { requests, clock, leadership, report } = this.#context;
    const { id } = this.#chain.timeline;
    const [end, isLast, writer] = [report.uploadedIndex, leadership.isDraining, leadership.writers[0]];
    const index = isLast
      ? end
      : Math.min(end, Math.max(this.#lastLogEndAttempt.index, this.#logEndNotes.at(-1)?.index ?? 0));
    const note = { index, keepMs: clusterKeepMs(this.#context, this.#logEndNotes), writer };
    this.#lastLogEndAttempt = { index: end, atMs: clock.nowMs(), isLast };

    try {
      await requests.runOnce((signal) => recordLogEnd(this.#archiveWithoutRetries, id, note, signal));
      this.#recordedLogEndIndex = index;

      const older = this.#logEndNotes.filter(
        (one) => one.index < index || (one.index === index && one.writer !== writer),
      );
      this.#logEndNotes = [note];
      for (const one of older) {
        await requests.runOnce((signal) => deleteLogEndNote(this.#archiveWithoutRetries, id, one, signal));
      }
    } catch {
      // Errors are ignored: the next period tries again, log uploads already report an outage, and a bucket may forbid
      // deletions.
    }
  }

  get #unrecordedClockSkew(): ClockSkewNote | undefined {
    const nowMs = this.#context.wallClock.dateMs();
    // A time range shared with the parent timeline is recorded only once it is past. Until then, the parent's clock may
    // be the wrong one.
    if (this.#parentTimeOverlap !== undefined && this.#parentTimeOverlap.untilMs < nowMs) {
      return this.#parentTimeOverlap;
    }
    // If a clock was a day ahead, all later writes get tomorrow's timestamp. That must be recorded now, because
    // tomorrow it looks plausible.
    const untilMs = this.#chain.state.log?.end.timeMs ?? 0;
    const isNew = untilMs > this.#recordedFutureTimeMs && isInFuture(untilMs, nowMs);
    return isNew ? { fromMs: Math.max(0, Math.floor(nowMs)), untilMs } : undefined;
  }

  async #recordClockSkew(note: ClockSkewNote): Promise<void> {
    const { archive, requests } = this.#context;
    if (note === this.#parentTimeOverlap) this.#parentTimeOverlap = undefined;
    else this.#recordedFutureTimeMs = note.untilMs;
    await requests.retry((signal) => recordClockSkew(archive, this.#chain.timeline.id, note, signal));
  }
}

export function isInFuture(lastMs: number, nowMs: number): boolean {
  return lastMs - nowMs > CLOCK_AHEAD_MS_MAX;
}

/**
 * Returns a warning if the backup's last timestamp lies in the future. Timestamps never decrease, so later writes get
 * that one too.
 */
export function futureTimestampWarning(lastMs: number, nowMs: number): string | undefined {
  if (!isInFuture(lastMs, nowMs)) return undefined;
  const date = new Date(lastMs).toISOString();
  return (
    "the backup's latest timestamp is in the future (a clock was ahead, or the leader's clock is behind). " +
    `Until ${date}, new writes get that timestamp and are not pruned, so restore by revision instead of by time`
  );
}
