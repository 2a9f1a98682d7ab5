/**
 * Copies many short byte ranges out of large arrays, such as the store's memory blocks and the chunks of a snapshot.
 */

export class Copier {
  /**
   * The most recent source array and its ArrayBuffer. The buffer is cached because reading `source.buffer` calls into
   * C++, which costs as much as a short copy.
   */
  #source: Uint8Array | undefined;
  #buffer: ArrayBufferLike = new ArrayBuffer(0);

  /** Copies `length` bytes, starting at `start` in `source`, to `offset` in `into`. */
  copy(source: Uint8Array, start: number, length: number, into: Uint8Array, offset: number): void {
    if (source !== this.#source) {
      this.#source = source;
      this.#buffer = source.buffer;
    }
    into.set(new Uint8Array(this.#buffer, source.byteOffset + start, length), offset);
  }
}
