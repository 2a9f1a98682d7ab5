/**
 * A set of key ranges with fast lookups: the ranges that a user's roles permit, or that a transaction deletes. The first lookup after a
 * change sorts and merges the ranges, so that lookups can use binary search. Speed matters because each put in a transaction is checked
 * against all ranges, and there may be thousands.
 */

import { countBelow } from '../model/search.js';
import type { Key, KeyRange } from '../model/types.js';
import { endOf } from './cursor.js';

/** The keys in [from, end). */
interface Interval {
  readonly from: Key;
  readonly end: Key;
}

/** The end of a range without an upper bound. A key has one byte per character, so every key is less than this string. */
const NO_END = '\u0100';

export class KeyRanges {
  #intervals: Interval[] = [];
  #isMerged = true;

  constructor(ranges: readonly KeyRange[] = []) {
    for (const range of ranges) this.add(range);
  }

  add(range: KeyRange): void {
    this.#push({ from: range.key, end: endOf(range) ?? NO_END });
  }

  addAll(other: KeyRanges): void {
    for (const interval of other.#intervals) this.#push(interval);
  }

  has(key: Key): boolean {
    return key < this.#endAt(key);
  }

  /** Whether every key of the range is in the set. For an inverted range, only the start key is checked. */
  covers(range: KeyRange): boolean {
    const end = this.#endAt(range.key);
    if (end === NO_END) return true;
    return range.key < end && (range.rangeEnd === undefined || (endOf(range) ?? NO_END) <= end);
  }

  /** Returns the end of the last interval that starts at or before `key`, or '' if there is none. No other interval can contain the key. */
  #endAt(key: Key): Key {
    this.#merge();
    const intervals = this.#intervals;
    const count = countBelow(intervals.length, (at) => (intervals[at] as Interval).from <= key);
    return count === 0 ? '' : (intervals[count - 1] as Interval).end;
  }

  #push(interval: Interval): void {
    if (interval.from >= interval.end) return;
    this.#intervals.push(interval);
    this.#isMerged = false;
  }

  #merge(): void {
    if (this.#isMerged) return;
    const sorted = this.#intervals.toSorted((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0));
    const merged: Interval[] = [];
    for (const interval of sorted) {
      const last = merged.at(-1);
      if (last === undefined || last.end < interval.from) merged.push(interval);
      else if (last.end < interval.end) merged[merged.length - 1] = { from: last.from, end: interval.end };
    }
    this.#intervals = merged;
    this.#isMerged = true;
  }
}
