/**
 * Encodes response header blocks.
 *
 * The encoder adds only two fields to the client's dynamic table: `content-type: application/grpc` and
 * `grpc-status: 0`. Once they are in the table, the response headers take two bytes and the trailers of a successful
 * call take one byte. All other fields are sent as literals without indexing or Huffman coding, so they leave the table
 * unchanged. Because a block can refer to table entries that an earlier block added, blocks must reach the client in
 * the order in which they were encoded.
 */
import { TABLE_BYTES_DEFAULT } from './decoder.js';
import { CONTENT_TYPE_INDEX, STATIC_ENTRIES } from './static-table.js';

const STATUS_200 = 0x88;
const CONTENT_TYPE = 'application/grpc';
const GRPC_STATUS = 'grpc-status';
const SIZE_UPDATE_ZERO = Uint8Array.of(0x20);

/**
 * One-byte HPACK references to the newest and the second-newest entry of the dynamic table. This encoder adds only two
 * entries.
 */
const NEWEST = 0x80 | (STATIC_ENTRIES + 1);
const SECOND = 0x80 | (STATIC_ENTRIES + 2);

/** Appends an integer whose first byte has `pattern` above its low `prefixBits` bits (RFC 7541 5.1). */
export function pushInteger(bytes: number[], value: number, prefixBits: number, pattern: number): void {
  const mask = (1 << prefixBits) - 1;
  if (value < mask) {
    bytes.push(pattern | value);
    return;
  }
  bytes.push(pattern | mask);
  let rest = value - mask;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
}

/** Appends a latin1 string without Huffman coding (RFC 7541 5.2). */
export function pushString(bytes: number[], value: string): void {
  pushInteger(bytes, value.length, 7, 0);
  for (let at = 0; at < value.length; at++) bytes.push(value.charCodeAt(at) & 0xff);
}

/** Encodes fields as HPACK literals without indexing. Names and values must be latin1. */
export function literalFields(fields: Iterable<readonly [name: string, value: string]>): Uint8Array {
  const bytes: number[] = [];
  for (const [name, value] of fields) {
    bytes.push(0);
    pushString(bytes, name);
    pushString(bytes, value);
  }
  return Uint8Array.from(bytes);
}

function contentTypeLiteral(isIndexed: boolean): Uint8Array {
  const bytes: number[] = [STATUS_200];
  if (isIndexed) pushInteger(bytes, CONTENT_TYPE_INDEX, 6, 0x40);
  else pushInteger(bytes, CONTENT_TYPE_INDEX, 4, 0);
  pushString(bytes, CONTENT_TYPE);
  return Uint8Array.from(bytes);
}

function statusLiteral(isIndexed: boolean): Uint8Array {
  const bytes: number[] = [isIndexed ? 0x40 : 0];
  pushString(bytes, GRPC_STATUS);
  pushString(bytes, '0');
  return Uint8Array.from(bytes);
}

const HEAD_ADDED = contentTypeLiteral(true);
const HEAD_LITERAL = contentTypeLiteral(false);
const HEAD_NEWEST = Uint8Array.of(STATUS_200, NEWEST);
const HEAD_SECOND = Uint8Array.of(STATUS_200, SECOND);
const OK_ADDED = statusLiteral(true);
const OK_LITERAL = statusLiteral(false);
const OK_NEWEST = Uint8Array.of(NEWEST);
const OK_SECOND = Uint8Array.of(SECOND);

export class ResponseEncoder {
  #headBlock: Uint8Array = HEAD_ADDED;
  #okBlock: Uint8Array = OK_ADDED;
  #mustUpdateSize = false;

  /**
   * Applies the client's SETTINGS_HEADER_TABLE_SIZE. If the size is below the default, the encoder stops using the
   * dynamic table and announces size 0 at the start of the next header block (RFC 7541 4.2).
   */
  setTableBytesMax(bytes: number): void {
    if (bytes >= TABLE_BYTES_DEFAULT) return;
    this.#headBlock = HEAD_LITERAL;
    this.#okBlock = OK_LITERAL;
    this.#mustUpdateSize = true;
  }

  /** Encodes the standard response headers, `:status: 200` and `content-type: application/grpc`. */
  head(): Uint8Array {
    const block = this.#headBlock;
    if (block === HEAD_ADDED) {
      this.#headBlock = HEAD_NEWEST;
      if (this.#okBlock === OK_NEWEST) this.#okBlock = OK_SECOND;
    }
    return this.begin(block);
  }

  /** Encodes the trailers of a successful call (`grpc-status: 0`). */
  okTrailers(): Uint8Array {
    const block = this.#okBlock;
    if (block === OK_ADDED) {
      this.#okBlock = OK_NEWEST;
      if (this.#headBlock === HEAD_NEWEST) this.#headBlock = HEAD_SECOND;
    }
    return this.begin(block);
  }

  /** Encodes a block of literal fields. */
  fields(fields: Iterable<readonly [name: string, value: string]>): Uint8Array {
    return this.begin(literalFields(fields));
  }

  /** Prepends a dynamic table size update to the block, if an update is pending. */
  begin(block: Uint8Array): Uint8Array {
    if (!this.#mustUpdateSize) return block;
    this.#mustUpdateSize = false;
    return Buffer.concat([SIZE_UPDATE_ZERO, block]);
  }
}
