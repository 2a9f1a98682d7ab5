/**
 * Collects the chunks of a body in one buffer, which doubles in size when it is full. Keeping a list of chunks instead
 * would waste memory: each chunk costs about 100 bytes, and a client could send one byte at a time. A body that arrives
 * as a single chunk is not copied.
 */
export class GatheredBytes {
  #singleChunk: Uint8Array | undefined;
  #buffer: Buffer = EMPTY_BUFFER;
  #bytes = 0;

  get length(): number {
    return this.#bytes;
  }

  push(piece: Uint8Array): void {
    const bytes = this.#bytes + piece.length;
    if (this.#bytes === 0) this.#singleChunk = piece;
    else {
      if (bytes > this.#buffer.length) this.#grow(bytes);
      this.#buffer.set(piece, this.#bytes);
    }
    this.#bytes = bytes;
  }

  /** Returns the collected bytes and resets the collector. Later writes do not modify the returned buffer. */
  take(): Buffer {
    const whole = this.#singleChunk ?? this.#buffer;
    const taken = Buffer.from(whole.buffer, whole.byteOffset, this.#bytes);
    this.#singleChunk = undefined;
    this.#buffer = EMPTY_BUFFER;
    this.#bytes = 0;
    return taken;
  }

  #grow(bytes: number): void {
    const grown = Buffer.allocUnsafeSlow(Math.max(bytes, 2 * this.#bytes, CAPACITY_BYTES_MIN));
    grown.set(this.#singleChunk ?? this.#buffer.subarray(0, this.#bytes));
    this.#singleChunk = undefined;
    this.#buffer = grown;
  }
}

const EMPTY_BUFFER: Buffer = Buffer.alloc(0);
const CAPACITY_BYTES_MIN = 1024;
