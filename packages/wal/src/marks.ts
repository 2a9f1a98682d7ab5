/** Estimates how many bytes of log a restart would replay. For this purpose, it samples the log's last index once per 64 KiB written. */

export const MARK_SPACING_BYTES: number = 64 * 1024;

interface LogMark {
  /** Index of the last log entry when this sample was taken. */
  readonly index: number;
  /** Total bytes written to the log when this sample was taken. */
  readonly bytes: number;
}

export class LogMarks {
  /** Samples in ascending order of both log index and byte count. */
  #marks: LogMark[] = [];
  #bytes = 0;

  /** Records a write to the log. Takes the log's new last index and the size of the write. */
  add(index: number, bytes: number): void {
    // Drop the samples after `index`, because those entries have been overwritten.
    while (this.#marks.length > 0 && (this.#marks.at(-1) as LogMark).index > index) this.#marks.pop();
    this.#bytes += bytes;
    const last = this.#marks.at(-1);
    if (last === undefined || this.#bytes - last.bytes >= MARK_SPACING_BYTES) {
      this.#marks.push({ index, bytes: this.#bytes });
    }
  }

  bytesAfter(index: number): number {
    return this.#bytes - (this.#marks[this.#lastAt(index)]?.bytes ?? 0);
  }

  /** Drops old samples. Lookups at or above the given index still work afterwards. */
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
      if ((this.#marks[middle] as LogMark).index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
