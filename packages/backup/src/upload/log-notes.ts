/** Writes the marker files (notes) from which a restore learns where the log ends, and which of its timestamps are wrong. */

import { AHEAD_MS_MAX } from '@quorate/core';
import type { Archive } from '../format/archive.js';
import { type ClockNote, deleteEnd, type EndNote, noteClock, noteEnd } from '../format/notes.js';
import type { Catalog, Timeline } from '../read/catalog.js';
import type { Chain } from './chain.js';
import { type LeaderContext, longestKeepOf } from './context.js';

export class LogNotes {
  readonly #context: LeaderContext;
  /** An archive without retries. Recording the log's end is not worth delaying a shutdown. */
  readonly #impatient: Archive;
  readonly #chain: Chain;
  /** The known marker files in the bucket that record the log's end. */
  #ends: readonly EndNote[] = [];
  #tried = { index: -1, atMs: Number.NEGATIVE_INFINITY, isLast: false };
  #notedIndex = -1;
  /** The latest future timestamp that has been recorded in the bucket as wrong. */
  #futureMs = 0;
  /** The time range that both this timeline and its parent cover, until it is recorded in the bucket. */
  #overlap: ClockNote | undefined;

  constructor(context: LeaderContext, impatient: Archive, chain: Chain) {
    this.#context = context;
    this.#impatient = impatient;
    this.#chain = chain;
  }

  poll(): void {
    const { tasks } = this.#context;
    if (this.#isEndDue) tasks.start('end-note', () => this.#writeEnd());
    const note = this.#dueClockNote;
    if (note !== undefined) tasks.start('clock-note', () => this.#writeClock(note));
  }

  get isFinished(): boolean {
    return !this.#isEndDue && !this.#context.tasks.isRunning('end-note');
  }

  listed({ notes }: Timeline): void {
    this.#ends = notes.ends;
  }

  /**
   * Detects ambiguous times: a cluster restored on a machine whose clock is behind seems to begin before its parent timeline's last write.
   */
  listedParent({ timelines }: Catalog, parent: Timeline | undefined): void {
    const own = this.#chain.timeline;
    const [fromMs, untilMs] = [own.timeMs, parent?.latest?.timeMs ?? 0];
    const hasParentEnded = (parent?.lastIndex ?? 0) <= (own.parent?.lastIndex ?? 0);
    const noted = timelines.flatMap(({ notes }) => notes.clocks);
    const isNoted = noted.some((note) => note.fromMs === fromMs && note.untilMs >= untilMs);
    this.#overlap = hasParentEnded && !isNoted && isInFuture(untilMs, fromMs) ? { fromMs, untilMs } : undefined;
  }

  get #isEndDue(): boolean {
    const { clock, limits, leadership, report } = this.#context;
    if (this.#chain.state.kind !== 'restorable' || report.uploadedIndex <= this.#notedIndex) return false;
    if (leadership.isHurried) return !this.#tried.isLast || report.uploadedIndex > this.#tried.index;
    return clock.nowMs() - this.#tried.atMs >= limits.slowPeriodMs;
  }

  /**
   * Records the log's end in the bucket. Unless it is stopping, the leader records the end of one period ago: a replicated bucket receives
   * files in any order, and could otherwise get this note before the log files that it refers to.
   */
  async #writeEnd(): Promise<void> {
    const { attempts, clock, leadership, report } = this.#context;
    const { id } = this.#chain.timeline;
    const [end, isLast, writer] = [report.uploadedIndex, leadership.isHurried, leadership.writers[0]];
    const index = isLast ? end : Math.min(end, Math.max(this.#tried.index, this.#ends.at(-1)?.index ?? 0));
    const note = { index, keepMs: longestKeepOf(this.#context, this.#ends), writer };
    this.#tried = { index: end, atMs: clock.nowMs(), isLast };
    try {
      await attempts.once((signal) => noteEnd(this.#impatient, id, note, signal));
      this.#notedIndex = index;
      const older = this.#ends.filter((one) => one.index < index || (one.index === index && one.writer !== writer));
      this.#ends = [note];
      for (const one of older) await attempts.once((signal) => deleteEnd(this.#impatient, id, one, signal));
    } catch {
      // Errors are ignored: the next period tries again, log uploads already report an outage, and a bucket may forbid deletions.
    }
  }

  get #dueClockNote(): ClockNote | undefined {
    const nowMs = this.#context.calendar.dateMs();
    // A time range shared with the parent timeline is recorded only once it is past. Until then, the parent's clock may be the wrong one.
    if (this.#overlap !== undefined && this.#overlap.untilMs < nowMs) return this.#overlap;
    // If a clock was a day ahead, all later writes get tomorrow's timestamp. That must be recorded now, because tomorrow it looks
    // plausible.
    const untilMs = this.#chain.state.log?.end.timeMs ?? 0;
    const isNew = untilMs > this.#futureMs && isInFuture(untilMs, nowMs);
    return isNew ? { fromMs: Math.max(0, Math.floor(nowMs)), untilMs } : undefined;
  }

  async #writeClock(note: ClockNote): Promise<void> {
    const { archive, attempts } = this.#context;
    if (note === this.#overlap) this.#overlap = undefined;
    else this.#futureMs = note.untilMs;
    await attempts.repeated((signal) => noteClock(archive, this.#chain.timeline.id, note, signal));
  }
}

export function isInFuture(lastMs: number, nowMs: number): boolean {
  return lastMs - nowMs > AHEAD_MS_MAX;
}

/** Returns a warning if the backup's last timestamp lies in the future. Timestamps never decrease, so later writes get that one too. */
export function futureDates(lastMs: number, nowMs: number): string | undefined {
  if (!isInFuture(lastMs, nowMs)) return undefined;
  const date = new Date(lastMs).toISOString();
  return `a clock was ahead, or the leader's is behind: until ${date}, writes get that date and are not pruned, so restore by revision and not by time`;
}
