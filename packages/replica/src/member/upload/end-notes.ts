/**
 * Notes the end of the log outside the log, so that a reader notices the loss of the last files. Each note also states `keepMs`.
 *
 * A running leader notes the end that the log had one period earlier. A replica of the bucket gets its files in any order, and would
 * otherwise have a note before the files that it names.
 */
import { deleteEnd, type EndNote, noteEnd } from '@quorate/archive';
import type { LeaderContext } from './context.js';

export class EndNotes {
  /** The notes in the bucket, as far as they are known. */
  known: readonly EndNote[] = [];
  readonly #context: LeaderContext;
  #tried = { index: -1, atMs: Number.NEGATIVE_INFINITY, isLast: false };
  #notedIndex = -1;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  /** `isLast` is true if the member is stopping. It then makes one attempt at once, so that a failing bucket does not hold it. */
  isDue(index: number, isLast: boolean): boolean {
    const { clock, limits } = this.#context;
    if (index <= this.#notedIndex) return false;
    if (isLast) return !this.#tried.isLast || index > this.#tried.index;
    return clock.nowMs() - this.#tried.atMs >= limits.renewalsMs;
  }

  /** Never rejects: the log's own uploads report a failing bucket, and a bucket may lock its files. */
  async write(timeline: string, writer: string, end: number, isLast: boolean): Promise<void> {
    const { archive, attempts, clock, keeps } = this.#context;
    const index = isLast ? end : Math.min(end, Math.max(this.#tried.index, this.known.at(-1)?.index ?? 0));
    const note = { index, keepMs: keeps.longestMs(this.known), writer };
    this.#tried = { index: end, atMs: clock.nowMs(), isLast };
    try {
      await attempts.once((signal) => noteEnd(archive, timeline, note, signal));
      this.#notedIndex = index;
      const older = this.known.filter((one) => one.index < index || (one.index === index && one.writer !== writer));
      this.known = [note];
      for (const one of older) await attempts.once((signal) => deleteEnd(archive, timeline, one, signal));
    } catch {
      // The next note takes this one's place.
    }
  }
}
