/**
 * Reads and writes the integers in all on-disk and wire formats. All integers are little-endian.
 *
 * A varint encodes an integer from 0 to 2^53-1 with 7 bits per byte, lowest bits first. Every byte except the last has
 * its top bit set. Only the shortest form is accepted, so the encoding is canonical, and the length of a varint follows
 * from its value.
 */

export const VARINT_BYTES_MAX = 8;
export const INT64_BYTES = 8;

/** Returned by readVarint() if the input ends in the middle of the integer. */
export const VARINT_TRUNCATED = -1;
/** Returned by readVarint() if the integer exceeds 2^53-1 or is not in its shortest form. */
export const VARINT_MALFORMED = -2;

const TWO_32 = 0x1_0000_0000;
const SCALE_MAX = 0x80 ** (VARINT_BYTES_MAX - 1);

/** Writes a non-negative safe integer as a varint and returns the offset after it. */
export function writeVarint(bytes: Uint8Array, offset: number, value: number): number {
  let position = offset;
  let rest = value;
  // Bitwise operators truncate to 32 bits, so use division for larger values.
  while (rest > 0x7fffffff) {
    bytes[position++] = (rest % 0x80) | 0x80;
    rest = Math.floor(rest / 0x80);
  }
  while (rest > 0x7f) {
    bytes[position++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  bytes[position++] = rest;
  return position;
}

/**
 * Reads the varint at `offset`. Call varintBytes() on the result to get its length. On an error, returns one of the
 * negative values VARINT_TRUNCATED and VARINT_MALFORMED.
 */
export function readVarint(bytes: Uint8Array, offset: number, end: number): number {
  let value = 0;
  let scale = 1;
  for (let position = offset; position < end; position++) {
    const byte = bytes[position] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) {
      return (byte === 0 && position > offset) || value > Number.MAX_SAFE_INTEGER ? VARINT_MALFORMED : value;
    }
    if (scale === SCALE_MAX) return VARINT_MALFORMED;
    scale *= 0x80;
  }
  return VARINT_TRUNCATED;
}

/** Encoded length of `value`, a non-negative safe integer. */
export function varintBytes(value: number): number {
  let bytes = 1;
  for (let limit = 0x80; value >= limit; limit *= 0x80) bytes++;
  return bytes;
}

export function writeU32(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value;
  bytes[offset + 1] = value >>> 8;
  bytes[offset + 2] = value >>> 16;
  bytes[offset + 3] = value >>> 24;
}

export function readU32(bytes: Uint8Array, offset: number): number {
  return (
    ((bytes[offset] as number) |
      ((bytes[offset + 1] as number) << 8) |
      ((bytes[offset + 2] as number) << 16) |
      ((bytes[offset + 3] as number) << 24)) >>>
    0
  );
}

/** Writes a non-negative safe integer as 8 bytes. */
export function writeU64(bytes: Uint8Array, offset: number, value: number): void {
  writeU32(bytes, offset, value >>> 0);
  writeU32(bytes, offset + 4, Math.floor(value / TWO_32));
}

/**
 * Reads an 8-byte integer. Values above 2^53-1 lose precision. writeU64() never writes such values, but if the input is
 * untrusted, check the result with Number.isSafeInteger().
 */
export function readU64(bytes: Uint8Array, offset: number): number {
  return readU32(bytes, offset + 4) * TWO_32 + readU32(bytes, offset);
}

export function writeInt64(bytes: Uint8Array, offset: number, value: bigint): void {
  writeU32(bytes, offset, Number(value & 0xffffffffn));
  writeU32(bytes, offset + 4, Number((value >> 32n) & 0xffffffffn));
}

export function readInt64(bytes: Uint8Array, offset: number): bigint {
  return BigInt.asIntN(64, (BigInt(readU32(bytes, offset + 4)) << 32n) | BigInt(readU32(bytes, offset)));
}
