/**
 * The checksummed blocks that make up a snapshot file. Each block has this layout:
 *
 *     length (4 bytes) | checksum (4 bytes) | data
 *
 * The checksum is a CRC-32 of the block's length and data. It is seeded with the previous block's checksum, so the
 * blocks form a chain.
 *
 * A block of length 0 ends the sequence. This end block also stores the sum of all block lengths as a u64, to detect
 * missing blocks.
 */

import { withoutSeed, withSeed } from '@quorate/common/checksums';
import { readU32, readU64, writeU32, writeU64 } from '@quorate/common/integers';
import type { Platform } from '@quorate/io';

export const BLOCK_HEADER_BYTES = 8;
export const BLOCK_END_BYTES = 16;
export const BLOCK_BYTES_MAX: number = 1024 * 1024;

const lengthScratch = new Uint8Array(4);

function seedOf(platform: Platform, length: number, chain: number): number {
  writeU32(lengthScratch, 0, length);
  return platform.crc32(lengthScratch, chain);
}

function checksumOf(platform: Platform, length: number, bytes: Uint8Array, chain: number): number {
  return platform.crc32(bytes, seedOf(platform, length, chain));
}

/** `checksum` is the CRC-32 of `bytes` alone. */
export function blockHeader(
  platform: Platform,
  bytes: Uint8Array,
  chain: number,
  checksum: number = platform.crc32(bytes, 0),
): Uint8Array {
  const header = new Uint8Array(BLOCK_HEADER_BYTES);
  writeU32(header, 0, bytes.length);
  writeU32(header, 4, withSeed(checksum, seedOf(platform, bytes.length, chain), bytes.length));
  return header;
}

/** Returns the CRC-32 of a block's data alone. blockMatches() must have accepted the block. */
export function dataChecksum(platform: Platform, header: Uint8Array, chain: number): number {
  const length = blockLength(header);
  return withoutSeed(blockChain(header), seedOf(platform, length, chain), length);
}

export function blockEnd(platform: Platform, totalBytes: number, chain: number): Uint8Array {
  const end = new Uint8Array(BLOCK_END_BYTES);
  writeU64(end, 8, totalBytes);
  writeU32(end, 4, checksumOf(platform, 0, end.subarray(8), chain));
  return end;
}

/**
 * Reads the checksum from a block header or from the end block. Each checksum is seeded with that of the previous
 * block.
 */
export function blockChain(header: Uint8Array): number {
  return readU32(header, 4);
}

export function blockLength(header: Uint8Array): number {
  return readU32(header, 0);
}

export function blockMatches(platform: Platform, header: Uint8Array, bytes: Uint8Array, chain: number): boolean {
  return checksumOf(platform, blockLength(header), bytes, chain) === blockChain(header);
}

export function blockTotal(endBytes: Uint8Array): number {
  return readU64(endBytes, 0);
}
