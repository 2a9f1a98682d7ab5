/**
 * The log is written in frames. A frame is accepted whole or not at all.
 *
 *     magic 4 | payload bytes 4 | unsynced bytes 4 | chain 4 | header checksum 4 | payload ... | 0xff
 *
 * `chain` is a running CRC-32. It covers the rest of the frame after the header, including the sector markers
 * (sectors.ts). It starts from the previous frame's `chain`, even if that frame is in the previous segment. A frame is
 * therefore valid only directly after its original predecessor.
 *
 * The header checksum covers the header, the segment's sequence and the frame's offset. A header can therefore be
 * verified without its payload, and is valid only at its original position.
 *
 * `unsynced bytes` is the number of bytes directly before this frame that may not have been durable when it was
 * written. All earlier bytes had been synced, so damage there means that the disk has lost acknowledged data.
 */

import { readU32, writeU32, writeU64 } from '@quorate/common/integers';
import type { Platform } from '@quorate/io';

export const FRAME_HEADER_BYTES = 20;
/** Terminator byte of a frame's payload. It is nonzero, so that the frame's last sector cannot look unwritten. */
export const FRAME_END = 0xff;
/** Frame magic: 'QFr' followed by the byte 1. All four bytes are nonzero. */
const FRAME_MAGIC = 0x0172_4651;
const FRAME_MAGIC_FIRST_BYTE: number = FRAME_MAGIC & 0xff;

export interface FrameHeader {
  /** Length of the payload in the stream, including FRAME_END. */
  readonly payloadBytes: number;
  readonly unsyncedBytes: number;
  readonly chain: number;
}

/**
 * Number of bytes that the header checksum covers: the header fields, the segment's sequence number and the frame's
 * offset.
 */
const CHECKED_BYTES = 32;
const CHECKSUM_OFFSET = 16;

function headerChecksum(platform: Platform, scratch: Uint8Array, sequence: number, offset: number): number {
  const saved = readU32(scratch, CHECKSUM_OFFSET);
  writeU64(scratch, CHECKSUM_OFFSET, sequence);
  writeU64(scratch, CHECKSUM_OFFSET + 8, offset);
  const checksum = platform.crc32(scratch.subarray(0, CHECKED_BYTES), 0);
  writeU32(scratch, CHECKSUM_OFFSET, saved);
  return checksum;
}

/**
 * Allocates a buffer for computing a frame header's checksum. The checksum covers the header, the segment's sequence
 * number and the frame's offset.
 */
export function frameScratch(): Uint8Array {
  return new Uint8Array(CHECKED_BYTES);
}

/** Writes the header to scratch[0, FRAME_HEADER_BYTES). */
export function encodeFrameHeader(
  platform: Platform,
  scratch: Uint8Array,
  header: FrameHeader,
  sequence: number,
  offset: number,
): void {
  writeU32(scratch, 0, FRAME_MAGIC);
  writeU32(scratch, 4, header.payloadBytes);
  writeU32(scratch, 8, header.unsyncedBytes);
  writeU32(scratch, 12, header.chain);
  writeU32(scratch, CHECKSUM_OFFSET, headerChecksum(platform, scratch, sequence, offset));
}

/** Decodes scratch[0, FRAME_HEADER_BYTES). Returns undefined unless the header is valid for this segment and offset. */
export function decodeFrameHeader(
  platform: Platform,
  scratch: Uint8Array,
  sequence: number,
  offset: number,
): FrameHeader | undefined {
  if (readU32(scratch, 0) !== FRAME_MAGIC) return undefined;
  const checksum = readU32(scratch, CHECKSUM_OFFSET);
  if (checksum !== headerChecksum(platform, scratch, sequence, offset)) return undefined;
  return { payloadBytes: readU32(scratch, 4), unsyncedBytes: readU32(scratch, 8), chain: readU32(scratch, 12) };
}

/** Whether a frame can start with this byte. */
export function mayBeginFrame(byte: number | undefined): boolean {
  return byte === FRAME_MAGIC_FIRST_BYTE;
}
