/**
 * Counts the memory of pinned versions: compacted versions that the sweep has kept only because a reader can read them
 * (readers.ts).
 */
import type { Version } from './versions.js';

const PAGE_BITS = 12;

export class Pins {
  /** Bytes of the pinned versions, and of deleted keys that have no other versions. */
  bytes = 0;
  /** The part of `bytes` that is on the JavaScript heap. */
  heapBytes = 0;
  /** Bytes of compacted entries that the change index retains for readers. Not part of `bytes`. */
  indexBytes = 0;
  /**
   * Two integers for each row of the table of versions: the row's part of `bytes` and of `heapBytes`. Grouped in pages,
   * on demand.
   */
  #pages: (Int32Array | undefined)[] = [];

  /** Sets the bytes that a version pins. Zero unpins the version. */
  set(version: Version, bytes: number, heapBytes: number): void {
    const row = version >>> 1;
    let page = this.#pages[row >>> PAGE_BITS];
    if (page === undefined) {
      if (bytes === 0) return;
      page = new Int32Array(2 << PAGE_BITS);
      this.#pages[row >>> PAGE_BITS] = page;
    }
    const at = 2 * (row % (1 << PAGE_BITS));
    this.bytes += bytes - (page[at] as number);
    this.heapBytes += heapBytes - (page[at + 1] as number);
    page[at] = bytes;
    page[at + 1] = heapBytes;
    if (this.bytes === 0) this.#pages = [];
  }
}
