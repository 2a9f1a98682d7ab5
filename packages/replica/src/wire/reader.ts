/**
 * Reads the fields of one frame. The reader is strict, so that it detects corruption or a version mismatch as soon as the frame arrives.
 * An integer has only one valid encoding, a flag must be 0 or 1, and end() rejects trailing bytes.
 *
 * A corrupt length cannot cause a huge allocation: byte ranges are views into the frame, and counts are checked against the bytes left.
 */

import type { Platform } from '@quorate/store';
import { readU32, readVarint, VARINT_TRUNCATED, varintBytes } from '@quorate/store/bytes/integers';
import { WireError } from './error.js';

export class ByteReader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get remainingBytes(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    const value = this.#bytes[this.#offset];
    if (value === undefined) throw new WireError('frame ends early');
    this.#offset += 1;
    return value;
  }

  flag(): boolean {
    const value = this.u8();
    if (value > 1) throw new WireError(`flag is ${value}`);
    return value === 1;
  }

  u32(): number {
    return readU32(this.#bytes, this.#advance(4));
  }

  varint(): number {
    const value = readVarint(this.#bytes, this.#offset, this.#bytes.length);
    if (value < 0) {
      throw new WireError(
        value === VARINT_TRUNCATED ? 'frame ends early' : 'integer is not a safe one in its shortest form',
      );
    }
    this.#offset += varintBytes(value);
    return value;
  }

  /** Reads an item count. Throws if the remaining bytes cannot hold that many items, so the count is safe to use as an allocation size. */
  count(itemBytesMin: number, what: string): number {
    const count = this.varint();
    if (count * itemBytesMin > this.remainingBytes) {
      throw new WireError(`${count} ${what} do not fit into ${this.remainingBytes} bytes`);
    }
    return count;
  }

  /** A view of the next `length` bytes. */
  view(length: number): Uint8Array {
    const start = this.#advance(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** A view of all remaining bytes. */
  rest(): Uint8Array {
    return this.view(this.remainingBytes);
  }

  /** Reads a length-prefixed latin1 string. `what` names the field in error messages. */
  shortString(platform: Platform, bytesMax: number, what: string): string {
    const length = this.varint();
    if (length > bytesMax) throw new WireError(`length of ${what} is ${length}, at most ${bytesMax} is allowed`);
    const start = this.#advance(length);
    return length === 0 ? '' : platform.latin1(this.#bytes, start, start + length);
  }

  /** Throws unless every byte has been read. */
  end(): void {
    if (this.remainingBytes > 0) throw new WireError(`${this.remainingBytes} bytes too many in the frame`);
  }

  #advance(length: number): number {
    const start = this.#offset;
    if (length > this.remainingBytes) throw new WireError('frame ends early');
    this.#offset = start + length;
    return start;
  }
}
