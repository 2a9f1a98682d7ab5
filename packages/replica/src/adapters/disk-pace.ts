/**
 * Tracks the average write latency, to decide whether blocking writes on the main thread are acceptable (docs/decisions/0004). A failing
 * disk usually slows down before it hangs, so blocking writes have stopped by then.
 */

/** A disk counts as quick if its average write takes less than this many milliseconds. */
const QUICK_WRITE_MS = 1;
/** Minimum number of measured writes before a disk can count as quick. */
const WRITES_MIN = 3;
const WRITES_AVERAGED = 16;

export interface Pace {
  /** Adds the duration of one write. */
  add(milliseconds: number): void;
  readonly isQuick: boolean;
}

export class DiskPace implements Pace {
  #averageMs = 0;
  #writes = 0;

  add(milliseconds: number): void {
    this.#writes = Math.min(this.#writes + 1, WRITES_AVERAGED);
    this.#averageMs += (milliseconds - this.#averageMs) / this.#writes;
  }

  get isQuick(): boolean {
    return this.#writes >= WRITES_MIN && this.#averageMs < QUICK_WRITE_MS;
  }
}
