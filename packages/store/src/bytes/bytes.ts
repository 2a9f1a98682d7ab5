/**
 * Reading and writing of the store's byte formats: commands, responses and snapshot streams.
 *
 * Each value has exactly one encoding, and the store's hash relies on that. Reading is strict: malformed bytes throw a StoreCodecError.
 * The reader checks each length against the remaining input before it allocates memory.
 */

import type { Platform } from '../model/platform.js';
import {
  INT64_BYTES,
  readInt64,
  readU64,
  readVarint,
  VARINT_TRUNCATED,
  varintBytes,
  writeInt64,
  writeU64,
  writeVarint,
} from './integers.js';

/** Thrown if the bytes are invalid in this version of the format. Decoding throws no other kind of error. */
export class StoreCodecError extends Error {
  override readonly name: string = 'StoreCodecError';
}

/** Thrown if the data uses a newer format version than this release can read. */
export class StoreVersionError extends StoreCodecError {
  constructor(what: string, version: number) {
    super(`${what} ${version} needs a newer release of Quorate`);
  }
}

/** Thrown if the input is truncated. A streaming reader catches this error and waits for more bytes. */
export class StoreTruncatedError extends StoreCodecError {
  /** Lower bound on the number of missing bytes. */
  readonly missingBytes: number;

  constructor(missingBytes: number) {
    super(`truncated: at least ${missingBytes} bytes are missing`);
    this.missingBytes = missingBytes;
  }
}

/** Lexicographic order of unsigned bytes: negative, 0 or positive. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  for (let index = 0; index < length; index++) {
    const difference = (left[index] ?? 0) - (right[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/** Exhaustiveness check for a switch's default branch. Only an untyped caller can reach it. */
export function unreachable(value: never): never {
  throw new Error(`not a kind that the store knows: ${String(value)}`);
}

/**
 * Returns true if the value is a Uint8Array, even one created in another JavaScript realm (such as a test runner's sandbox). Other typed
 * arrays are rejected, because copying their elements into bytes could lose data.
 */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';
}

/** Returns the numeric code that encodes `name`: its index in `names`. */
export function codeOf<Name extends string>(names: readonly Name[], name: Name, what: string): number {
  const code = names.indexOf(name);
  if (code < 0) throw new StoreCodecError(`${what} is ${name}; known are ${names.join(', ')}`);
  return code;
}

/** Converts a boolean option to a flag bit. Returns 0 if the option is false or absent. */
export function flagBit(name: string, option: boolean | undefined, bit: number): number {
  if (option === true) return bit;
  if (option !== false && option !== undefined) throw new StoreCodecError(`${name} is neither true nor false`);
  return 0;
}

/** Converts any error to a StoreCodecError. For example, encoding a value of the wrong type can throw a TypeError. */
export function asCodecError(error: unknown): StoreCodecError {
  if (error instanceof StoreCodecError) return error;
  return new StoreCodecError(error instanceof Error ? error.message : 'it cannot be read', { cause: error });
}

/** Like subarray(), but faster. The result is a plain Uint8Array even if `bytes` is a Buffer. */
export function view(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** Appends fields to an array of fixed size. */
export class ByteWriter {
  readonly #platform: Platform;
  readonly #bytes: Uint8Array;
  #position = 0;

  /** `bytesMax` is an upper bound on the number of bytes that will be written. */
  constructor(platform: Platform, bytesMax: number) {
    this.#platform = platform;
    this.#bytes = platform.allocate(bytesMax);
  }

  byte(value: number): void {
    this.#bytes[this.#position++] = value;
  }

  varint(value: number): void {
    if (!(Number.isSafeInteger(value) && value >= 0)) {
      throw new StoreCodecError(`${value} is not a safe non-negative integer`);
    }
    this.#position = writeVarint(this.#bytes, this.#position, value);
  }

  /** Writes a signed safe integer. The first byte holds the sign and six bits of the value. */
  signed(value: number): void {
    if (!Number.isSafeInteger(value)) throw new StoreCodecError(`${value} is not a safe integer`);
    const magnitude = Math.abs(value);
    const sign = value < 0 ? 0x40 : 0;
    if (magnitude < 0x40) {
      this.byte(sign | magnitude);
    } else {
      this.byte(0x80 | sign | (magnitude % 64));
      this.#position = writeVarint(this.#bytes, this.#position, Math.floor(magnitude / 64));
    }
  }

  int64(value: bigint): void {
    if (typeof value !== 'bigint' || BigInt.asIntN(64, value) !== value) {
      throw new StoreCodecError(`${String(value)} is not a bigint of 64 bits`);
    }
    writeInt64(this.#bytes, this.#position, value);
    this.#position += INT64_BYTES;
  }

  /** Writes a non-negative safe integer as eight bytes. */
  uint53(value: number): void {
    writeU64(this.#bytes, this.#position, value);
    this.#position += INT64_BYTES;
  }

  latin1(text: string): void {
    if (typeof text !== 'string') throw new StoreCodecError('a key is a string with one char per byte');
    this.varint(text.length);
    this.#position += this.#platform.writeLatin1(text, this.#bytes, this.#position);
  }

  bytes(value: Uint8Array): void {
    if (!isBytes(value)) throw new StoreCodecError('a value is a Uint8Array');
    this.varint(value.length);
    this.#bytes.set(value, this.#position);
    this.#position += value.length;
  }

  /** Writes the number of items, and then each item. */
  list<Item>(items: readonly Item[], write: (item: Item) => void): void {
    this.varint(items.length);
    for (const item of items) write(item);
  }

  /** Returns the bytes written so far. */
  finish(): Uint8Array {
    if (this.#position > this.#bytes.length) {
      throw new Error(`${this.#position} bytes were written where at most ${this.#bytes.length} were expected`);
    }
    return this.#position === this.#bytes.length ? this.#bytes : view(this.#bytes, 0, this.#position);
  }
}

/** Reads the fields in [start, end) of an array. */
export class ByteReader {
  readonly platform: Platform;
  readonly source: Uint8Array;
  position: number;
  readonly end: number;

  constructor(platform: Platform, source: Uint8Array, start: number, end: number) {
    this.platform = platform;
    this.source = source;
    this.position = start;
    this.end = end;
  }

  get remaining(): number {
    return this.end - this.position;
  }

  byte(): number {
    if (this.position >= this.end) throw new StoreTruncatedError(1);
    return this.source[this.position++] ?? 0;
  }

  varint(): number {
    const value = readVarint(this.source, this.position, this.end);
    if (value < 0) {
      if (value === VARINT_TRUNCATED) throw new StoreTruncatedError(1);
      throw new StoreCodecError('a padded varint, or one of more than 53 bits');
    }
    this.position += varintBytes(value);
    return value;
  }

  signed(): number {
    const first = this.byte();
    let magnitude = first & 0x3f;
    if (first >= 0x80) {
      const rest = this.varint();
      if (rest === 0) throw new StoreCodecError('a padded integer');
      magnitude += rest * 64;
    }
    if (magnitude > Number.MAX_SAFE_INTEGER) throw new StoreCodecError('an integer of more than 53 bits');
    if ((first & 0x40) === 0) return magnitude;
    if (magnitude === 0) throw new StoreCodecError('a negative zero');
    return -magnitude;
  }

  int64(): bigint {
    this.need(INT64_BYTES);
    const value = readInt64(this.source, this.position);
    this.position += INT64_BYTES;
    return value;
  }

  uint53(): number {
    this.need(INT64_BYTES);
    const value = readU64(this.source, this.position);
    if (value > Number.MAX_SAFE_INTEGER) throw new StoreCodecError('an integer of more than 53 bits');
    this.position += INT64_BYTES;
    return value;
  }

  latin1(): string {
    const length = this.varint();
    this.need(length);
    const text = this.platform.latin1(this.source, this.position, this.position + length);
    this.position += length;
    return text;
  }

  /** Reads a length-prefixed byte array. Returns a view into the input, not a copy. */
  bytes(): Uint8Array {
    const length = this.varint();
    this.need(length);
    const value = view(this.source, this.position, this.position + length);
    this.position += length;
    return value;
  }

  /** Reads an item count. Throws if the remaining bytes cannot hold that many items, so the count is safe to use as an allocation size. */
  count(itemBytesMin: number): number {
    const count = this.varint();
    if (count * itemBytesMin > this.remaining) throw new StoreCodecError(`${count} items in ${this.remaining} bytes`);
    return count;
  }

  /** Reads `count` items. The caller has read the count, usually with count(). */
  items<Item>(count: number, read: (reader: ByteReader) => Item): Item[] {
    const items: Item[] = [];
    for (let index = 0; index < count; index++) items.push(read(this));
    return items;
  }

  boolean(): boolean {
    const value = this.byte();
    if (value > 1) throw new StoreCodecError(`${value} is not a boolean`);
    return value === 1;
  }

  need(bytes: number): void {
    if (bytes > this.remaining) throw new StoreTruncatedError(bytes - this.remaining);
  }

  finish(): void {
    if (this.position !== this.end) throw new StoreCodecError(`${this.remaining} bytes too many`);
  }
}
