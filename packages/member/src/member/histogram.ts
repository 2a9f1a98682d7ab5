/** A cumulative histogram of durations in seconds. */
import type { HistogramSnapshot } from './interface/metrics.js';

/** Returns `length` exponential bucket bounds, starting at `first` and doubling each time. */
export function exponentialBuckets(first: number, length: number): readonly number[] {
  return Array.from({ length }, (_, i) => first * 2 ** i);
}

/** 1 ms to 8.192 s, as in etcd's disk metrics. */
const SYNC_BOUNDS_SECONDS = exponentialBuckets(0.001, 14);

export class Histogram {
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;

  constructor(bounds: readonly number[] = SYNC_BOUNDS_SECONDS) {
    this.#bounds = bounds;
    this.#counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  /** Records `count` observations of the same duration. */
  observe(seconds: number, count = 1): void {
    let bucket = 0;
    while (bucket < this.#bounds.length && seconds > (this.#bounds[bucket] as number)) bucket += 1;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count;
    this.#sum += seconds * count;
  }

  snapshot(): HistogramSnapshot {
    let total = 0;
    const cumulative = this.#counts.map((count) => {
      total += count;
      return total;
    });
    return { bounds: this.#bounds, cumulative, sum: this.#sum };
  }
}
