/** Sums up requests by a name that callers choose, in bounded memory. */
import type { LoadAmounts, LoadRow } from '@quorate/member/serving';

export const ROWS_MAX = 1000;
/** A full table keeps this many of its largest rows for each measure. */
const ROWS_KEPT = 150;
export const MEASURES = ['requests', 'bytes', 'milliseconds'] as const;

export type Sums = { -readonly [Measure in keyof LoadAmounts]: number };

export function noLoad(): Sums {
  return { requests: 0, bytes: 0, milliseconds: 0 };
}

export function addTo(sums: Sums, { requests, bytes, milliseconds }: LoadAmounts): void {
  sums.requests += requests;
  sums.bytes += bytes;
  sums.milliseconds += milliseconds;
}

export class LoadTable {
  #rows = new Map<string, Sums & LoadRow>();

  get size(): number {
    return this.#rows.size;
  }

  /**
   * A full table forgets its small rows instead of refusing new names, so that a flood of names cannot hide a later
   * heavy caller.
   */
  add(name: string, amounts: LoadAmounts): void {
    let row = this.#rows.get(name);
    if (row === undefined) {
      if (this.#rows.size >= ROWS_MAX) this.#rows = new Map(this.largest(ROWS_KEPT).map((kept) => [kept.name, kept]));
      row = { name, requests: 0, bytes: 0, milliseconds: 0 };
      this.#rows.set(name, row);
    }
    addTo(row, amounts);
  }

  /** Returns the rows that are among the `count` largest by any measure, ordered by their requests. */
  largest(count: number): readonly LoadRow[] {
    const rows = [...this.#rows.values()];
    const chosen = MEASURES.flatMap((measure) =>
      rows.toSorted((one, other) => other[measure] - one[measure]).slice(0, count),
    );
    return [...new Set(chosen)];
  }
}
