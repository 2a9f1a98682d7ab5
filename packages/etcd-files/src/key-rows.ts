/**
 * The rows of etcd's bucket `key`, one for each change. Numbers in keys are big-endian.
 *
 *     key     revision u64 | `_` | number of the change within its revision u64 | `t`, if it is a deletion
 *     value   1 key | 2 create revision | 3 mod revision | 4 version | 5 value | 6 lease; a deletion has only the key
 */
import { varintBytes, writeVarint } from '@quorate/common/integers';
import { NO_LEASE, type OrderedVersions, REVISION_MAX, type WrittenVersion } from '@quorate/state-machine';
import { corruptionError } from './bolt-reader.js';
import type { OutputRow } from './bolt-writer.js';
import { int64Bytes, ProtobufFieldReader } from './fields.js';

const REVISION_BYTES = 17;
const NO_VALUE = Buffer.alloc(0);
const TAGS = { key: 0x0a, createRevision: 0x10, modRevision: 0x18, version: 0x20, value: 0x2a, lease: 0x30 } as const;

export function isDeletion(rowKey: string): boolean {
  return rowKey[REVISION_BYTES] === 't';
}

/** Parses the revision in a row's key, or in etcd's record of its last compaction. */
export function decodeRevision(text: string, position: number): number {
  const isWellFormed = text[8] === '_' && text.length === REVISION_BYTES + (isDeletion(text) ? 1 : 0);
  let revision = 0;
  for (let at = 0; at < 8; at++) revision = 256 * revision + text.charCodeAt(at);
  if (!isWellFormed || revision > REVISION_MAX) {
    throw corruptionError(position, `a revision is malformed or above ${REVISION_MAX}`);
  }
  return revision;
}

export function encodeRevision(revision: number, change = 0, into: Buffer = Buffer.alloc(REVISION_BYTES)): Buffer {
  into.writeUInt32BE(Math.floor(revision / 2 ** 32), 0);
  into.writeUInt32BE(revision >>> 0, 4);
  into[8] = 0x5f;
  into.writeUInt32BE(change, 13);
  return into;
}

export interface EtcdKeyRow extends Omit<WrittenVersion, 'order'> {
  readonly key: Buffer;
}

/** The key and the value in the result are views into `row`. */
export function decodeKeyRow(row: Buffer): EtcdKeyRow {
  let [key, value, lease]: [Buffer, Buffer, bigint] = [NO_VALUE, NO_VALUE, NO_LEASE];
  let [createRevision, modRevision, version] = [0, 0, 0];
  for (const fields = new ProtobufFieldReader(row); fields.next(); ) {
    if (fields.field === 1) key = fields.bytes;
    else if (fields.field === 2) createRevision = fields.number;
    else if (fields.field === 3) modRevision = fields.number;
    else if (fields.field === 4) version = fields.number;
    else if (fields.field === 5) value = fields.bytes;
    else if (fields.field === 6) lease = fields.int64;
  }
  return { key, createRevision, modRevision, version, value, lease };
}

/** Yields a row for each version in the store. The row object is reused. */
export function* keyRowsOf(versions: OrderedVersions): Generator<OutputRow, void> {
  const { record } = versions;
  const deletionKey = Buffer.alloc(REVISION_BYTES + 1);
  deletionKey.write('t', REVISION_BYTES, 'latin1');
  const putKey = deletionKey.subarray(0, REVISION_BYTES);
  const row = { key: putKey, valueBytes: 0, writeValue: (into: Buffer, at: number) => write(versions, into, at) };

  for (let at = 0, revision = 0, change = 0; at < versions.count; at++) {
    versions.read(at);
    change = record.modRevision === revision ? change + 1 : 0;
    revision = record.modRevision;
    encodeRevision(revision, change, putKey);
    row.key = versions.isDelete ? deletionKey : putKey;
    row.valueBytes = encodedLength(versions);
    yield row;
  }
}

function encodedLength({ record, keyBytes, isDelete }: OrderedVersions): number {
  const key = 1 + varintBytes(keyBytes) + keyBytes;
  if (isDelete) return key;
  const { createRevision, modRevision, version, valueLength } = record;
  const numbers = 3 + varintBytes(createRevision) + varintBytes(modRevision) + varintBytes(version);
  const value = valueLength === 0 ? 0 : 1 + varintBytes(valueLength) + valueLength;
  return key + numbers + value + (record.hasLease ? 1 + int64Bytes(record.lease).length : 0);
}

/** Leaves out empty fields as etcd does, so that etcd's hash of the rows is the same as if it had written them. */
function write(versions: OrderedVersions, into: Buffer, offset: number): void {
  const { record, keyBytes } = versions;
  let at = writeField(into, offset, TAGS.key, keyBytes);
  versions.copyKey(into, at);
  if (versions.isDelete) return;
  at = writeField(into, at + keyBytes, TAGS.createRevision, record.createRevision);
  at = writeField(into, at, TAGS.modRevision, record.modRevision);
  at = writeField(into, at, TAGS.version, record.version);
  if (record.valueLength > 0) {
    at = writeField(into, at, TAGS.value, record.valueLength);
    record.copyValue(into, at);
    at += record.valueLength;
  }
  if (record.hasLease) into.set([TAGS.lease, ...int64Bytes(record.lease)], at);
}

function writeField(into: Buffer, offset: number, tag: number, value: number): number {
  into[offset] = tag;
  return writeVarint(into, offset + 1, value);
}
