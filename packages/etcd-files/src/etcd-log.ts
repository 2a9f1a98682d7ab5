/**
 * Checks that the database in etcd's data directory has every change of its write-ahead log. etcd syncs the log before
 * it acknowledges a write, and the database a little later. The log holds requests and not their results, so only etcd
 * can replay it. Its commit index does not help, because etcd may acknowledge a write before it records that index.
 *
 *     frame    length u56 | padding u8 | record | padding to 8 bytes. Zeros end a file.
 *     record   1 type | 2 CRC-32C, which runs on over the data of all records | 3 data
 *     entry    1 type | 2 term | 3 index | 4 request
 */
import { closeSync, fstatSync, openSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { EtcdFileError } from './bolt-format.js';
import { ProtobufFieldReader } from './fields.js';
import { FileWindow } from './file-window.js';

const RECORD = { entry: 2, checksum: 4, snapshot: 5 } as const;
const REQUEST = { compaction: 7, grant: 8, revoke: 9, enable: 1000, disable: 1011 } as const;
/**
 * Field numbers of the requests that do not affect restored data: id, v2, range, alarm, checkpoint, header, reads of
 * users, versions.
 */
const IGNORED_REQUEST_FIELDS: ReadonlySet<number> = new Set([
  1, 2, 3, 10, 11, 100, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302,
]);
const FILE_NAME = /^[0-9a-f]{16}-([0-9a-f]{16})\.wal$/;
const READ_AHEAD_BYTES = 1024 * 1024;

export const LOG_ADVICE: string =
  'start etcd on this directory again, run `etcdctl snapshot save`, and restore that file';

/** The part of the database with which the log is compared. */
export interface AppliedState {
  readonly index: number;
  readonly compactRevision: number;
  readonly leases: ReadonlySet<bigint>;
  readonly isAuthEnabled: boolean;
}

/**
 * The effect of a log entry after the database's applied index. etcd 3.4 does not raise that index for requests that
 * change no key.
 */
type EntryEffect =
  | { readonly kind: 'none' | 'unknown' }
  | { readonly kind: 'compaction'; readonly revision: number }
  | { readonly kind: 'auth'; readonly isEnabled: boolean }
  | { readonly kind: 'lease'; readonly lease: bigint; readonly exists: boolean };

/** Throws unless the database contains every change of the write-ahead log in `folder`. */
export function requireApplied(folder: string, applied: AppliedState): void {
  const names = readdirSync(folder)
    .filter((name) => FILE_NAME.test(name))
    .toSorted();
  const first = names.findLastIndex(
    (name) => Number.parseInt(FILE_NAME.exec(name)?.[1] ?? '', 16) <= applied.index + 1,
  );
  if (first === -1) {
    throw new EtcdFileError(`${folder} is missing the log from index ${applied.index + 1} onwards: ${LOG_ADVICE}`);
  }

  const effects: EntryEffect[] = [];
  for (const name of names.slice(first)) {
    for (const { type, data } of recordsOf(path.join(folder, name))) {
      if (type === RECORD.entry) recordEffect(effects, data, applied.index);
      else if (type === RECORD.snapshot && readIntegerField(data, 1) > applied.index) {
        throw logAheadError(applied, readIntegerField(data, 1));
      }
    }
  }

  if (!areEffectsApplied(applied, effects)) throw logAheadError(applied, applied.index + effects.length);
}

function areEffectsApplied(applied: AppliedState, effects: readonly EntryEffect[]): boolean {
  const leases = new Map<bigint, boolean>();
  let { isAuthEnabled } = applied;
  for (const effect of effects) {
    if (effect.kind === 'unknown' || (effect.kind === 'compaction' && effect.revision > applied.compactRevision)) {
      return false;
    }
    if (effect.kind === 'auth') isAuthEnabled = effect.isEnabled;
    if (effect.kind !== 'lease') continue;
    // The lease was revoked and granted again with the same id. The database does not show which of the two leases it
    // holds.
    if (effect.exists && leases.get(effect.lease) === false) return false;
    leases.set(effect.lease, effect.exists);
  }

  return (
    isAuthEnabled === applied.isAuthEnabled && [...leases].every(([id, exists]) => applied.leases.has(id) === exists)
  );
}

function logAheadError({ index }: AppliedState, last: number | bigint): EtcdFileError {
  return new EtcdFileError(
    `etcd's log is ahead of its database (index ${last} versus ${index}), so the database may lack acknowledged writes: ${LOG_ADVICE}`,
  );
}

function recordEffect(effects: EntryEffect[], entry: Buffer, appliedIndex: number): void {
  let [type, index, request]: [number, number, Buffer] = [0, 0, Buffer.alloc(0)];
  for (const fields = new ProtobufFieldReader(entry); fields.next(); ) {
    if (fields.field === 1) type = fields.number;
    else if (fields.field === 3) index = fields.number;
    else if (fields.field === 4) request = fields.bytes;
  }
  const at = index - appliedIndex - 1;
  if (at > effects.length) throw new EtcdFileError(`etcd's log has a gap before index ${index}: ${LOG_ADVICE}`);
  // As in Raft, an entry overwrites all earlier entries with the same or a higher index.
  effects.length = Math.max(0, at);
  if (at >= 0) effects.push(type === 0 ? effectOf(request) : { kind: 'none' });
}

function effectOf(request: Buffer): EntryEffect {
  for (const fields = new ProtobufFieldReader(request); fields.next(); ) {
    const { field } = fields;
    // Field 2 is a request of the v2 API, or the method of one that is not wrapped. Members publish their addresses
    // with v2 requests.
    if (field === 2) break;
    if (IGNORED_REQUEST_FIELDS.has(field)) continue;

    if (field === REQUEST.compaction) {
      return { kind: 'compaction', revision: Number(readIntegerField(fields.bytes, 1)) };
    }
    if (field === REQUEST.grant) return { kind: 'lease', lease: readIntegerField(fields.bytes, 2), exists: true };
    if (field === REQUEST.revoke) return { kind: 'lease', lease: readIntegerField(fields.bytes, 1), exists: false };
    if (field === REQUEST.enable || field === REQUEST.disable) {
      return { kind: 'auth', isEnabled: field === REQUEST.enable };
    }
    return { kind: 'unknown' };
  }
  return { kind: 'none' };
}

function readIntegerField(message: Buffer, field: number): bigint {
  for (const fields = new ProtobufFieldReader(message); fields.next(); ) {
    if (fields.field === field) return fields.int64;
  }
  return 0n;
}

function* recordsOf(name: string): Generator<{ readonly type: number; readonly data: Buffer }> {
  const descriptor = openSync(name, 'r');
  let position = 0;
  try {
    const file = new FileWindow(descriptor, fstatSync(descriptor).size);
    for (let checksum = 0; position < file.bytes; ) {
      const head = file.read(position, 8, READ_AHEAD_BYTES);
      const [length, last] = [head.readUIntLE(0, 6), head[7] as number];
      if (length === 0 && position > 0) return;

      let [type, expected, data]: [number, number, Buffer] = [0, -1, Buffer.alloc(0)];
      for (const fields = new ProtobufFieldReader(file.read(position + 8, length, READ_AHEAD_BYTES)); fields.next(); ) {
        if (fields.field === 1) type = fields.number;
        else if (fields.field === 2) expected = fields.number;
        else if (fields.field === 3) data = fields.bytes;
      }

      checksum = type === RECORD.checksum ? Math.max(0, expected) : crc32c(data, checksum);
      if (checksum !== Math.max(0, expected) || type === 0) {
        throw new EtcdFileError('record checksum mismatch');
      }
      yield { type, data };
      position += 8 + length + (last >= 0x80 ? last & 7 : 0);
    }

    if (position === 0) throw new EtcdFileError('the file is empty');
  } catch (error) {
    if (!(error instanceof EtcdFileError)) throw error;
    throw new EtcdFileError(`${name} is torn or damaged at byte ${position} (${error.message}): ${LOG_ADVICE}`);
  } finally {
    closeSync(descriptor);
  }
}

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = (value >>> 1) ^ (value & 1 ? 0x82f63b78 : 0);
  return value;
});

function crc32c(bytes: Uint8Array, seed: number): number {
  let value = ~seed;
  for (const byte of bytes) value = (CRC_TABLE[(value ^ byte) & 0xff] as number) ^ (value >>> 8);
  return ~value >>> 0;
}
