/**
 * Tracks the exponentially weighted average duration of writes, to decide whether the main thread may block on the disk
 * (docs/internals/decisions/one-request-at-a-time.md).
 *
 * A failing disk usually becomes slow before it hangs. The rising average then moves writes off the main thread, before
 * a hang can block that thread.
 */

/**
 * The disk counts as quick if its average write takes fewer milliseconds than this. Only a quick disk may block the
 * main thread.
 */
const QUICK_WRITE_MS = 0.4;

/** Assumed write duration in milliseconds, until the first write has been measured. */
const INITIAL_AVERAGE_MS = 10;
const SAMPLE_WEIGHT: number = 1 / 16;

export interface WriteLatency {
  /** Adds the duration of one write. */
  add(milliseconds: number): void;
  readonly isQuick: boolean;
}

export class AverageWriteLatency implements WriteLatency {
  #averageMs = INITIAL_AVERAGE_MS;

  add(milliseconds: number): void {
    this.#averageMs += (milliseconds - this.#averageMs) * SAMPLE_WEIGHT;
  }

  get isQuick(): boolean {
    return this.#averageMs < QUICK_WRITE_MS;
  }
}
