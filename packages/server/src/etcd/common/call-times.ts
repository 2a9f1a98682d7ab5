/**
 * Records call durations for several etcd metrics that have different bucket bounds. One histogram with the union of
 * all those bounds serves every metric without loss of precision.
 */
import type { HistogramSnapshot } from '@quorate/member';

function exponentialBuckets(first: number, length: number): readonly number[] {
  return Array.from({ length }, (_, i) => first * 2 ** i);
}

/** The bucket bounds of etcd's histograms, in seconds. */
export const CALL_BOUNDS: Readonly<
  Record<'handling' | 'request' | 'range' | 'hash' | 'snapshot' | 'defrag', readonly number[]>
> = {
  handling: [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  request: exponentialBuckets(0.001, 14),
  range: exponentialBuckets(0.0001, 20),
  hash: exponentialBuckets(0.01, 15),
  snapshot: exponentialBuckets(0.01, 17),
  defrag: exponentialBuckets(0.1, 13),
};

const EVERY_BOUND: readonly number[] = [...new Set(Object.values(CALL_BOUNDS).flat())].toSorted((a, b) => a - b);

export class CallTimes {
  /**
   * Number of calls in each bucket, not cumulative. There is one bucket for each bound in EVERY_BOUND, and a last one
   * for +Inf.
   */
  readonly #counts = new Float64Array(EVERY_BOUND.length + 1);
  #sum = 0;

  observe(seconds: number): void {
    let from = 0;
    let to = EVERY_BOUND.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if (seconds > (EVERY_BOUND[middle] as number)) from = middle + 1;
      else to = middle;
    }
    this.#counts[from] = (this.#counts[from] as number) + 1;
    this.#sum += seconds;
  }

  /** Returns the histogram for the given bucket bounds, which must be one of the lists in CALL_BOUNDS. */
  histogramFor(bounds: readonly number[]): HistogramSnapshot {
    const cumulative: number[] = [];
    let total = 0;
    for (const [index, count] of this.#counts.entries()) {
      total += count;
      if (EVERY_BOUND[index] === bounds[cumulative.length] || index === EVERY_BOUND.length) cumulative.push(total);
    }
    return { bounds, cumulative, sum: this.#sum };
  }
}

/** Adds two histograms with the same bounds. */
export function addHistograms(one: HistogramSnapshot, other: HistogramSnapshot): HistogramSnapshot {
  const cumulative = one.cumulative.map((count, index) => count + (other.cumulative[index] ?? 0));
  return { bounds: one.bounds, cumulative, sum: one.sum + other.sum };
}
