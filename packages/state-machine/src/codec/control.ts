/**
 * Binary encoding of lease and alarm operations, part of the command format (codec/command.ts).
 *
 *     lease-grant   kind u8 | time u64 | lease int64 | ttl signed
 *     lease-renew   kind u8 | time u64 | lease int64
 *     lease-expire  kind u8 | time u64 | count varint | leases int64
 *       with a date kind u8 | time u64 | count varint | leases int64 | epoch signed | skipped time varint
 *     lease-revoke  kind u8 | lease int64
 *     alarm         kind u8 | 0 activate, 1 deactivate | 1 no-space, 2 corrupt | member varint
 *
 * These commands never carry write limits, so the timestamp is always at TIME_OFFSET. This lets the leader stamp a
 * forwarded command without decoding it (stampTime). Key commands have a timestamp only if TIMED is set; it then
 * follows the flags byte.
 */

import { INT64_BYTES, VARINT_BYTES_MAX, writeU64 } from '@quorate/common/integers';
import { type ByteWriter, codeOf, type FieldReader, StoreCodecError, unreachable } from '../bytes/bytes.js';
import { LATEST_CLUSTER_VERSION, SINCE } from '../model/features.js';
import type { Alarm, AlarmKind, AlarmOperation, Command, DateMark, LeaseId, LeaseOperation } from '../model/types.js';

export type ControlOperation = LeaseOperation | AlarmOperation;

export const COMMAND_FORMAT_VERSION = 1;

const KIND_LEASE_GRANT = 6;
const KIND_LEASE_RENEW = 7;
const KIND_LEASE_EXPIRE = 8;
const KIND_LEASE_REVOKE = 9;
const KIND_ALARM = 10;
const KIND_EXPIRE_WITH_WALL_CLOCK = 13;

/** Flag in a command: the command carries WriteLimits, which bound the sizes and the number of keys. */
export const LIMITS = 1;
/**
 * Flag in a command of version 3 or later: a cluster timestamp is present, because one of the command's puts has a TTL.
 */
export const TIMED = 8;
/** Offset of the timestamp in a lease command: after the format version, the "no limits" byte and the kind. */
const TIME_OFFSET = 3;
/** Offset of the timestamp in a TIMED command: after the format version and the flags. */
const FLAGGED_TIME_OFFSET = 2;

/**
 * Highest cluster time that a command may carry, in milliseconds. Adding the longest TTL to this time still gives a
 * safe integer.
 */
export const TIME_MS_MAX: number = 2 ** 52;
/** Maximum lead of key time (the clock for key TTLs) over cluster time, so that deadlines stay safe integers. */
export const SKIPPED_MS_MAX: number = 2 ** 51;

const ALARM_ACTIONS: readonly AlarmOperation['action'][] = ['activate', 'deactivate'];
/** Alarm kinds, ordered by their numbers in etcd's API, starting at 1. */
const ALARM_KINDS: readonly AlarmKind[] = ['no-space', 'corrupt'];

/** Writes the leader's cluster time into an encoded command. Returns false if the command has no timestamp field. */
export function stampTime(data: Uint8Array, timeMs: number): boolean {
  if (!isTime(timeMs)) throw new Error(`invalid timestamp: ${timeMs}`);
  if (!hasTimestamp(data)) return false;
  writeU64(data, putsWithTtl(data) ? FLAGGED_TIME_OFFSET : TIME_OFFSET, timeMs);
  return true;
}

/** Whether an encoded command contains a put with a TTL. */
export function putsWithTtl(data: Uint8Array): boolean {
  return mayBeTimed(data) && ((data[1] ?? 0) & TIMED) !== 0;
}

/**
 * Whether the entry's version allows the TIMED flag. Entries of version 6, and non-command entries such as an address,
 * have no timestamp, and their second byte need not be flags.
 */
function mayBeTimed(data: Uint8Array): boolean {
  const version = data[0] ?? 0;
  if (version >= SINCE.sessions) return version <= LATEST_CLUSTER_VERSION;
  return version === SINCE.putUpdates || version === SINCE.slidingWindows;
}

/** Whether stampTime() would write a time into the command. */
export function hasTimestamp(data: Uint8Array): boolean {
  if (putsWithTtl(data)) return data.length >= FLAGGED_TIME_OFFSET + INT64_BYTES;
  const kind = data[TIME_OFFSET - 1] ?? 0;
  const isTimed = (kind >= KIND_LEASE_GRANT && kind <= KIND_LEASE_EXPIRE) || kind === KIND_EXPIRE_WITH_WALL_CLOCK;
  // Lease commands have their timestamp at the same offset in every format version. A request id and an author come
  // last.
  const isPlain = data[0] === COMMAND_FORMAT_VERSION && data[1] === 0;
  const isAuthored = mayBeTimed(data) && ((data[1] ?? 0) & LIMITS) === 0;
  return isTimed && (isPlain || isAuthored) && data.length >= TIME_OFFSET + INT64_BYTES;
}

/** Whether an encoded command renews a lease. */
export function isRenewal(data: Uint8Array): boolean {
  return data[TIME_OFFSET - 1] === KIND_LEASE_RENEW && !putsWithTtl(data) && hasTimestamp(data);
}

export function isTime(timeMs: number): boolean {
  return Number.isSafeInteger(timeMs) && timeMs >= 0 && timeMs <= TIME_MS_MAX;
}

export function isControlKind(kind: number): boolean {
  return (kind >= KIND_LEASE_GRANT && kind <= KIND_ALARM) || kind === KIND_EXPIRE_WITH_WALL_CLOCK;
}

export function isControl(operation: Command['operation']): operation is ControlOperation {
  switch (operation.kind) {
    case 'put':
    case 'delete':
    case 'txn':
    case 'compact':
    case 'raise-revision':
    case 'auth':
      return false;
    case 'lease-grant':
    case 'lease-renew':
    case 'lease-revoke':
    case 'lease-expire':
    case 'alarm':
      return true;
    default:
      return unreachable(operation);
  }
}

export function controlBytesMax(operation: ControlOperation): number {
  const fixed = 1 + 2 * INT64_BYTES + 2 * (VARINT_BYTES_MAX + 1);
  return operation.kind === 'lease-expire' ? fixed + operation.leases.length * INT64_BYTES : fixed;
}

export function writeControl(writer: ByteWriter, operation: ControlOperation): void {
  switch (operation.kind) {
    case 'lease-grant':
      writeTimed(writer, KIND_LEASE_GRANT, operation.timeMs);
      writer.int64(operation.lease);
      writer.signed(operation.ttlSeconds);
      break;

    case 'lease-renew':
      writeTimed(writer, KIND_LEASE_RENEW, operation.timeMs);
      writer.int64(operation.lease);
      break;

    case 'lease-expire':
      writeTimed(
        writer,
        operation.date === undefined ? KIND_LEASE_EXPIRE : KIND_EXPIRE_WITH_WALL_CLOCK,
        operation.timeMs,
      );
      writeLeases(writer, operation.leases);
      if (operation.date !== undefined) writeWallClockSync(writer, operation.date);
      break;

    case 'lease-revoke':
      writer.byte(KIND_LEASE_REVOKE);
      writer.int64(operation.lease);
      break;

    case 'alarm':
      writer.byte(KIND_ALARM);
      writer.byte(codeOf(ALARM_ACTIONS, operation.action, 'the alarm action'));
      writeAlarm(writer, operation);
      break;

    default:
      unreachable(operation);
  }
}

function writeTimed(writer: ByteWriter, kind: number, timeMs: number): void {
  writer.byte(kind);
  writeTime(writer, timeMs);
}

export function writeTime(writer: ByteWriter, timeMs: number): void {
  if (!isTime(timeMs)) throw new StoreCodecError(`invalid timestamp: ${timeMs}`);
  writer.uint53(timeMs);
}

export function readControl(reader: FieldReader, kind: number): ControlOperation {
  switch (kind) {
    case KIND_LEASE_GRANT:
      return { kind: 'lease-grant', timeMs: readTime(reader), lease: reader.int64(), ttlSeconds: reader.signed() };
    case KIND_LEASE_RENEW:
      return { kind: 'lease-renew', timeMs: readTime(reader), lease: reader.int64() };
    case KIND_LEASE_EXPIRE:
      return { kind: 'lease-expire', timeMs: readTime(reader), leases: readLeases(reader) };
    case KIND_EXPIRE_WITH_WALL_CLOCK:
      return {
        kind: 'lease-expire',
        timeMs: readTime(reader),
        leases: readLeases(reader),
        date: readWallClockSync(reader),
      };
    case KIND_LEASE_REVOKE:
      return { kind: 'lease-revoke', lease: reader.int64() };
    case KIND_ALARM: {
      const action = ALARM_ACTIONS[reader.byte()];
      if (action === undefined) throw new StoreCodecError('unknown alarm action');
      return { kind: 'alarm', action, ...readAlarm(reader) };
    }
    default:
      throw new StoreCodecError(`unknown operation kind ${kind}`);
  }
}

export function readTime(reader: FieldReader): number {
  const timeMs = reader.uint53();
  if (timeMs > TIME_MS_MAX) throw new StoreCodecError(`invalid timestamp: ${timeMs}`);
  return timeMs;
}

export const WALL_CLOCK_SYNC_BYTES_MAX: number = 1 + 2 * VARINT_BYTES_MAX;

export function writeWallClockSync(writer: ByteWriter, { epochMs, skippedMs }: DateMark): void {
  writer.signed(epochMs);
  writer.varint(skippedMs);
}

export function readWallClockSync(reader: FieldReader): DateMark {
  return { epochMs: reader.signed(), skippedMs: reader.varint() };
}

export function writeLeases(writer: ByteWriter, leases: readonly LeaseId[]): void {
  writer.list(leases, (lease) => writer.int64(lease));
}

export function readLeases(reader: FieldReader): LeaseId[] {
  return reader.items(reader.count(INT64_BYTES), () => reader.int64());
}

const ALARM_BYTES_MAX: number = 1 + VARINT_BYTES_MAX;
export const ALARM_BYTES_MIN = 2;

function writeAlarm(writer: ByteWriter, alarm: Alarm): void {
  writer.byte(1 + codeOf(ALARM_KINDS, alarm.alarm, 'the alarm'));
  writer.varint(alarm.member);
}

export function readAlarm(reader: FieldReader): Alarm {
  const number = reader.byte();
  const alarm = ALARM_KINDS[number - 1];
  if (alarm === undefined) throw new StoreCodecError(`unknown alarm ${number}`);
  return { alarm, member: reader.varint() };
}

export function alarmsBytesMax(alarms: readonly Alarm[]): number {
  return VARINT_BYTES_MAX + alarms.length * ALARM_BYTES_MAX;
}

export function writeAlarms(writer: ByteWriter, alarms: readonly Alarm[]): void {
  writer.list(alarms, (alarm) => writeAlarm(writer, alarm));
}
