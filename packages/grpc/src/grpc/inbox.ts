/**
 * Buffers received bytes that cannot be delivered yet, because the message is incomplete or the call is paused. The
 * buffer grows only as bytes arrive, so a client cannot force a large allocation by announcing a large message.
 */

const CAPACITY_BYTES_MIN = 512;

export class Inbox {
  buffer: Buffer = Buffer.alloc(0);
  /** The buffered bytes start at offset `from` and end before offset `to`. */
  from = 0;
  to = 0;

  /** Returns the capacity that the buffer will have after appending this many bytes. */
  capacityFor(bytes: number): number {
    const needed = this.to - this.from + bytes;
    if (needed <= this.buffer.length) return this.buffer.length;
    return Math.max(needed, Math.min(2 * this.buffer.length, needed + needed / 2), CAPACITY_BYTES_MIN);
  }

  append(bytes: Buffer, start: number, end: number): void {
    const capacity = Math.ceil(this.capacityFor(end - start));
    if (capacity > this.buffer.length) {
      const larger = Buffer.allocUnsafeSlow(capacity);
      this.buffer.copy(larger, 0, this.from, this.to);
      this.#resetOffsets(larger);
    } else if (this.buffer.length - this.to < end - start) {
      this.buffer.copy(this.buffer, 0, this.from, this.to);
      this.#resetOffsets(this.buffer);
    }
    this.to += bytes.copy(this.buffer, this.to, start, end);
  }

  #resetOffsets(buffer: Buffer): void {
    this.to -= this.from;
    this.from = 0;
    this.buffer = buffer;
  }
}
