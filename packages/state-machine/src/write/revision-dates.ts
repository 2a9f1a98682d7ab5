/**
 * The wall-clock times of the revisions in the history, to the second. They are part of the replicated state from
 * cluster version 6 on.
 *
 * The leader puts its wall-clock time into the log before the first write of each second. An entry here holds that
 * second and the store's revision at that point. The revisions after it, up to the next entry's revision, were made in
 * that second. Earlier revisions have no known time.
 *
 *     snapshot   for each entry, oldest first: revision varint | second varint,
 *                both as the difference from the entry before
 */
import { VARINT_BYTES_MAX } from '@quorate/common/integers';
import { ByteWriter, FieldReader, StoreCodecError } from '../bytes/bytes.js';
import type { Platform } from '../model/platform.js';
import { countBelow } from '../model/search.js';

/**
 * Number of entries at which the oldest quarter is dropped. A store that changes every second keeps at least 27 hours,
 * in 2 MB.
 */
const ENTRIES_MAX = 131_072;
/** The last second of the year 9999. */
const SECOND_MAX = 253_402_300_799;

/**
 * The entries, as two columns. Seconds count from 1970. Both columns ascend; only the first two entries may have the
 * same revision.
 */
export interface DateColumns {
  readonly revisions: readonly number[];
  readonly seconds: readonly number[];
}

export const NO_DATE_ENTRIES: DateColumns = { revisions: [], seconds: [] };

/** The read-only part of RevisionDates. */
export type ReadonlyRevisionDates = Pick<
  RevisionDates,
  'dateOf' | 'revisionAt' | 'earliestMs' | 'latestMs' | 'doubtOf'
>;

/**
 * Evidence of clock skew: a clock showed the second `from` when revisions already had the later time `until`. Revisions
 * with a time between the two may be older than recorded.
 */
export interface ClockSkew {
  readonly from: number;
  readonly until: number;
}

export class RevisionDates {
  readonly #revisions: number[];
  readonly #seconds: number[];
  /**
   * Observed clock skews, in ascending order. They are local to this member, and not part of the replicated state or of
   * a snapshot.
   */
  #skews: ClockSkew[] = [];

  constructor({ revisions, seconds }: DateColumns = NO_DATE_ENTRIES) {
    this.#revisions = [...revisions];
    this.#seconds = [...seconds];
  }

  /** A copy of the entries. */
  get entries(): DateColumns {
    return { revisions: this.#revisions.slice(), seconds: this.#seconds.slice() };
  }

  /** The earliest wall-clock time that revisionAt() can resolve, or undefined if there are no entries. */
  get earliestMs(): number | undefined {
    const [first] = this.#seconds;
    return first === undefined ? undefined : 1000 * (first + 1);
  }

  /** The wall-clock time that the next revision would get, or undefined if there are no entries. */
  get latestMs(): number | undefined {
    const last = this.#seconds.at(-1);
    return last === undefined ? undefined : 1000 * last;
  }

  /**
   * Records that the next revisions are made in `second`. Times never go back: an earlier second leaves the latest in
   * effect.
   */
  record(
    second: number,
    { revision, compactRevision }: { readonly revision: number; readonly compactRevision: number },
  ): void {
    const [revisions, seconds] = [this.#revisions, this.#seconds];
    const latest = seconds.at(-1) ?? -1;
    if (second === latest || second > SECOND_MAX) return;

    if (second < latest) {
      // Accept the earlier time once a compaction has passed the last recorded one. Otherwise a clock that was far
      // ahead would determine all times forever.
      this.clockShows(second);
      if ((revisions.at(-1) as number) >= compactRevision) return;
      this.clear();
    } else if (revisions.length > 1 && revisions.at(-1) === revision) {
      revisions.pop();
      seconds.pop();
    } else if (revisions.length === ENTRIES_MAX) {
      this.#dropOldest(ENTRIES_MAX / 4);
    }

    revisions.push(revision);
    seconds.push(second);
  }

  /**
   * Records a clock skew if `second` is before the latest entry. One second of difference is ignored, because clocks do
   * not tick together.
   */
  clockShows(second: number): void {
    const until = this.#seconds.at(-1) ?? -1;
    if (second >= until - 1) return;
    let from = second;
    while ((this.#skews.at(-1)?.until ?? -1) >= from) from = Math.min(from, (this.#skews.pop() as ClockSkew).from);
    this.#skews.push({ from, until });
  }

  /** Returns the clock skew that makes this time unreliable, if this member has seen one. */
  doubtOf(dateMs: number): ClockSkew | undefined {
    return this.#skews.find(({ from, until }) => 1000 * from < dateMs && dateMs <= 1000 * until);
  }

  /** Drops the times of the revisions before `compactRevision`. */
  compacted(compactRevision: number): void {
    this.#dropOldest(Math.max(0, this.#entryOf(compactRevision)));
  }

  clear(): void {
    this.#dropOldest(this.#seconds.length);
  }

  /**
   * Returns the start of the second in which the revision was made, in milliseconds since 1970, or undefined if that is
   * not known.
   */
  dateOf(revision: number): number | undefined {
    const second = this.#seconds[this.#entryOf(revision)];
    return second === undefined ? undefined : 1000 * second;
  }

  /**
   * Returns the revision that was current when the second of `dateMs` began, so no later change is included. The result
   * is undefined before `earliestMs`. `latest` is the store's revision.
   */
  revisionAt(dateMs: number, latest: number): number | undefined {
    const second = Math.floor(dateMs / 1000);
    const earlier = countBelow(this.#seconds.length, (at) => (this.#seconds[at] as number) < second);
    return earlier === 0 ? undefined : (this.#revisions[earlier] ?? latest);
  }

  /** The index of the entry that holds the revision's time, or -1. */
  #entryOf(revision: number): number {
    return countBelow(this.#revisions.length, (at) => (this.#revisions[at] as number) < revision) - 1;
  }

  #dropOldest(count: number): void {
    this.#revisions.splice(0, count);
    this.#seconds.splice(0, count);
    this.#skews = this.#skews.filter(({ until }) => until >= (this.#seconds[0] ?? Number.POSITIVE_INFINITY));
  }
}

export function encodeDates(platform: Platform, { revisions, seconds }: DateColumns): Uint8Array {
  const writer = new ByteWriter(platform, 2 * VARINT_BYTES_MAX * revisions.length);
  for (let at = 0; at < revisions.length; at++) {
    writer.varint((revisions[at] as number) - (revisions[at - 1] ?? 0));
    writer.varint((seconds[at] as number) - (seconds[at - 1] ?? 0));
  }
  return writer.finish();
}

/**
 * Decodes the dates of a snapshot that was taken at `storeRevision`. Throws a StoreCodecError for entries that no store
 * could have.
 */
export function decodeDates(platform: Platform, bytes: Uint8Array, storeRevision: number): DateColumns {
  const reader = new FieldReader(platform, bytes, 0, bytes.length);
  const revisions: number[] = [];
  const seconds: number[] = [];

  // Check for a truncated varint here, because a StoreTruncatedError would make the snapshot reader wait for more
  // bytes.
  if ((bytes.at(-1) ?? 0) >= 0x80) throw new StoreCodecError('revision timestamps are truncated');
  while (reader.remaining > 0) {
    const revision = reader.varint() + (revisions.at(-1) ?? 0);
    const second = reader.remaining > 0 ? reader.varint() + (seconds.at(-1) ?? 0) : Number.POSITIVE_INFINITY;
    const isRepeated = second === seconds.at(-1) || (revisions.length > 1 && revision === revisions.at(-1));
    if (isRepeated || revision > storeRevision || second > SECOND_MAX || revisions.length === ENTRIES_MAX) {
      throw new StoreCodecError('revision timestamps are out of order');
    }

    revisions.push(revision);
    seconds.push(second);
  }
  return { revisions, seconds };
}
