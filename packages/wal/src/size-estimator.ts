/**
 * Estimates how many bytes of log a restart would replay. For this purpose, it samples the log's last index once per
 * 64 KiB written.
 */

export const SAMPLE_SPACING_BYTES: number = 64 * 1024;

interface SizeSample {
  /** Index of the last log entry when this sample was taken. */
  readonly index: number;
  /** Total bytes written to the log when this sample was taken. */
  readonly bytes: number;
}

export class LogSizeEstimator {
  /** Samples in ascending order of both log index and byte count. */
  #samples: SizeSample[] = [];
  #bytes = 0;

  /** Records a write to the log. Takes the log's new last index and the size of the write. */
  add(index: number, bytes: number): void {
    // Drop the samples after `index`, because those entries have been overwritten.
    while (this.#samples.length > 0 && (this.#samples.at(-1) as SizeSample).index > index) this.#samples.pop();
    this.#bytes += bytes;
    const last = this.#samples.at(-1);
    if (last === undefined || this.#bytes - last.bytes >= SAMPLE_SPACING_BYTES) {
      this.#samples.push({ index, bytes: this.#bytes });
    }
  }

  bytesAfter(index: number): number {
    return this.#bytes - (this.#samples[this.#lastAt(index)]?.bytes ?? 0);
  }

  /** Drops old samples. Lookups at or above the given index still work afterwards. */
  release(index: number): void {
    const keep = this.#lastAt(index);
    if (keep > 0) this.#samples = this.#samples.slice(keep);
  }

  /** Array position of the last sample whose log index is at most `index`; -1 if there is none. */
  #lastAt(index: number): number {
    let low = 0;
    let high = this.#samples.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#samples[middle] as SizeSample).index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
