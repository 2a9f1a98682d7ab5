/** The union of the key ranges that a user's roles permit, as sorted, disjoint ranges. */
import { endOf } from '../keyspace/cursor.js';
import type { Permission } from '../model/auth-types.js';

type Bounds = Pick<Permission, 'key' | 'rangeEnd'>;

/** Marks a range with no upper bound. */
const NO_END = undefined;

export class PermittedRanges {
  readonly #starts: string[] = [];
  readonly #ends: (string | typeof NO_END)[] = [];

  constructor(ranges: readonly Bounds[]) {
    for (const range of ranges.toSorted((one, other) => (one.key < other.key ? -1 : one.key > other.key ? 1 : 0))) {
      const last = this.#ends.length - 1;
      const lastEnd = this.#ends[last];
      const end = endOf(range);
      if (last >= 0 && (lastEnd === NO_END || range.key <= lastEnd)) {
        if (lastEnd !== NO_END && (end === NO_END || end > lastEnd)) this.#ends[last] = end;
      } else {
        this.#starts.push(range.key);
        this.#ends.push(end);
      }
    }
  }

  /** Whether every key in the range is permitted. For an inverted range, only the start key is checked. */
  covers(range: Bounds): boolean {
    const { key } = range;
    let low = 0;
    let high = this.#starts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#starts[middle] as string) <= key) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return false;
    const coveredTo = this.#ends[low - 1];
    if (coveredTo === NO_END) return true;
    if (range.rangeEnd === undefined) return key < coveredTo;
    const end = endOf(range);
    return key < coveredTo && end !== NO_END && end <= coveredTo;
  }
}
