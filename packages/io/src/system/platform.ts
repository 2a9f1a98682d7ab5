/** Implements Platform for Node.js. */
import { getHeapStatistics } from 'node:v8';
import { crc32 as nativeCrc32 } from 'node:zlib';
import type { Platform } from '../interfaces/index.js';

/**
 * Strings up to these lengths are encoded or decoded in a JavaScript loop. For longer strings, a native call is faster.
 */
const LOOP_WRITE_CHARS_MAX = 48;
const LOOP_READ_CHARS_MAX = 20;
/** Reusable arrays of character codes for decoding short strings, one array for each string length. */
const CODES = Array.from({ length: LOOP_READ_CHARS_MAX + 1 }, (_, length) => Array.from({ length }, () => 0));

/** Buffer's latin1 conversion methods, which also work on plain Uint8Arrays. */
const { latin1Slice, latin1Write } = Buffer.prototype as unknown as {
  readonly latin1Slice: (this: Uint8Array, start: number, end: number) => string;
  readonly latin1Write: (this: Uint8Array, text: string, offset: number, length: number) => number;
};

function writeLatin1(text: string, into: Uint8Array, offset: number): number {
  if (text.length > LOOP_WRITE_CHARS_MAX) {
    if (BEYOND_LATIN1.test(text)) throw beyondLatin1();
    return latin1Write.call(into, text, offset, text.length);
  }
  let bits = 0;
  for (let i = 0; i < text.length; i += 1) {
    const code = text.charCodeAt(i);
    bits |= code;
    into[offset + i] = code;
  }
  if (bits > 0xff) throw beyondLatin1();
  return text.length;
}

/**
 * Matches characters that do not fit in one byte. This test is usually cheap: V8 can skip the scan for strings that it
 * stores with one byte per character.
 */
const BEYOND_LATIN1 = /[^\0-\xff]/;

function beyondLatin1(): RangeError {
  return new RangeError('the text contains a character outside Latin-1');
}

function latin1(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > LOOP_READ_CHARS_MAX) return latin1Slice.call(bytes, start, end);
  const codes = CODES[Math.max(0, end - start)] as number[];
  for (let i = 0; i < codes.length; i += 1) codes[i] = bytes[start + i] as number;
  return String.fromCharCode.apply(null, codes);
}

/**
 * Small arrays are allocated from shared blocks of this size. Sharing wastes little memory, because neighbouring
 * arrays, such as log entries, tend to be freed together.
 */
const BLOCK_BYTES = 64 * 1024;
const SMALL_BYTES_MAX = 4 * 1024;
let block = new ArrayBuffer(BLOCK_BYTES);
let blockUsed = 0;

/** Allocates a plain Uint8Array rather than a Buffer, because Buffer's slice() does not copy. */
function allocate(bytes: number): Uint8Array {
  // Reject a negative or fractional size, which would make later allocations overlap.
  if (!Number.isSafeInteger(bytes) || bytes < 0) throw new RangeError(`invalid byte count: ${String(bytes)}`);
  if (bytes > SMALL_BYTES_MAX) return new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer);
  if (blockUsed + bytes > BLOCK_BYTES) {
    block = new ArrayBuffer(BLOCK_BYTES);
    blockUsed = 0;
  }
  const at = blockUsed;
  blockUsed += bytes;
  return new Uint8Array(block, at, bytes);
}

/** Maximum number of bytes whose checksum is computed in a JavaScript loop. For more bytes a native call is faster. */
const LOOP_CRC_BYTES_MAX = 32;
/**
 * Lookup table with the CRC-32 remainder of each byte value, computed with zlib. zlib inverts all bits before and after
 * its computation, but the table needs the raw remainders. The all-ones seed undoes the first inversion, and `~` undoes
 * the second.
 */
const REMAINDERS = Int32Array.from({ length: 256 }, (_, byte) => ~nativeCrc32(Buffer.of(byte), 0xffff_ffff));

function crc32(bytes: Uint8Array, seed: number): number {
  const { length } = bytes;
  if (length > LOOP_CRC_BYTES_MAX) return nativeCrc32(bytes, seed);
  let crc = ~seed;
  for (let i = 0; i < length; i += 1) crc = (crc >>> 8) ^ (REMAINDERS[(crc ^ (bytes[i] as number)) & 0xff] as number);
  return ~crc >>> 0;
}

export const nodePlatform: Platform = {
  crc32,
  latin1,
  writeLatin1,
  compare: (left, right) => Buffer.compare(left, right),
  allocate,
  hashSeed: Math.floor(Math.random() * 2 ** 32),
  heapBytes: getHeapStatistics().heap_size_limit || Number.POSITIVE_INFINITY,
};
