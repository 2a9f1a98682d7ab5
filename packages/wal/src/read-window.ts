/**
 * Reads a file sequentially through a buffer. The buffer is reused if the Disk implementation can read into existing
 * memory.
 */
import type { Disk } from '@quorate/io';

/** Number of bytes read at once. */
export const READ_WINDOW_BYTES: number = 1024 * 1024;

export class ReadWindow {
  readonly #disk: Pick<Disk, 'read'>;
  readonly #path: string;
  #bytes: Uint8Array = new Uint8Array(0);
  #offset = 0;
  #memory: Uint8Array | undefined;

  constructor(disk: Pick<Disk, 'read'>, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** Returns `length` bytes from `offset`, or fewer if the file ends first. The result is valid until the next call. */
  bytes(offset: number, length: number): Uint8Array {
    if (offset < this.#offset || offset + length > this.#offset + this.#bytes.length) {
      // The buffer can be overwritten, because the results of earlier calls are no longer valid.
      this.#bytes = this.#disk.read(this.#path, offset, Math.max(length, READ_WINDOW_BYTES), this.#memory);
      this.#offset = offset;
      if (this.#bytes.length > (this.#memory?.length ?? 0)) this.#memory = this.#bytes;
    }
    const from = offset - this.#offset;
    return this.#bytes.subarray(from, from + length);
  }
}
