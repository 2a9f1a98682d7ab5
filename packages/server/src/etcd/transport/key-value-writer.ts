/**
 * Encodes the results of a range as a repeated field of key-values, directly from the store's memory. This bypasses the
 * generic protobuf codec, which would account for half of the time and most of the memory of a large range request.
 */

import { varintBytes, writeVarint } from '@quorate/common/integers';
import type { RangeWalk } from '@quorate/state-machine';

/** Tags of RangeResponse.kvs and DeleteRangeResponse.prev_kvs. */
export const KVS = 0x12;
export const PREV_KVS = 0x1a;
const KEY = 0x0a;
const CREATE_REVISION = 0x10;
const MOD_REVISION = 0x18;
const VERSION = 0x20;
const VALUE = 0x2a;
const LEASE = 0x30;
/**
 * Maximum encoding overhead of a key-value pair. Each of its seven fields takes a one-byte tag and a varint of up to
 * ten bytes.
 */
const FRAMING_BYTES_MAX = 7 * 11;

/** Encoded size of the range iterator's current key-value pair, including its tag and length. */
export function keyValueBytes(walk: RangeWalk): number {
  const body = bodyBytes(walk);
  return 1 + varintBytes(body) + body;
}

/** An upper bound of keyValueBytes() that is quicker to compute. */
export function keyValueBytesMax({ keyBytes, record, operation }: RangeWalk): number {
  return FRAMING_BYTES_MAX + keyBytes + (operation.keysOnly ? 0 : record.valueLength);
}

function bodyBytes({ keyBytes, record, operation }: RangeWalk): number {
  const valueBytes = operation.keysOnly ? 0 : record.valueLength;
  let bytes = 1 + varintBytes(keyBytes) + keyBytes;
  // The two revisions and the version are always encoded: protobuf omits only zeros, and these fields are never 0.
  bytes += 3 + varintBytes(record.createRevision) + varintBytes(record.modRevision) + varintBytes(record.version);
  if (valueBytes > 0) bytes += 1 + varintBytes(valueBytes) + valueBytes;
  return record.hasLease ? bytes + 1 + int64Bytes(record.lease) : bytes;
}

/**
 * Writes the range iterator's current key-value pair and returns the next offset. `into` must have room for
 * keyValueBytes() bytes.
 */
export function writeKeyValue(into: Uint8Array, offset: number, walk: RangeWalk, tag: number = KVS): number {
  const { record, operation } = walk;
  let at = offset;
  into[at++] = tag;
  at = writeVarint(into, at, bodyBytes(walk));

  into[at++] = KEY;
  at = writeVarint(into, at, walk.keyBytes);
  at += walk.copyKey(into, at);

  into[at++] = CREATE_REVISION;
  at = writeVarint(into, at, record.createRevision);
  into[at++] = MOD_REVISION;
  at = writeVarint(into, at, record.modRevision);
  into[at++] = VERSION;
  at = writeVarint(into, at, record.version);

  const { valueLength } = record;
  if (valueLength > 0 && !operation.keysOnly) {
    into[at++] = VALUE;
    at = writeVarint(into, at, valueLength);
    record.copyValue(into, at);
    at += valueLength;
  }

  if (!record.hasLease) return at;
  into[at++] = LEASE;
  return writeInt64(into, at, record.lease);
}

function int64Bytes(value: bigint): number {
  let bytes = 1;
  for (let rest = BigInt.asUintN(64, value); rest > 0x7fn; rest >>= 7n) bytes++;
  return bytes;
}

function writeInt64(into: Uint8Array, offset: number, value: bigint): number {
  let at = offset;
  let rest = BigInt.asUintN(64, value);
  for (; rest > 0x7fn; rest >>= 7n) into[at++] = Number(rest & 0x7fn) | 0x80;
  into[at++] = Number(rest);
  return at;
}
