/** Maps log indexes to byte offsets, with one sample per 64 KiB, to estimate how much a restart would replay. */

export const MARK_SPACING_BYTES: number = 64 * 1024;

interface Mark {
  /** The log's last index at the moment when `bytes` bytes had been written in total. */
  readonly index: number;
  readonly bytes: number;
}

export class LogMarks {
  /** Sorted by both `index` and `bytes`. */
  #marks: Mark[] = [];
  #bytes = 0;

  /** Accounts for a write of `bytes` bytes, after which the log's last index is `index`. */
  add(index: number, bytes: number): void {
    // Drop the samples after `index`, because those entries have been overwritten.
    while (this.#marks.length > 0 && (this.#marks.at(-1) as Mark).index > index) this.#marks.pop();
    this.#bytes += bytes;
    const last = this.#marks.at(-1);
    if (last === undefined || this.#bytes - last.bytes >= MARK_SPACING_BYTES) {
      this.#marks.push({ index, bytes: this.#bytes });
    }
  }

  bytesAfter(index: number): number {
    return this.#bytes - (this.#marks[this.#lastAt(index)]?.bytes ?? 0);
  }

  /** Drops the samples that are needed only for lookups below `index`. */
  release(index: number): void {
    const keep = this.#lastAt(index);
    if (keep > 0) this.#marks = this.#marks.slice(keep);
  }

  /** Array position of the last sample whose log index is at most `index`; -1 if there is none. */
  #lastAt(index: number): number {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle] as Mark).index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
