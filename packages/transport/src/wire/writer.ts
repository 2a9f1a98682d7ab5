/**
 * Writes the fields of frames into shared buffers (slabs). A control frame takes only a few dozen bytes, so one slab
 * holds hundreds of frames. take() returns a view that is never written to again.
 *
 * The writer throws a RangeError for a value that it cannot encode: an unsafe integer, or a string that is too long or
 * not latin1. Such a value is a bug in the caller.
 */

import { VARINT_BYTES_MAX, writeU32, writeVarint } from '@quorate/common/integers';
import type { Platform } from '@quorate/state-machine';

/** Size of each shared output buffer (slab). A larger buffer is allocated if one frame's fields need more room. */
const SLAB_BYTES = 16 * 1024;

export class WireWriter {
  readonly #platform: Platform;
  #slab: Uint8Array = new Uint8Array(0);
  /** Start of the fields written since the last take(). */
  #start = 0;
  #offset = 0;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#slab[this.#offset] = value;
    this.#offset += 1;
  }

  flag(value: boolean): void {
    this.u8(value ? 1 : 0);
  }

  u32(value: number): void {
    if (value >>> 0 !== value) throw new RangeError(`${value} is not an unsigned 32-bit integer`);
    this.#reserve(4);
    writeU32(this.#slab, this.#offset, value);
    this.#offset += 4;
  }

  varint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`${value} is not a non-negative safe integer`);
    this.#reserve(VARINT_BYTES_MAX);
    this.#offset = writeVarint(this.#slab, this.#offset, value);
  }

  /** Copies `bytes`, without their length. */
  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#slab.set(bytes, this.#offset);
    this.#offset += bytes.length;
  }

  /** Writes a length-prefixed latin1 string. */
  shortString(text: string, bytesMax: number): void {
    if (text.length > bytesMax) {
      throw new RangeError(`string too long: ${text.length} characters, maximum ${bytesMax}`);
    }
    for (let index = 0; index < text.length; index += 1) {
      if (text.charCodeAt(index) > 0xff) {
        throw new RangeError(`character ${index} of ${JSON.stringify(text)} is outside the Latin-1 range`);
      }
    }
    this.varint(text.length);
    this.#reserve(text.length);
    if (text.length > 0) this.#platform.writeLatin1(text, this.#slab, this.#offset);
    this.#offset += text.length;
  }

  /** The bytes written since the last take(). */
  take(): Uint8Array {
    const taken = this.#slab.subarray(this.#start, this.#offset);
    this.#start = this.#offset;
    return taken;
  }

  /** Discards the bytes written since the last take(), for example a partial frame left by an encoding error. */
  discard(): void {
    this.#offset = this.#start;
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#slab.length - this.#offset) return;
    const written = this.#offset - this.#start;
    const slab = this.#platform.allocate(Math.max(SLAB_BYTES, 2 * (written + bytes)));
    slab.set(this.#slab.subarray(this.#start, this.#offset));
    this.#slab = slab;
    this.#start = 0;
    this.#offset = written;
  }
}
