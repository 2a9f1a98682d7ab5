/** Reads parts of a file at any position through one buffer, so that neighbouring parts cost one system call. */
import { readSync } from 'node:fs';
import { EtcdFileError } from './bolt-format.js';

const READ_AHEAD_BYTES = 16 * 1024;
/** Maximum size of one read. etcd's requests have 1.5 MiB by default, and it warns of a limit above 10 MiB. */
export const READ_BYTES_MAX: number = 64 * 1024 * 1024;

export class FileWindow {
  readonly bytes: number;
  readonly #descriptor: number;
  #buffer: Buffer = Buffer.allocUnsafeSlow(READ_AHEAD_BYTES);
  #start = 0;
  #end = 0;

  constructor(descriptor: number, bytes: number) {
    this.#descriptor = descriptor;
    this.bytes = bytes;
  }

  /** The result is valid until the next call. */
  read(position: number, length: number, aheadBytes: number = READ_AHEAD_BYTES): Buffer {
    if (position < this.#start || position + length > this.#end) this.#fill(position, length, aheadBytes);
    return this.#buffer.subarray(position - this.#start, position - this.#start + length);
  }

  #fill(position: number, length: number, aheadBytes: number): void {
    if (position + length > this.bytes) {
      throw new EtcdFileError(
        `the file is truncated: it has ${this.bytes} bytes, but refers to byte ${position + length}`,
      );
    }
    if (length > READ_BYTES_MAX) {
      throw new EtcdFileError(
        `a record of ${length} bytes at byte ${position} exceeds the limit of ${READ_BYTES_MAX} bytes`,
      );
    }

    const wanted = Math.min(Math.max(length, aheadBytes), this.bytes - position);
    if (wanted > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(Math.min(2 * wanted, READ_BYTES_MAX));
    this.#start = position;
    this.#end = position;
    while (this.#end < position + wanted) {
      const done = this.#end - position;
      const read = readSync(this.#descriptor, this.#buffer, done, wanted - done, this.#end);
      if (read === 0) throw new EtcdFileError('the file was truncated while it was being read');
      this.#end += read;
    }
  }
}
