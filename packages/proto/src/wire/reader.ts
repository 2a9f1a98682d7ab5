/**
 * Reads protobuf's wire format from untrusted bytes. No read goes beyond the end of its message, and the nesting depth
 * is limited.
 *
 * Each field starts with a tag: `(field number << 3) | wire type`.
 */
import { ProtoError } from '../common/error.js';
import { type DecodeLimits, TooManyPartsError } from '../common/limits.js';
import { UTF8_DECODER } from '../common/platform.js';

/**
 * Maximum nesting depth of messages, which bounds the decoder's recursion. The limit is high enough for 128 nested
 * transactions, each of which takes two levels.
 */
export const MAX_DEPTH = 300;

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

export const WIRE_VARINT = 0;
export const WIRE_FIXED64 = 1;
export const WIRE_BYTES = 2;
export const WIRE_FIXED32 = 5;

/** More than any message has, and small enough to stay an unboxed integer. */
const NO_LIMITS: DecodeLimits = { messagesMax: 2 ** 30 - 1, fieldsMax: 2 ** 30 - 1 };

const TWO_TO_32 = 4_294_967_296;

/** Scratch space for joining two 32-bit halves into a bigint, ten times faster than bigint shifts. */
const SCRATCH = new DataView(new ArrayBuffer(8));

function signedBigint(low: number, high: number): bigint {
  SCRATCH.setInt32(0, low, true);
  SCRATCH.setInt32(4, high, true);
  return SCRATCH.getBigInt64(0, true);
}

function unsignedBigint(low: number, high: number): bigint {
  SCRATCH.setInt32(0, low, true);
  SCRATCH.setInt32(4, high, true);
  return SCRATCH.getBigUint64(0, true);
}

export class ProtoReader {
  #bytes: Uint8Array = EMPTY_BYTES;
  /** Index of the next byte. */
  position = 0;
  /** Index after the last byte of the current message. */
  end = 0;
  #depth = 0;
  #limits: DecodeLimits = NO_LIMITS;
  #messagesLeft = 0;
  #fieldsLeft = 0;
  /** Number of nested messages so far in each unfinished message, by depth. */
  readonly #childCounts = new Int32Array(MAX_DEPTH + 1);
  /** The low and high 32 bits of the varint that was read last, each as an int32. */
  #low = 0;
  #high = 0;

  /** Starts reading `bytes`. Call reset(EMPTY_BYTES) afterwards, so that the input can be garbage collected. */
  reset(bytes: Uint8Array, limits: DecodeLimits = NO_LIMITS): void {
    this.#bytes = bytes;
    this.position = 0;
    this.end = bytes.length;
    this.#depth = 0;
    this.#limits = limits;
    this.#messagesLeft = limits.messagesMax;
    this.#fieldsLeft = limits.fieldsMax;
    this.#childCounts[0] = 0;
  }

  /** Reads the next field's tag. Requires `position < end`. */
  tag(): number {
    if (--this.#fieldsLeft < 0) throw this.#tooManyParts();
    const byte = this.#bytes[this.position] as number;
    if (byte < 0x80 && byte > 7) {
      this.position += 1;
      return byte;
    }
    this.#varint();
    if (this.#high !== 0) throw new ProtoError('field number exceeds 536870911');
    if (this.#low >>> 3 === 0) throw new ProtoError('invalid field number 0');
    return this.#low >>> 0;
  }

  bool(): boolean {
    this.#varint();
    return this.#low !== 0 || this.#high !== 0;
  }

  /** Reads an int32, and counts it towards `fieldsMax`, because the items of a packed list have no tags to count. */
  int32(): number {
    if (--this.#fieldsLeft < 0) throw this.#tooManyParts();
    this.#varint();
    return this.#low;
  }

  uint32(): number {
    this.#varint();
    return this.#low >>> 0;
  }

  /** Reads an int64 as a number. Values beyond 2^53 lose precision. */
  int64(): number {
    const byte = this.#bytes[this.position] as number;
    if (byte < 0x80 && this.position < this.end) {
      this.position += 1;
      return byte;
    }
    this.#varint();
    return this.#high * TWO_TO_32 + (this.#low >>> 0);
  }

  /** Reads an int64 without rounding. Values beyond 2^53 are returned as bigint, despite the declared return type. */
  exactInt64(): number {
    const value = this.int64();
    return Number.isSafeInteger(value) ? value : (signedBigint(this.#low, this.#high) as unknown as number);
  }

  /** Reads a uint64 as a number. Values above 2^53 lose precision. */
  uint64(): number {
    this.#varint();
    return (this.#high >>> 0) * TWO_TO_32 + (this.#low >>> 0);
  }

  int64Bigint(): bigint {
    this.#varint();
    return signedBigint(this.#low, this.#high);
  }

  uint64Bigint(): bigint {
    this.#varint();
    return unsignedBigint(this.#low, this.#high);
  }

  /** Returns a view into the input. */
  byteString(): Uint8Array {
    const length = this.#length();
    if (length === 0) return EMPTY_BYTES;
    const bytes = this.#bytes;
    const { position } = this;
    this.position = position + length;
    return new Uint8Array(bytes.buffer, bytes.byteOffset + position, length);
  }

  string(): string {
    const bytes = this.byteString();
    if (bytes.length === 0) return '';
    try {
      return UTF8_DECODER.decode(bytes);
    } catch {
      throw new ProtoError('a string is not valid UTF-8');
    }
  }

  /** Starts to read a nested message. Returns the end offset of the outer message; pass that offset to leave(). */
  enter(): number {
    const length = this.#length();
    const outer = this.end;
    if (--this.#messagesLeft < 0) throw this.#tooManyParts();
    (this.#childCounts[this.#depth] as number) += 1;
    this.#depth += 1;
    if (this.#depth > MAX_DEPTH) throw new ProtoError(`messages are nested deeper than ${MAX_DEPTH} levels`);
    this.#childCounts[this.#depth] = 0;
    this.end = this.position + length;
    return outer;
  }

  /** Returns to the outer message. Call this after reading a nested message to its end. */
  leave(outer: number): void {
    this.#depth -= 1;
    this.end = outer;
  }

  /**
   * Skips an unknown field. `known` lists the message's field numbers. If a known field ends up here, it has the wrong
   * wire type, and this method throws, as etcd does.
   */
  skip(tag: number, known: readonly number[]): void {
    const number = tag >>> 3;
    const wireType = tag & 7;
    if (known.includes(number)) throw new ProtoError(`wrong wire type ${wireType} for field ${number}`);
    if (wireType === WIRE_VARINT) this.#varint();
    else if (wireType === WIRE_BYTES) {
      const length = this.#length();
      this.position += length;
    } else if (wireType === WIRE_FIXED64) this.#advance(8);
    else if (wireType === WIRE_FIXED32) this.#advance(4);
    else throw new ProtoError(`field ${number} has unsupported wire type ${wireType} (group or unknown)`);
  }

  /** Reads a length prefix and checks that it does not exceed the remaining input. */
  #length(): number {
    const byte = this.#bytes[this.position] as number;
    let length: number;
    if (byte < 0x80 && this.position < this.end) {
      this.position += 1;
      length = byte;
    } else {
      this.#varint();
      // Treat a length above 32 bits as infinite, because no input is that long.
      length = this.#high === 0 ? this.#low >>> 0 : Number.POSITIVE_INFINITY;
    }
    if (length > this.end - this.position) throw this.#truncated();
    return length;
  }

  #advance(count: number): void {
    if (count > this.end - this.position) throw this.#truncated();
    this.position += count;
  }

  /** Reads a varint into #low and #high. A varint has 1 to 10 bytes with 7 data bits each, least significant first. */
  #varint(): void {
    const bytes = this.#bytes;
    const { end } = this;
    let position = this.position;

    let low = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      if (position >= end) throw this.#truncated();
      const byte = bytes[position] as number;
      position += 1;
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.#low = low;
        this.#high = 0;
        this.position = position;
        return;
      }
    }

    this.position = position;
    this.#varintTail(low);
  }

  /**
   * Reads bytes 5 to 10 of a varint. The fifth byte holds four bits of #low and three bits of #high. The tenth byte
   * must be 0 or 1.
   */
  #varintTail(low: number): void {
    const bytes = this.#bytes;
    const { end } = this;
    let position = this.position;

    if (position >= end) throw this.#truncated();
    let byte = bytes[position] as number;
    position += 1;
    this.#low = low | (byte << 28);

    let high = (byte & 0x7f) >>> 4;
    for (let shift = 3; byte >= 0x80; shift += 7) {
      if (position >= end) throw this.#truncated();
      byte = bytes[position] as number;
      position += 1;
      if (shift === 31 && byte > 1) throw new ProtoError('varint exceeds 64 bits (10 bytes)');
      high |= (byte & 0x7f) << shift;
    }

    this.#high = high;
    this.position = position;
  }

  #tooManyParts(): ProtoError {
    return new TooManyPartsError(this.#limits, Math.max(...this.#childCounts.subarray(0, this.#depth + 1)));
  }

  #truncated(): ProtoError {
    return new ProtoError(`the message is truncated at byte ${this.end}, in the middle of a field`);
  }
}
