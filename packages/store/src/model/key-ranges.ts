/**
 * A set of key ranges with fast lookups. The first lookup after a change sorts and merges the ranges, so that lookups can use binary
 * search. Speed matters because each put in a transaction is checked against all of the transaction's deletes, and there may be
 * thousands.
 */
import type { Key, KeyRange } from './types.js';

/** The keys in [from, end). */
interface Interval {
  readonly from: Key;
  readonly end: Key;
}

export class KeyRanges {
  #intervals: Interval[] = [];
  #isMerged = true;

  /** Adds a single key or a range with an end. */
  add({ key, rangeEnd }: KeyRange): void {
    // Appending a zero byte to a key gives the next possible key.
    this.#push({ from: key, end: rangeEnd ?? `${key}\0` });
  }

  addAll({ intervals }: KeyRanges): void {
    for (const interval of intervals) this.#push(interval);
  }

  get intervals(): readonly Interval[] {
    return this.#intervals;
  }

  has(key: Key): boolean {
    this.#merge();
    let low = 0;
    let high = this.#intervals.length;
    // Find the first interval that starts after the key: only the one before it can contain the key.
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#intervals[middle] as Interval).from <= key) low = middle + 1;
      else high = middle;
    }
    const before = this.#intervals[low - 1];
    return before !== undefined && key < before.end;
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
