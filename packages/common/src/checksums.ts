/**
 * Arithmetic on CRC-32 values. A snapshot has a checksum for each block and one for the whole state, and these
 * functions derive both from one pass over the bytes.
 *
 * A CRC-32 is a polynomial over GF(2), stored with the lowest power in the highest bit. Each further byte multiplies
 * the seed by x^8.
 */

const POLYNOMIAL = 0xedb8_8320;
const X_TO_THE_8 = 0x0080_0000;

/** The CRC-32 of any bytes that end with their own little-endian CRC-32. No other last four bytes give this value. */
export const CRC_RESIDUE = 0x2144_df1c;

function multiply(left: number, right: number): number {
  let product = 0;
  let term = right | 0;
  for (let bits = left | 0; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31);
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1));
  }
  return product;
}

/** Returns crc32(bytes, seed), given `checksum` = crc32(bytes, 0) and the length of the bytes. */
export function withSeed(checksum: number, seed: number, length: number): number {
  let shifted = seed;
  let factor = X_TO_THE_8;
  for (let bits = length; bits > 0; bits >>>= 1) {
    if ((bits & 1) === 1) shifted = multiply(shifted, factor);
    factor = multiply(factor, factor);
  }
  return (checksum ^ shifted) >>> 0;
}

/** The inverse of withSeed(). Adding and subtracting are the same in GF(2). */
export function withoutSeed(checksum: number, seed: number, length: number): number {
  return withSeed(checksum, seed, length);
}
