/**
 * Reading and writing of the store's byte formats: commands, responses and snapshot streams.
 *
 * Each value has exactly one encoding, and the store's hash relies on that. Reading is strict: malformed bytes throw a
 * StoreCodecError. The reader checks each length against the remaining input before it allocates memory.
 */

import { ByteReader, type FormatErrors, view } from '@quorate/common/byte-reader';
import { INT64_BYTES, writeInt64, writeU64, writeVarint } from '@quorate/common/integers';
import type { Platform } from '../model/platform.js';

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
  throw new Error(`unknown kind: ${String(value)}`);
}

/**
 * Returns true if the value is a Uint8Array, even one created in another JavaScript realm (such as a test runner's
 * sandbox). Other typed arrays are rejected, because copying their elements into bytes could lose data.
 */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';
}

/** Returns the numeric code that encodes `name`: its index in `names`. */
export function codeOf<Name extends string>(names: readonly Name[], name: Name, what: string): number {
  const code = names.indexOf(name);
  if (code < 0) throw new StoreCodecError(`${what} is ${name}; expected one of: ${names.join(', ')}`);
  return code;
}

/** Converts a boolean option to a flag bit. Returns 0 if the option is false or absent. */
export function flagBit(name: string, option: boolean | undefined, bit: number): number {
  if (option === true) return bit;
  if (option !== false && option !== undefined) throw new StoreCodecError(`${name} must be true or false`);
  return 0;
}

/** Converts any error to a StoreCodecError. For example, encoding a value of the wrong type can throw a TypeError. */
export function asCodecError(error: unknown): StoreCodecError {
  if (error instanceof StoreCodecError) return error;
  return new StoreCodecError(error instanceof Error ? error.message : 'malformed input', { cause: error });
}

/** Appends fields to an array of fixed size. */
export class ByteWriter {
  readonly #platform: Platform;
  readonly #bytes: Uint8Array;
  #position = 0;

  /** `capacity` is an upper bound on the number of bytes that will be written, or an array that is large enough. */
  constructor(platform: Platform, capacity: number | Uint8Array) {
    this.#platform = platform;
    this.#bytes = typeof capacity === 'number' ? platform.allocate(capacity) : capacity;
  }

  get length(): number {
    return this.#position;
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
      throw new StoreCodecError(`${String(value)} is not a signed 64-bit bigint`);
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
    if (typeof text !== 'string') throw new StoreCodecError('key must be a string with one character per byte');
    this.varint(text.length);
    this.#position += this.#platform.writeLatin1(text, this.#bytes, this.#position);
  }

  bytes(value: Uint8Array): void {
    if (!isBytes(value)) throw new StoreCodecError('value must be a Uint8Array');
    this.varint(value.length);
    this.raw(value);
  }

  /** Writes bytes without their length. */
  raw(value: Uint8Array): void {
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
      throw new Error(`buffer overflow: wrote ${this.#position} bytes, expected at most ${this.#bytes.length}`);
    }
    return this.#position === this.#bytes.length ? this.#bytes : view(this.#bytes, 0, this.#position);
  }
}

const ERRORS: FormatErrors = {
  malformed: (problem) => new StoreCodecError(problem),
  truncated: (missingBytes) => new StoreTruncatedError(missingBytes),
};

/** Adds the fields that only the store's formats have. */
export class FieldReader extends ByteReader {
  readonly platform: Platform;

  constructor(platform: Platform, source: Uint8Array, start: number, end: number) {
    super(ERRORS, source, start, end);
    this.platform = platform;
  }

  signed(): number {
    const first = this.byte();
    let magnitude = first & 0x3f;
    if (first >= 0x80) {
      const rest = this.varint();
      if (rest === 0) throw new StoreCodecError('invalid integer encoding: redundant padding');
      magnitude += rest * 64;
    }
    if (magnitude > Number.MAX_SAFE_INTEGER) throw new StoreCodecError('integer exceeds 53 bits');
    if ((first & 0x40) === 0) return magnitude;
    if (magnitude === 0) throw new StoreCodecError('invalid integer encoding: negative zero');
    return -magnitude;
  }

  latin1(): string {
    return this.platform.latin1(this.source, this.skip(this.varint()), this.position);
  }
}
