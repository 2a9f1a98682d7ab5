/** Copies many short runs of bytes out of large arrays, such as slabs and chunks of a snapshot. */

export class Copier {
  /** The last source, and its buffer. The getter `buffer` calls into C++, which takes as long as a short copy. */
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
