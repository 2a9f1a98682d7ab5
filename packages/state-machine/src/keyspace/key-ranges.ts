/**
 * A set of key ranges with fast lookups: the ranges that a user's roles permit, or that a transaction deletes. The
 * first lookup after a change sorts and merges the ranges, so that lookups can use binary search. Speed matters because
 * each put in a transaction is checked against all ranges, and there may be thousands.
 */

import { countBelow } from '../model/search.js';
import type { Key, KeyRange } from '../model/types.js';
import { EVERY_KEY_FROM, endOf } from './cursor.js';

/** The keys in [from, end). */
export interface Interval {
  readonly from: Key;
  readonly end: Key;
}

/**
 * The end of a range without an upper bound. A key has one byte per character, so every key is less than this string.
 */
const NO_END = '\u0100';

/** Returns the interval of the keys that begin with `prefix`. */
export function prefixInterval(prefix: Key): Interval {
  let length = prefix.length;
  while (prefix[length - 1] === '\xff') length--;
  const end =
    length === 0 ? NO_END : prefix.slice(0, length - 1) + String.fromCharCode(prefix.charCodeAt(length - 1) + 1);
  return { from: prefix, end };
}

export function keyInterval(key: Key): Interval {
  return { from: key, end: `${key}\0` };
}

export function intervalOf(range: KeyRange): Interval {
  return { from: range.key, end: endOf(range) ?? NO_END };
}

export function keyRangeOf({ from, end }: Interval): KeyRange {
  return { key: from, rangeEnd: end === NO_END ? EVERY_KEY_FROM : end };
}

export class KeyRanges {
  #intervals: Interval[] = [];
  /** Number of leading intervals that are sorted and disjoint. */
  #mergedCount = 0;

  constructor(ranges: readonly KeyRange[] = []) {
    for (const range of ranges) this.add(range);
  }

  /** Adds the smaller set to the larger one, and returns that. */
  static union(one: KeyRanges, other: KeyRanges): KeyRanges {
    if (one.#intervals.length < other.#intervals.length) return KeyRanges.union(other, one);
    one.addAll(other);
    return one;
  }

  get isEmpty(): boolean {
    return this.#intervals.length === 0;
  }

  /** Number of disjoint ranges. */
  get size(): number {
    this.#merge();
    return this.#intervals.length;
  }

  add(range: KeyRange): void {
    this.#push(intervalOf(range));
  }

  addAll(other: KeyRanges): void {
    for (const interval of other.#intervals) this.#push(interval);
  }

  /** Adds every key that consists of `prefix` and a key of `other`. */
  addPrefixed(prefix: Key, other: KeyRanges): void {
    for (const { from, end } of other.#intervals) {
      this.#push({ from: prefix + from, end: end === NO_END ? prefixInterval(prefix).end : prefix + end });
    }
  }

  /** Whether any key of the range is in the set. */
  overlaps(range: KeyRange): boolean {
    this.#merge();
    const intervals = this.#intervals;
    const end = endOf(range) ?? NO_END;
    const next = intervals[countBelow(intervals.length, (at) => (intervals[at] as Interval).end <= range.key)];
    return next !== undefined && next.from < end && range.key < end;
  }

  /** Returns the parts of an interval that are in the set, sorted. */
  within({ from, end }: Interval): Interval[] {
    this.#merge();
    const intervals = this.#intervals;
    const first = countBelow(intervals.length, (at) => (intervals[at] as Interval).end <= from);
    const after = countBelow(intervals.length, (at) => (intervals[at] as Interval).from < end);
    return intervals
      .slice(first, after)
      .map((part) => ({ from: part.from < from ? from : part.from, end: part.end < end ? part.end : end }));
  }

  has(key: Key): boolean {
    return key < this.endAt(key);
  }

  /** Whether every key of the range is in the set. For an inverted range, only the start key is checked. */
  covers(range: KeyRange): boolean {
    const end = this.endAt(range.key);
    if (end === NO_END) return true;
    return range.key < end && (range.rangeEnd === undefined || (endOf(range) ?? NO_END) <= end);
  }

  /**
   * Returns the end of the last interval that starts at or before `key`, or '' if there is none. No other interval can
   * contain the key.
   */
  endAt(key: Key): Key {
    this.#merge();
    const intervals = this.#intervals;
    const count = countBelow(intervals.length, (at) => (intervals[at] as Interval).from <= key);
    return count === 0 ? '' : (intervals[count - 1] as Interval).end;
  }

  #push(interval: Interval): void {
    if (interval.from >= interval.end) return;
    this.#intervals.push(interval);
  }

  #merge(): void {
    if (this.#intervals.length === this.#mergedCount) return;
    // Validating nested transactions alternates between adding and looking up, and a sort each time would take
    // quadratic time.
    if (this.#intervals.length < 2 * this.#mergedCount) {
      for (const added of this.#intervals.splice(this.#mergedCount)) this.#insert(added);
    } else this.#sort();
    this.#mergedCount = this.#intervals.length;
  }

  #insert({ from, end }: Interval): void {
    const intervals = this.#intervals;
    const first = countBelow(intervals.length, (at) => (intervals[at] as Interval).end < from);
    const after = countBelow(intervals.length, (at) => (intervals[at] as Interval).from <= end);
    const [low = from, high = end] = first < after ? [intervals[first]?.from, intervals[after - 1]?.end] : [];
    intervals.splice(first, after - first, { from: low < from ? low : from, end: high > end ? high : end });
  }

  #sort(): void {
    const sorted = this.#intervals.toSorted((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0));
    const merged: Interval[] = [];
    for (const interval of sorted) {
      const last = merged.at(-1);
      if (last === undefined || last.end < interval.from) merged.push(interval);
      else if (last.end < interval.end) merged[merged.length - 1] = { from: last.from, end: interval.end };
    }
    this.#intervals = merged;
  }
}
