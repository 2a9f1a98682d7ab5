/** The header of a snapshot file: format, cluster, member, and the metadata of the state. */

import { assert } from '@quorate/common/assert';
import { readU32, readU64, writeU32, writeU64 } from '@quorate/common/integers';
import type { Platform } from '@quorate/io';
import type { ConfigState, SnapshotMetadata } from '@quorate/raft';
import { WalError } from './errors.js';
import { FORMAT_VERSION } from './segment.js';

export interface ClusterAndMemberIds {
  readonly clusterId: number;
  readonly memberId: number;
}

export interface SnapshotHeader {
  readonly ids: ClusterAndMemberIds;
  readonly metadata: SnapshotMetadata;
}

/** 'QUORSNP' and a line feed. */
const MAGIC: readonly number[] = [0x51, 0x55, 0x4f, 0x52, 0x53, 0x4e, 0x50, 0x0a];
/** Total size in bytes of the header's fixed fields: magic, version, header length, cluster, member, index and term. */
const FIXED_BYTES = 48;
const CHECKSUM_BYTES = 4;
/** Number of leading file bytes needed to read the format version and the header length. */
export const SNAPSHOT_PREFIX_BYTES = 16;
export const SNAPSHOT_HEADER_BYTES_MAX: number = 64 * 1024;

const LISTS = ['voters', 'learners', 'votersOutgoing', 'learnersNext'] as const;

export function encodeSnapshotHeader(
  platform: Platform,
  ids: ClusterAndMemberIds,
  metadata: SnapshotMetadata,
): Uint8Array {
  const { config } = metadata;
  const members = LISTS.reduce((sum, list) => sum + config[list].length, 0);
  const length = FIXED_BYTES + 1 + 4 * LISTS.length + 8 * members + CHECKSUM_BYTES;
  assert(length <= SNAPSHOT_HEADER_BYTES_MAX, `too many members in the configuration: ${members}`);

  const bytes = new Uint8Array(length);
  bytes.set(MAGIC);
  writeU32(bytes, 8, FORMAT_VERSION);
  writeU32(bytes, 12, length);
  writeU64(bytes, 16, ids.clusterId);
  writeU64(bytes, 24, ids.memberId);
  writeU64(bytes, 32, metadata.index);
  writeU64(bytes, 40, metadata.term);

  bytes[FIXED_BYTES] = config.autoLeave ? 1 : 0;
  let offset = FIXED_BYTES + 1;
  for (const list of LISTS) {
    writeU32(bytes, offset, config[list].length);
    offset += 4;
    for (const member of config[list]) {
      writeU64(bytes, offset, member);
      offset += 8;
    }
  }

  writeU32(bytes, offset, platform.crc32(bytes.subarray(0, offset), 0));
  return bytes;
}

/**
 * Reads the header length from the file's first bytes. Throws a WalError if the file is not a snapshot or its format is
 * unsupported.
 */
export function snapshotHeaderBytes(file: string, prefix: Uint8Array): number {
  if (prefix.length < SNAPSHOT_PREFIX_BYTES || MAGIC.some((byte, i) => prefix[i] !== byte)) {
    throw new WalError('corrupt', file, 0, 'not a snapshot file');
  }
  const version = readU32(prefix, 8);
  if (version !== FORMAT_VERSION) {
    throw new WalError('version', file, 8, `unsupported format version ${version}: expected ${FORMAT_VERSION}`);
  }
  const length = readU32(prefix, 12);
  const lengthMin = FIXED_BYTES + 1 + 4 * LISTS.length + CHECKSUM_BYTES;
  if (length < lengthMin || length > SNAPSHOT_HEADER_BYTES_MAX) {
    throw new WalError('corrupt', file, 12, `invalid header length: ${length} bytes`);
  }
  return length;
}

/** Decodes a snapshot header and verifies that its cluster and member match `ids`. */
export function decodeSnapshotHeader(
  platform: Platform,
  ids: ClusterAndMemberIds,
  file: string,
  bytes: Uint8Array,
): SnapshotMetadata {
  const {
    ids: { clusterId, memberId },
    metadata,
  } = readSnapshotHeader(platform, file, bytes);
  if (clusterId !== ids.clusterId || memberId !== ids.memberId) {
    const detail = `belongs to member ${memberId} of cluster ${clusterId}, not to member ${ids.memberId} of cluster ${ids.clusterId}`;
    throw new WalError('foreign', file, 16, detail);
  }
  return metadata;
}

/** Decodes a snapshot header without checking which cluster or member it belongs to. */
export function readSnapshotHeader(platform: Platform, file: string, bytes: Uint8Array): SnapshotHeader {
  const end = bytes.length - CHECKSUM_BYTES;
  if (platform.crc32(bytes.subarray(0, end), 0) !== readU32(bytes, end)) {
    throw new WalError('corrupt', file, 0, 'snapshot header damaged');
  }
  const config = decodeConfig(bytes, end);
  if (config === undefined) {
    throw new WalError(
      'corrupt',
      file,
      FIXED_BYTES,
      'the size of the cluster configuration does not match the header length',
    );
  }
  return {
    ids: { clusterId: readU64(bytes, 16), memberId: readU64(bytes, 24) },
    metadata: { index: readU64(bytes, 32), term: readU64(bytes, 40), config },
  };
}

function decodeConfig(bytes: Uint8Array, end: number): ConfigState | undefined {
  const lists: number[][] = [];
  let offset = FIXED_BYTES + 1;
  for (const _ of LISTS) {
    if (offset + 4 > end) return undefined;
    const count = readU32(bytes, offset);
    offset += 4;
    if (offset + 8 * count > end) return undefined;

    const list: number[] = [];
    for (let i = 0; i < count; i += 1, offset += 8) list.push(readU64(bytes, offset));
    lists.push(list);
  }

  if (offset !== end) return undefined;
  const [voters = [], learners = [], votersOutgoing = [], learnersNext = []] = lists;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave: bytes[FIXED_BYTES] === 1 };
}
