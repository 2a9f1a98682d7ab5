/**
 * The dates at which this member applied its revisions, to the second.
 *
 * The record is not replicated and not saved, so it is empty after a start or a snapshot. The member notes a date once a turn, and only
 * while it is up to date. Each second with a change takes one entry.
 */
import { countBelow } from '../model/search.js';

/** Number of entries at which the oldest quarter is dropped. A store that changes every second keeps at least 13 hours, in 1.5 MB. */
const ENTRIES_MAX = 65_536;

export class RevisionDates {
  /** Each entry's first and last revision, and its date in seconds since 1970. */
  readonly #firsts: number[] = [];
  readonly #lasts: number[] = [];
  readonly #seconds: number[] = [];

  /** Notes that the revisions from `first` to `last` were applied at `dateMs`. */
  note(first: number, last: number, dateMs: number): void {
    const second = Math.floor(dateMs / 1000);
    const newest = this.#lasts.length - 1;
    if (newest >= 0 && this.#seconds[newest] === second && this.#lasts[newest] === first - 1) {
      this.#lasts[newest] = last;
      return;
    }
    if (newest + 1 === ENTRIES_MAX) {
      for (const column of [this.#firsts, this.#lasts, this.#seconds]) column.splice(0, ENTRIES_MAX / 4);
    }
    this.#firsts.push(first);
    this.#lasts.push(last);
    this.#seconds.push(second);
  }

  /** Returns the revision's date in milliseconds since 1970, or undefined if it is not known. */
  dateOf(revision: number): number | undefined {
    const at = countBelow(this.#lasts.length, (index) => (this.#lasts[index] as number) < revision);
    return revision >= (this.#firsts[at] ?? Number.POSITIVE_INFINITY)
      ? 1000 * (this.#seconds[at] as number)
      : undefined;
  }

  /**
   * Returns the revision that was current at the end of the second of `dateMs`. The result is undefined if a revision without a date may
   * have been current. `latest` is the store's revision.
   */
  revisionAt(dateMs: number, latest: number): number | undefined {
    // The search is linear because the date may have been set back.
    const at = this.#seconds.findLastIndex((second) => 1000 * second <= dateMs);
    const revision = this.#lasts[at];
    return revision === (this.#firsts[at + 1] ?? latest + 1) - 1 ? revision : undefined;
  }
}
