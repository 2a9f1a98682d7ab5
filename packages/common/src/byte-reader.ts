/**
 * Reads the fields of log entries, snapshots and messages between members. The reader is strict, because each value has
 * one encoding and hashes rely on that. A corrupt length cannot cause a large allocation: byte ranges are views, and
 * counts are checked against the input.
 */
import { INT64_BYTES, readInt64, readU32, readU64, readVarint, VARINT_TRUNCATED, varintBytes } from './integers.js';

/** Builds the errors of one format. `position` is the offset at which the reader stopped. */
export interface FormatErrors {
  malformed(problem: string, position: number): Error;
  /** `missingBytes` is a lower bound. */
  truncated(missingBytes: number, position: number): Error;
}

/** Like subarray(), but faster. The result is a plain Uint8Array even if `bytes` is a Buffer. */
export function view(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** Reads the fields in [start, end) of an array. */
export class ByteReader {
  readonly #errors: FormatErrors;
  readonly source: Uint8Array;
  position: number;
  readonly end: number;

  constructor(errors: FormatErrors, source: Uint8Array, start: number = 0, end: number = source.length) {
    this.#errors = errors;
    this.source = source;
    this.position = start;
    this.end = end;
  }

  get remaining(): number {
    return this.end - this.position;
  }

  fail(problem: string): never {
    throw this.#errors.malformed(problem, this.position);
  }

  /** Throws unless at least `bytes` bytes remain. */
  need(bytes: number): void {
    if (bytes > this.remaining) throw this.#errors.truncated(bytes - this.remaining, this.position);
  }

  /** Skips `bytes` bytes, and returns the position of the first. */
  skip(bytes: number): number {
    this.need(bytes);
    this.position += bytes;
    return this.position - bytes;
  }

  byte(): number {
    if (this.position >= this.end) throw this.#errors.truncated(1, this.position);
    return this.source[this.position++] ?? 0;
  }

  boolean(): boolean {
    const value = this.byte();
    if (value > 1) this.fail(`${value} is not a boolean`);
    return value === 1;
  }

  varint(): number {
    const value = readVarint(this.source, this.position, this.end);
    if (value < 0) {
      if (value === VARINT_TRUNCATED) throw this.#errors.truncated(1, this.end);
      this.fail('varint is not minimally encoded or exceeds 53 bits');
    }
    this.position += varintBytes(value);
    return value;
  }

  u32(): number {
    return readU32(this.source, this.skip(4));
  }

  int64(): bigint {
    return readInt64(this.source, this.skip(INT64_BYTES));
  }

  /** Reads a non-negative safe integer of eight bytes. */
  uint53(): number {
    const value = readU64(this.source, this.skip(INT64_BYTES));
    if (value > Number.MAX_SAFE_INTEGER) this.fail('integer exceeds 53 bits');
    return value;
  }

  /**
   * Reads an item count. Throws if the remaining bytes cannot hold that many items, so the count is safe to use as an
   * allocation size.
   */
  count(itemBytesMin: number, what: string = 'items'): number {
    const count = this.varint();
    if (count * itemBytesMin > this.remaining) {
      this.fail(`${count} ${what} cannot fit in the remaining ${this.remaining} bytes`);
    }
    return count;
  }

  /** Reads `count` items. The caller has read the count, usually with count(). */
  items<Item>(count: number, read: (reader: this) => Item): Item[] {
    const items: Item[] = [];
    for (let index = 0; index < count; index++) items.push(read(this));
    return items;
  }

  /** Returns a view of the next `length` bytes. */
  view(length: number): Uint8Array {
    return view(this.source, this.skip(length), this.position);
  }

  /** Reads a length, and returns a view of that many bytes. */
  bytes(): Uint8Array {
    return this.view(this.varint());
  }

  /** Returns a view of all remaining bytes. */
  rest(): Uint8Array {
    return this.view(this.remaining);
  }

  /** Throws unless every byte has been read. */
  finish(): void {
    if (this.position !== this.end) this.fail(`found ${this.remaining} unexpected trailing bytes`);
  }
}
