/**
 * Reads and writes the protobuf messages in etcd's files by field number. They are not part of etcd's API, so `proto`
 * lacks them.
 */
import { EtcdFileError } from './bolt-format.js';

const [VARINT, FIXED_64, BYTES, FIXED_32] = [0, 1, 2, 5];
const VARINT_BYTES_MAX = 10;
const NO_BYTES = Buffer.alloc(0);

/** Steps through the fields of a message. */
export class ProtobufFieldReader {
  /** The number of the current field. */
  field = 0;
  /** The value of an integer field, which is exact up to 2^53. */
  number = 0;
  readonly #message: Buffer;
  #start = 0;
  #end = 0;
  #type = VARINT;

  constructor(message: Buffer) {
    this.#message = message;
  }

  next(): boolean {
    if (this.#end === this.#message.length) return false;
    const tag = this.#varint();
    this.field = Math.floor(tag / 8);
    this.#type = tag % 8;
    this.number = 0;
    const length = this.#length();
    this.#start = this.#end;
    if (length === undefined) this.number = this.#varint();
    else this.#end += length;
    if (this.#end > this.#message.length) throw malformedError();
    return true;
  }

  /** The value of a field with bytes or a message, as a view. */
  get bytes(): Buffer {
    return this.#type === BYTES ? this.#message.subarray(this.#start, this.#end) : NO_BYTES;
  }

  /** The value of a field with bytes, with one char for each byte. */
  get text(): string {
    return this.#type === BYTES ? this.#message.toString('latin1', this.#start, this.#end) : '';
  }

  get int64(): bigint {
    let value = 0n;
    for (let at = this.#end - 1; this.#type === VARINT && at >= this.#start; at--) {
      value = (value << 7n) | BigInt((this.#message[at] as number) & 0x7f);
    }
    return BigInt.asIntN(64, value);
  }

  #length(): number | undefined {
    if (this.#type === VARINT) return undefined;
    if (this.#type === BYTES) return this.#varint();
    if (this.#type === FIXED_64 || this.#type === FIXED_32) return this.#type === FIXED_64 ? 8 : 4;
    throw malformedError();
  }

  #varint(): number {
    let value = 0;
    for (let count = 0, unit = 1; count < VARINT_BYTES_MAX; count++, unit *= 128) {
      const byte = this.#message[this.#end++];
      if (byte === undefined) break;
      value += (byte & 0x7f) * unit;
      if (byte < 0x80) return value;
    }
    throw malformedError();
  }
}

function malformedError(): EtcdFileError {
  return new EtcdFileError('the file is damaged: a record is not a valid protobuf message');
}

/** Encodes a small message. Field numbers are below 16. Text has one char for each byte. */
export function encodeFields(fields: readonly (readonly [field: number, value: bigint | string | Buffer])[]): Buffer {
  const parts = fields.flatMap(([field, value]) => {
    if (typeof value === 'bigint') return [Buffer.of(field * 8 + VARINT, ...int64Bytes(value))];
    const bytes = typeof value === 'string' ? Buffer.from(value, 'latin1') : value;
    return [Buffer.of(field * 8 + BYTES, ...int64Bytes(BigInt(bytes.length))), bytes];
  });
  return Buffer.concat(parts);
}

export function int64Bytes(value: bigint): readonly number[] {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  bytes.push(Number(rest));
  return bytes;
}
