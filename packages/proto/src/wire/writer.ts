/**
 * Writes protobuf's wire format and gRPC's frames into one growing buffer.
 *
 * A nested message starts with its length, which is unknown until the message has been written. So open() reserves room
 * for the length, based on the caller's estimate, and close() fills in the real length. close() moves the message only
 * if the real length needs a different number of bytes.
 *
 * A writer can keep references to long byte strings instead of copying them. In that case, takeParts() returns the
 * message in parts.
 */
import { MessageTooLargeError } from '../common/error.js';
import { UTF8_ENCODER } from '../common/platform.js';
import { MAX_DEPTH } from './reader.js';

/** Size of the prefix before each gRPC message, which holds a compression flag and the message length. */
export const GRPC_PREFIX_BYTES = 5;

const INITIAL_BYTES = 4096;
/** Largest message that any implementation of protobuf reads or writes. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;
const VARINT_BYTES_MAX = 10;

/** Byte strings up to this length are copied in a loop, which is faster than set(). */
const COPY_BY_LOOP_BYTES_MAX = 24;

const TWO_TO_32 = 4_294_967_296;
const TWO_TO_63 = 2 ** 63;
const TWO_TO_64 = 2 ** 64;
const INT64_MAX = 2n ** 63n - 1n;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

const SCRATCH = new DataView(new ArrayBuffer(8));

/** Returns the number of bytes that a uint32 takes as a varint. */
function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  return 5;
}

/** A byte string that was not copied, and its position in the writer's memory. */
interface Reference {
  at: number;
  readonly bytes: Uint8Array;
}

export class Writer {
  #memory: Uint8Array;
  #position = 0;
  /** Current message nesting depth. */
  #depth = 0;
  readonly #referencedBytesMin: number;
  #references: Reference[] = [];
  #referencedBytes = 0;

  /**
   * Byte strings of at least `referencedBytesMin` bytes are referenced, not copied. Do not modify them until the
   * message is sent.
   */
  constructor(initialBytes: number = INITIAL_BYTES, referencedBytesMin: number = Number.POSITIVE_INFINITY) {
    this.#memory = new Uint8Array(initialBytes);
    this.#referencedBytesMin = referencedBytesMin;
  }

  /** Whether any byte strings were referenced instead of copied. If so, use takeParts() to get the whole message. */
  get hasReferences(): boolean {
    return this.#references.length > 0;
  }

  /** Returns the written bytes in parts and clears the writer. The caller takes ownership of the buffer. */
  takeParts(): readonly Uint8Array[] {
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { at, bytes } of this.#references) {
      if (at > from) parts.push(this.#memory.subarray(from, at));
      parts.push(bytes);
      from = at;
    }
    if (this.#position > from) parts.push(this.#memory.subarray(from, this.#position));
    this.#memory = new Uint8Array(INITIAL_BYTES);
    this.clear();
    return parts;
  }

  /** Number of bytes written so far. */
  get length(): number {
    return this.#position;
  }

  /** Size of the writer's memory in bytes. */
  get capacity(): number {
    return this.#memory.length;
  }

  /** Returns the written bytes as a view, which is valid until the next write or clear. */
  view(): Uint8Array {
    return this.#memory.subarray(0, this.#position);
  }

  /** Returns a copy of the written bytes from `start` on. */
  copy(start: number = 0): Uint8Array {
    return this.#memory.slice(start, this.#position);
  }

  /** Returns the written bytes and clears the writer. The caller takes ownership of the buffer. */
  take(): Uint8Array {
    const taken = this.view();
    this.#memory = new Uint8Array(Math.max(this.#position, INITIAL_BYTES));
    this.#position = 0;
    return taken;
  }

  clear(): void {
    this.truncate(0);
  }

  /** Discards the bytes after `length` and abandons any unfinished nested messages. */
  truncate(length: number): void {
    if (length > this.#position) throw new RangeError('cannot truncate a writer beyond its current length');
    this.#position = length;
    this.#depth = 0;
    // A reference is a byte string that was not copied into the buffer; `at` is the offset where the string belongs.
    // Drop the references after `length`, but keep one at exactly `length`, which is the content of the last remaining
    // field.
    for (let last = this.#references.at(-1); last !== undefined && last.at > length; last = this.#references.at(-1)) {
      this.#references.pop();
      this.#referencedBytes -= last.bytes.length;
    }
  }

  /**
   * Leaves room for gRPC's message prefix. Returns the offset at which the message starts; pass that offset to
   * endFrame().
   */
  beginFrame(): number {
    this.#reserve(GRPC_PREFIX_BYTES);
    this.#position += GRPC_PREFIX_BYTES;
    return this.#position;
  }

  /** Fills in the gRPC prefix of the uncompressed message that begins at `start`. */
  endFrame(start: number): void {
    const memory = this.#memory;
    const length = this.#position - start;
    memory[start - 5] = 0;
    memory[start - 4] = length >>> 24;
    memory[start - 3] = length >>> 16;
    memory[start - 2] = length >>> 8;
    memory[start - 1] = length;
  }

  /** Appends bytes without a tag or a length. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#copyIn(bytes);
  }

  bool(tag: number): void {
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    this.#memory[this.#position] = 1;
    this.#position += 1;
  }

  /** Writes a bool even if it is false, because a oneof field must be encoded even when it has the default value. */
  boolValue(tag: number, value: boolean): void {
    this.uint32(tag, value ? 1 : 0);
  }

  uint32(tag: number, value: number): void {
    if (value >>> 0 !== value) throw new RangeError(`${value} is not a uint32`);
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    this.#writeVarint32(value);
  }

  int32(tag: number, value: number): void {
    if ((value | 0) !== value) throw new RangeError(`${value} is not an int32`);
    this.int64(tag, value);
  }

  /** Writes an element of a packed field: an int32 without a tag. */
  int32Element(value: number): void {
    if ((value | 0) !== value) throw new RangeError(`${value} is not an int32`);
    this.#reserve(VARINT_BYTES_MAX);
    if (value >= 0) this.#writeVarint32(value);
    else this.#writeVarint64(value >>> 0, 0xffff_ffff);
  }

  /**
   * Writes a number as int64. The value 2^63 is written as 2^63 - 1, because JavaScript rounds the largest int64 up to
   * 2^63.
   */
  int64(tag: number, value: number): void {
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    if (value >>> 0 === value) {
      this.#writeVarint32(value);
      return;
    }
    if (!Number.isInteger(value) || value > TWO_TO_63 || value < -TWO_TO_63) {
      throw new RangeError(`${value} is not an int64`);
    }
    if (value === TWO_TO_63) this.#writeVarint64(0xffff_ffff, 0x7fff_ffff);
    else this.#writeVarint64(value >>> 0, Math.floor(value / TWO_TO_32) >>> 0);
  }

  /** Writes an int64 that was read by Reader.exactInt64(), and so may be either a number or a bigint. */
  exactInt64(tag: number, value: number): void {
    if (typeof value === 'bigint') this.int64Bigint(tag, value);
    else this.int64(tag, value);
  }

  /**
   * Writes a number as uint64. The value 2^64 is written as 2^64 - 1, because JavaScript rounds the largest uint64 up
   * to 2^64.
   */
  uint64(tag: number, value: number): void {
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    if (value >>> 0 === value) {
      this.#writeVarint32(value);
      return;
    }
    if (!Number.isInteger(value) || value > TWO_TO_64 || value < 0) throw new RangeError(`${value} is not a uint64`);
    if (value === TWO_TO_64) this.#writeVarint64(0xffff_ffff, 0xffff_ffff);
    else this.#writeVarint64(value >>> 0, Math.floor(value / TWO_TO_32));
  }

  int64Bigint(tag: number, value: bigint): void {
    if (value > INT64_MAX || value < INT64_MIN) throw new RangeError(`${value} is not an int64`);
    SCRATCH.setBigInt64(0, value, true);
    this.#writeScratchField(tag);
  }

  uint64Bigint(tag: number, value: bigint): void {
    if (value > UINT64_MAX || value < 0n) throw new RangeError(`${value} is not a uint64`);
    SCRATCH.setBigUint64(0, value, true);
    this.#writeScratchField(tag);
  }

  byteString(tag: number, value: Uint8Array): void {
    const isReferenced = value.length >= this.#referencedBytesMin;
    this.#reserve(2 * VARINT_BYTES_MAX + (isReferenced ? 0 : value.length));
    this.#writeVarint32(tag);
    this.#writeVarint32(value.length);
    if (isReferenced) this.#addReference(value);
    else this.#copyIn(value);
  }

  string(tag: number, value: string): void {
    // UTF-8 needs at most three bytes per UTF-16 code unit.
    const most = value.length * 3;
    const start = this.#reserveLength(tag, value.length);
    this.#reserve(most);
    this.#position += UTF8_ENCODER.encodeInto(
      value,
      this.#memory.subarray(this.#position, this.#position + most),
    ).written;
    this.#fillLength(start, value.length);
  }

  /**
   * Starts a nested message whose estimated size is `hintBytes`. To finish the message, call close() with the returned
   * offset and the same `hintBytes`.
   */
  open(tag: number, hintBytes: number): number {
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) throw new RangeError(`messages are nested deeper than ${MAX_DEPTH} levels`);
    return this.#reserveLength(tag, hintBytes);
  }

  close(start: number, hintBytes: number): void {
    this.#depth -= 1;
    this.#fillLength(start, hintBytes);
  }

  #reserveLength(tag: number, hintBytes: number): number {
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    this.#position += varintBytes(hintBytes);
    return this.#position;
  }

  #fillLength(start: number, hintBytes: number): void {
    const inMemory = this.#position - start;
    const length = this.#references.length === 0 ? inMemory : inMemory + this.#referencedSince(start);
    const reserved = varintBytes(hintBytes);
    const needed = varintBytes(length);
    if (needed !== reserved) {
      this.#reserve(VARINT_BYTES_MAX);
      this.#memory.copyWithin(start - reserved + needed, start, this.#position);
      this.#moveReferences(start, needed - reserved);
    }
    this.#position = start - reserved;
    this.#writeVarint32(length);
    this.#position += inMemory;
  }

  #addReference(bytes: Uint8Array): void {
    this.#references.push({ at: this.#position, bytes });
    this.#referencedBytes += bytes.length;
    const length = this.#position + this.#referencedBytes;
    if (length > MESSAGE_BYTES_MAX) throw new MessageTooLargeError(length, MESSAGE_BYTES_MAX);
  }

  #referencedSince(start: number): number {
    let bytes = 0;
    for (let at = this.#references.length - 1; at >= 0; at -= 1) {
      const reference = this.#references[at] as Reference;
      if (reference.at < start) break;
      bytes += reference.bytes.length;
    }
    return bytes;
  }

  #moveReferences(start: number, by: number): void {
    for (let at = this.#references.length - 1; at >= 0; at -= 1) {
      const reference = this.#references[at] as Reference;
      if (reference.at < start) break;
      reference.at += by;
    }
  }

  /** Reserves space for `count` more bytes. This is the only method that grows the buffer. */
  #reserve(count: number): void {
    const needed = this.#position + count;
    if (needed <= this.#memory.length) return;
    const length = needed + this.#referencedBytes;
    if (length > MESSAGE_BYTES_MAX) throw new MessageTooLargeError(length, MESSAGE_BYTES_MAX);
    const grown = new Uint8Array(Math.min(Math.max(this.#memory.length * 2, needed), MESSAGE_BYTES_MAX));
    grown.set(this.#memory.subarray(0, this.#position));
    this.#memory = grown;
  }

  /** Writes a uint32 as a varint into reserved memory. */
  #writeVarint32(value: number): void {
    const memory = this.#memory;
    let position = this.#position;
    let rest = value;
    while (rest > 0x7f) {
      memory[position] = (rest & 0x7f) | 0x80;
      position += 1;
      rest >>>= 7;
    }
    memory[position] = rest;
    this.#position = position + 1;
  }

  /** Writes a 64-bit integer as a varint into reserved memory. The integer is given as two uint32 halves. */
  #writeVarint64(low: number, high: number): void {
    if (high === 0) {
      this.#writeVarint32(low);
      return;
    }

    const memory = this.#memory;
    let position = this.#position;
    for (let shift = 0; shift < 28; shift += 7) {
      memory[position] = ((low >>> shift) & 0x7f) | 0x80;
      position += 1;
    }

    // The varint's fifth byte holds the top four bits of `low` and the bottom three bits of `high`.
    const middle = (low >>> 28) | ((high & 0x07) << 4);
    const rest = high >>> 3;
    memory[position] = rest === 0 ? middle : middle | 0x80;
    this.#position = position + 1;
    if (rest !== 0) this.#writeVarint32(rest);
  }

  #writeScratchField(tag: number): void {
    this.#reserve(2 * VARINT_BYTES_MAX);
    this.#writeVarint32(tag);
    this.#writeVarint64(SCRATCH.getUint32(0, true), SCRATCH.getUint32(4, true));
  }

  #copyIn(bytes: Uint8Array): void {
    const memory = this.#memory;
    const position = this.#position;
    const { length } = bytes;
    if (length <= COPY_BY_LOOP_BYTES_MAX) {
      for (let index = 0; index < length; index += 1) memory[position + index] = bytes[index] as number;
    } else memory.set(bytes, position);
    this.#position = position + length;
  }
}
