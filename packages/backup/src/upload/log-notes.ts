/** Writes the notes that tell a reader what the log files cannot: where the log ends, and which of its dates are wrong. */

import { AHEAD_MS_MAX } from '@quorate/core';
import type { Archive } from '../format/archive.js';
import { type ClockNote, deleteEnd, type EndNote, noteClock, noteEnd } from '../format/notes.js';
import type { Catalog, Timeline } from '../read/catalog.js';
import type { Chain } from './chain.js';
import { type LeaderContext, longestKeepOf } from './context.js';

export class LogNotes {
  readonly #context: LeaderContext;
  /** An archive that repeats no request. An `end` note is not worth holding up a member that stops. */
  readonly #impatient: Archive;
  readonly #chain: Chain;
  /** The `end` notes in the bucket, as far as they are known. */
  #ends: readonly EndNote[] = [];
  #tried = { index: -1, atMs: Number.NEGATIVE_INFINITY, isLast: false };
  #notedIndex = -1;
  /** The latest date in the future that has been noted. */
  #futureMs = 0;
  /** The times that this timeline shares with its parent, until they are noted. */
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

  /** A cluster that is restored on a machine whose clock is behind begins before its parent's last write. Those times then name two states. */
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
   * A running leader notes the end that the log had one period earlier. A replica of the bucket gets its files in any order, and would
   * otherwise have a note before the files that it names.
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
      // The next note replaces this one. The log's own uploads report a failing bucket, and a bucket may lock its files.
    }
  }

  get #dueClockNote(): ClockNote | undefined {
    const nowMs = this.#context.calendar.dateMs();
    // While the parent's dates lie in the future, the parent's clock may be the wrong one.
    if (this.#overlap !== undefined && this.#overlap.untilMs < nowMs) return this.#overlap;
    // A clock was a day ahead, so all writes get tomorrow's date. From tomorrow on, only a note shows that they are older.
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

/** Returns a warning if the backup's last date lies in the future. Marks never go back, so all later writes get that date too. */
export function futureDates(lastMs: number, nowMs: number): string | undefined {
  if (!isInFuture(lastMs, nowMs)) return undefined;
  const date = new Date(lastMs).toISOString();
  return `a clock was ahead, or the leader's is behind: until ${date}, writes get that date and are not pruned, so restore by revision and not by time`;
}
