/** Tracks the memory held by queued messages across all connections. A buffer counts only once, however many streams have queued it. */
export class QueuedMemory {
  bytes = 0;
  readonly #users = new Map<ArrayBufferLike, number>();

  add({ buffer }: Uint8Array): void {
    const users = this.#users.get(buffer) ?? 0;
    if (users === 0) this.bytes += buffer.byteLength;
    this.#users.set(buffer, users + 1);
  }

  remove({ buffer }: Uint8Array): void {
    const users = (this.#users.get(buffer) ?? 0) - 1;
    if (users > 0) {
      this.#users.set(buffer, users);
      return;
    }
    this.#users.delete(buffer);
    this.bytes -= buffer.byteLength;
  }
}
