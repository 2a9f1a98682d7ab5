/** Segment files of the log: their names and headers. */

import { assert } from '@quorate/common/assert';
import { readU32, readU64, writeU32, writeU64 } from '@quorate/common/integers';
import type { Platform } from '@quorate/io';
import { WalError } from './errors.js';
import { SECTOR_DATA_BYTES } from './sectors.js';

export const WAL_DIRECTORY = 'wal';
/** Format version of all files in a data directory. This program cannot read any other version. */
export const FORMAT_VERSION = 1;
/** File magic: 'QUORWAL' plus a line feed, which detects corruption by text-mode file transfers. */
const MAGIC: readonly number[] = [0x51, 0x55, 0x4f, 0x52, 0x57, 0x41, 0x4c, 0x0a];
/** The header fits into the first sector, so it is written wholly or not at all. */
export const SEGMENT_HEADER_BYTES = 64;
/** Maximum segment size, limited by the header's 32-bit size field. */
export const SEGMENT_BYTES_MAX: number = 2 ** 32 - 1;
/** Offset of the header's checksum, in this and all later versions. */
const CHECKSUM_OFFSET = 60;

assert(SEGMENT_HEADER_BYTES <= SECTOR_DATA_BYTES, 'a segment header must fit into one sector');

export interface SegmentHeader {
  readonly clusterId: number;
  readonly memberId: number;
  /** Number of the segment, which is also its file name. */
  readonly sequence: number;
  /** Size of the file when it was created. A shorter file has been cut off. */
  readonly capacityBytes: number;
  /**
   * Index and term of the last entry before this segment. If earlier segments were deleted, a snapshot must cover that
   * entry.
   */
  readonly beginIndex: number;
  readonly beginTerm: number;
  /** The chained checksum at the end of the previous segment, or 0 for the first segment. */
  readonly chain: number;
}

const NAME = /^\d{16}\.log$/;

export function segmentPath(sequence: number): string {
  return `${WAL_DIRECTORY}/${String(sequence).padStart(16, '0')}.log`;
}

/** Parses the sequence number from a segment's file name. Returns undefined if the name does not end in `.log`. */
export function segmentSequence(name: string): number | undefined {
  if (!name.endsWith('.log')) return undefined;
  const sequence = NAME.test(name) ? Number(name.slice(0, 16)) : 0;
  if (!Number.isSafeInteger(sequence) || sequence === 0) {
    const detail = 'invalid segment file name (if the file is a stray copy, move it away, and start again)';
    throw new WalError('corrupt', `${WAL_DIRECTORY}/${name}`, 0, detail);
  }
  return sequence;
}

export function encodeSegmentHeader(platform: Platform, header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  bytes.set(MAGIC);
  writeU32(bytes, 8, FORMAT_VERSION);
  writeU32(bytes, 12, header.capacityBytes);
  writeU64(bytes, 16, header.clusterId);
  writeU64(bytes, 24, header.memberId);
  writeU64(bytes, 32, header.sequence);
  writeU64(bytes, 40, header.beginIndex);
  writeU64(bytes, 48, header.beginTerm);
  writeU32(bytes, 56, header.chain);
  writeU32(bytes, CHECKSUM_OFFSET, platform.crc32(bytes.subarray(0, CHECKSUM_OFFSET), 0));
  return bytes;
}

/** Whether the header has the right checksum. `bytes` may be longer than the header. */
export function isHeaderIntact(platform: Platform, bytes: Uint8Array): boolean {
  return platform.crc32(bytes.subarray(0, CHECKSUM_OFFSET), 0) === readU32(bytes, CHECKSUM_OFFSET);
}

/**
 * Decodes a segment header. Throws a WalError if the format version is unsupported or the header does not match
 * `expected`.
 */
export function decodeSegmentHeader(
  platform: Platform,
  bytes: Uint8Array,
  path: string,
  expected: { readonly clusterId: number; readonly memberId: number; readonly sequence: number },
): SegmentHeader {
  if (MAGIC.some((byte, i) => bytes[i] !== byte)) throw new WalError('corrupt', path, 0, 'not a log segment');
  if (!isHeaderIntact(platform, bytes)) throw new WalError('corrupt', path, 0, 'segment header damaged');
  const version = readU32(bytes, 8);
  if (version !== FORMAT_VERSION) {
    throw new WalError('version', path, 8, `unsupported format version ${version}: expected ${FORMAT_VERSION}`);
  }

  const header: SegmentHeader = {
    capacityBytes: readU32(bytes, 12),
    clusterId: readU64(bytes, 16),
    memberId: readU64(bytes, 24),
    sequence: readU64(bytes, 32),
    beginIndex: readU64(bytes, 40),
    beginTerm: readU64(bytes, 48),
    chain: readU32(bytes, 56),
  };

  if (header.clusterId !== expected.clusterId || header.memberId !== expected.memberId) {
    throw new WalError(
      'foreign',
      path,
      16,
      `belongs to member ${header.memberId} of cluster ${header.clusterId}, not to member ${expected.memberId} of cluster ${expected.clusterId}`,
    );
  }
  if (header.sequence !== expected.sequence) {
    throw new WalError(
      'corrupt',
      path,
      32,
      `contains segment ${header.sequence}, but the file name indicates segment ${expected.sequence}`,
    );
  }
  return header;
}
