/**
 * Tracks the memory held by queued messages across all connections. A buffer counts only once, however many streams
 * have queued it.
 */
export class QueuedMemory {
  bytes = 0;
  readonly #refCounts = new Map<ArrayBufferLike, number>();

  add({ buffer }: Uint8Array): void {
    const refCount = this.#refCounts.get(buffer) ?? 0;
    if (refCount === 0) this.bytes += buffer.byteLength;
    this.#refCounts.set(buffer, refCount + 1);
  }

  remove({ buffer }: Uint8Array): void {
    const refCount = (this.#refCounts.get(buffer) ?? 0) - 1;
    if (refCount > 0) {
      this.#refCounts.set(buffer, refCount);
      return;
    }
    this.#refCounts.delete(buffer);
    this.bytes -= buffer.byteLength;
  }
}
