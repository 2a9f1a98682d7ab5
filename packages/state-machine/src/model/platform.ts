/**
 * The interface to runtime-specific helpers: a fast checksum, and conversions between bytes and strings, and facts
 * about the process.
 */
export interface Platform {
  /** CRC-32 (IEEE, as in zlib) of `bytes`, continuing from `seed` (0 to begin). An unsigned 32-bit integer. */
  crc32(bytes: Uint8Array, seed: number): number;
  /** Decodes the bytes from `start` up to `end` as latin1, one character per byte. */
  latin1(bytes: Uint8Array, start: number, end: number): string;
  /**
   * Writes a latin1 string's chars as bytes at `offset`; returns how many were written. Throws a RangeError for a char
   * above 0xff.
   */
  writeLatin1(text: string, into: Uint8Array, offset: number): number;
  /**
   * Compares like Buffer.compare(), returning a negative number, zero or a positive number. If the platform omits this
   * function, the store compares byte by byte.
   */
  readonly compare?: (left: Uint8Array, right: Uint8Array) => number;
  /**
   * Allocates an uninitialised array: the caller must write every byte. Throws a RangeError unless `bytes` is a
   * non-negative integer.
   */
  allocate(bytes: number): Uint8Array;
  /**
   * A 32-bit integer that clients cannot guess, so that they cannot choose ids whose hashes collide. No result depends
   * on it.
   */
  readonly hashSeed?: number;
  /** Limit of the JavaScript heap, if there is one. No result of a command depends on it. */
  readonly heapBytes?: number;
}
