/** Sums the memory that some of the unapplied log entries may take. Each entry counts until it is applied. */
import type { Memory } from './quota.js';

export class PendingMemory implements Memory {
  bytes = 0;
  heapBytes = 0;
  /** Each entry's part of the sum, in log order. */
  readonly #entries: (Memory & { readonly index: number })[] = [];

  add(index: number, { bytes, heapBytes }: Memory): void {
    this.#entries.push({ index, bytes, heapBytes });
    this.bytes += bytes;
    this.heapBytes += heapBytes;
  }

  /** Drops the entries that are applied, and those that were reserved but then not proposed. */
  release(applied: number, lastIndex: number): this {
    const entries = this.#entries;
    if (entries.length === 0) return this;
    let count = 0;
    for (; (entries[count]?.index ?? Number.POSITIVE_INFINITY) <= applied; count++) this.#subtract(entries[count]);
    // Each shift() would move all entries of a long array.
    if (count > 0) entries.splice(0, count);
    while ((entries.at(-1)?.index ?? 0) > lastIndex) this.#subtract(entries.pop());
    return this;
  }

  #subtract(entry: Memory | undefined): void {
    this.bytes -= entry?.bytes ?? 0;
    this.heapBytes -= entry?.heapBytes ?? 0;
  }
}
