/**
 * Binary encoding of responses, which the leader uses to respond to forwarded commands. Numbers without a type are
 * varints.
 *
 *     format version u8 | response
 *     put      kind u8 | revision | flags u8: PREVIOUS, VALUE | the previous key-value, if PREVIOUS
 *              | the new value, if VALUE
 *     delete   kind u8 | revision | deleted | count of previous | previous
 *     range    kind u8 | revision | more u8 | count | number of key-values | key-values
 *     txn      kind u8 | revision | succeeded u8 | number of responses | responses
 *     compact  kind u8 | revision
 *     lease    kind u8 | revision | lease int64 | ttl
 *     lease-end  kind u8 | revision | count | leases int64
 *     alarm    kind u8 | revision | count | alarms, each: number u8 | member
 *     auth     kind u8 | revision
 *     error    kind u8 | code u8, plus FINAL | position, if the code is out-of-bounds
 *     key-value  key | value | createRevision | modRevision | version | 0, or 1 and the lease int64
 */

import { INT64_BYTES, VARINT_BYTES_MAX } from '@quorate/common/integers';
import {
  asCodecError,
  ByteWriter,
  codeOf,
  FieldReader,
  flagBit,
  StoreCodecError,
  unreachable,
} from '../bytes/bytes.js';
import type { Platform } from '../model/platform.js';
import { type KeyValue, NO_LEASE, type Response, type StoreErrorCode } from '../model/types.js';
import { ALARM_BYTES_MIN, alarmsBytesMax, readAlarm, readLeases, writeAlarms, writeLeases } from './control.js';

const RESPONSE_FORMAT_VERSION = 1;
const RESPONSE_DEPTH_MAX = 256;

/** The kinds of response, in the order of their codes, which start at 1. Never reorder the list; append new kinds. */
const KINDS: readonly Response['kind'][] = [
  'put',
  'delete',
  'range',
  'txn',
  'compact',
  'error',
  'lease',
  'lease-end',
  'alarm',
  'auth',
];

// Flags of a put.
const PREVIOUS = 1;
const VALUE = 2;
/** Bit in the error code byte that encodes ErrorResponse.isFinal. */
const FINAL = 0x80;

/** Upper bounds on the bytes that the encoding adds to each response, and to each key-value pair. */
const RESPONSE_BYTES_MAX = 2 + 3 * VARINT_BYTES_MAX;
const KEY_VALUE_BYTES_MAX = 1 + 5 * VARINT_BYTES_MAX + INT64_BYTES;
const KEY_VALUE_BYTES_MIN = 6;
const RESPONSE_BYTES_MIN = 2;

/** The number that encodes each error. Never change a number; give a new error the next unused number. */
const ERROR_NUMBERS = {
  'key-not-found': 1,
  'key-empty': 2,
  'value-provided': 3,
  'lease-provided': 4,
  'lease-not-found': 5,
  compacted: 6,
  'future-revision': 7,
  'duplicate-key': 8,
  'too-many-operations': 9,
  'key-too-long': 10,
  'value-too-long': 11,
  'too-many-keys': 12,
  'lease-exists': 13,
  'lease-ttl-too-large': 14,
  'no-space': 15,
  corrupt: 16,
  'no-command': 17,
  'user-empty': 18,
  'role-empty': 19,
  'auth-invalid': 20,
  'auth-old': 21,
  'root-user-missing': 22,
  'root-role-missing': 23,
  'user-exists': 24,
  'user-not-found': 25,
  'role-exists': 26,
  'role-not-found': 27,
  'role-not-granted': 28,
  'permission-not-granted': 29,
  'permission-denied': 30,
  'not-a-number': 31,
  'not-json': 32,
  'session-lost': 33,
  'result-not-kept': 34,
  'out-of-bounds': 35,
} as const satisfies Record<StoreErrorCode, number>;

const ERROR_CODES: ReadonlyMap<number, StoreErrorCode> = new Map(
  Object.entries(ERROR_NUMBERS).map(([code, number]) => [number, code as StoreErrorCode]),
);

/** Encodes a response. Throws a StoreCodecError if the result could not be decoded. */
export function encodeResponse(platform: Platform, response: Response): Uint8Array {
  try {
    const writer = new ByteWriter(platform, 1 + responseBytesMax(response));
    writeWholeResponse(writer, response);
    return writer.finish();
  } catch (error) {
    throw asCodecError(error);
  }
}

/** Appends the bytes of encodeResponse(), which are at most one more than responseBytesMax(). */
export function writeWholeResponse(writer: ByteWriter, response: Response): void {
  writer.byte(RESPONSE_FORMAT_VERSION);
  writeResponse(writer, response, 0);
}

/**
 * Decodes a response. The values in the result share memory with `bytes`. Throws a StoreCodecError if the input is not
 * a valid encoding.
 */
export function decodeResponse(platform: Platform, bytes: Uint8Array): Response {
  const reader = new FieldReader(platform, bytes, 0, bytes.length);
  const version = reader.byte();
  if (version !== RESPONSE_FORMAT_VERSION) {
    throw new StoreCodecError(`unsupported response format ${version}: expected ${RESPONSE_FORMAT_VERSION}`);
  }
  const response = readResponse(reader, 0);
  reader.finish();
  return response;
}

function keyValueBytesMax(keyValue: KeyValue | undefined): number {
  return keyValue === undefined ? 0 : KEY_VALUE_BYTES_MAX + keyValue.key.length + keyValue.value.length;
}

export function responseBytesMax(response: Response): number {
  switch (response.kind) {
    case 'put':
      return RESPONSE_BYTES_MAX + keyValueBytesMax(response.previous) + (response.value?.length ?? 0);
    case 'delete':
      return response.previous.reduce((bytes, keyValue) => bytes + keyValueBytesMax(keyValue), RESPONSE_BYTES_MAX);
    case 'range':
      return response.keyValues.reduce((bytes, keyValue) => bytes + keyValueBytesMax(keyValue), RESPONSE_BYTES_MAX);
    case 'txn':
      return response.responses.reduce((bytes, nested) => bytes + responseBytesMax(nested), RESPONSE_BYTES_MAX);
    case 'compact':
    case 'auth':
    case 'error':
      return RESPONSE_BYTES_MAX;
    case 'lease':
      return RESPONSE_BYTES_MAX + INT64_BYTES;
    case 'lease-end':
      return RESPONSE_BYTES_MAX + response.ended.length * INT64_BYTES;
    case 'alarm':
      return RESPONSE_BYTES_MAX + alarmsBytesMax(response.alarms);
    default:
      return unreachable(response);
  }
}

function writeKeyValue(writer: ByteWriter, keyValue: KeyValue): void {
  writer.latin1(keyValue.key);
  writer.bytes(keyValue.value);
  writer.varint(keyValue.createRevision);
  writer.varint(keyValue.modRevision);
  writer.varint(keyValue.version);
  writer.byte(keyValue.lease === NO_LEASE ? 0 : 1);
  if (keyValue.lease !== NO_LEASE) writer.int64(keyValue.lease);
}

function writeKeyValues(writer: ByteWriter, keyValues: readonly KeyValue[]): void {
  writer.list(keyValues, (keyValue) => writeKeyValue(writer, keyValue));
}

function writeResponse(writer: ByteWriter, response: Response, depth: number): void {
  writer.byte(1 + codeOf(KINDS, response.kind, 'the response kind'));
  if (response.kind !== 'error') writer.varint(response.revision);

  switch (response.kind) {
    case 'put':
      writer.byte((response.previous === undefined ? 0 : PREVIOUS) | (response.value === undefined ? 0 : VALUE));
      if (response.previous !== undefined) writeKeyValue(writer, response.previous);
      if (response.value !== undefined) writer.bytes(response.value);
      break;

    case 'delete':
      writer.varint(response.deleted);
      writeKeyValues(writer, response.previous);
      break;

    case 'range':
      writer.byte(flagBit('more', response.more, 1));
      writer.varint(response.count);
      writeKeyValues(writer, response.keyValues);
      break;

    case 'txn':
      checkDepth(depth);
      writer.byte(flagBit('succeeded', response.succeeded, 1));
      writer.list(response.responses, (nested) => writeResponse(writer, nested, depth + 1));
      break;

    case 'compact':
    case 'auth':
      break;

    case 'lease':
      writer.int64(response.lease);
      writer.varint(response.ttlSeconds);
      break;

    case 'lease-end':
      writeLeases(writer, response.ended);
      break;

    case 'alarm':
      writeAlarms(writer, response.alarms);
      break;

    case 'error':
      writer.byte(errorNumber(response.code) | flagBit('isFinal', response.isFinal, FINAL));
      if (response.code === 'out-of-bounds') writer.varint(response.position ?? 0);
      break;

    default:
      unreachable(response);
  }
}

function errorNumber(code: StoreErrorCode): number {
  const number = Object.hasOwn(ERROR_NUMBERS, code) ? ERROR_NUMBERS[code] : undefined;
  if (number === undefined) throw new StoreCodecError(`cannot encode unknown error code ${code}`);
  return number;
}

function checkDepth(depth: number): void {
  if (depth >= RESPONSE_DEPTH_MAX) {
    throw new StoreCodecError(`responses are nested more than ${RESPONSE_DEPTH_MAX} levels deep`);
  }
}

function readKeyValue(reader: FieldReader): KeyValue {
  const key = reader.latin1();
  const value = reader.bytes();
  const createRevision = reader.varint();
  const modRevision = reader.varint();
  const version = reader.varint();
  const lease = reader.boolean() ? reader.int64() : undefined;
  if (lease === NO_LEASE) throw new StoreCodecError('invalid encoding: a lease id of 0 must be omitted');
  return { key, value, createRevision, modRevision, version, lease: lease ?? NO_LEASE };
}

function readKeyValues(reader: FieldReader): KeyValue[] {
  return reader.items(reader.count(KEY_VALUE_BYTES_MIN), readKeyValue);
}

function readResponse(reader: FieldReader, depth: number): Response {
  const code = reader.byte();
  const kind = KINDS[code - 1];
  if (kind === undefined) throw new StoreCodecError(`unknown response kind ${code}`);
  if (kind === 'error') return readError(reader);

  const revision = reader.varint();
  switch (kind) {
    case 'put': {
      const flags = reader.byte();
      if (flags > (PREVIOUS | VALUE)) throw new StoreCodecError(`unknown flags ${flags}`);
      const previous = (flags & PREVIOUS) === 0 ? undefined : readKeyValue(reader);
      return { kind, revision, previous, ...((flags & VALUE) !== 0 && { value: reader.bytes() }) };
    }

    case 'delete':
      return { kind, revision, deleted: reader.varint(), previous: readKeyValues(reader) };

    case 'range': {
      const more = reader.boolean();
      const count = reader.varint();
      return { kind, revision, keyValues: readKeyValues(reader), more, count };
    }

    case 'txn': {
      checkDepth(depth);
      const succeeded = reader.boolean();
      const responses = reader.items(reader.count(RESPONSE_BYTES_MIN), () => readResponse(reader, depth + 1));
      return { kind, revision, succeeded, responses };
    }

    case 'compact':
    case 'auth':
      return { kind, revision };
    case 'lease':
      return { kind, revision, lease: reader.int64(), ttlSeconds: reader.varint() };
    case 'lease-end':
      return { kind, revision, ended: readLeases(reader) };
    case 'alarm':
      return { kind, revision, alarms: reader.items(reader.count(ALARM_BYTES_MIN), readAlarm) };
    default:
      return unreachable(kind);
  }
}

function readError(reader: FieldReader): Response {
  const number = reader.byte();
  const code = ERROR_CODES.get(number & ~FINAL);
  if (code === undefined) throw new StoreCodecError(`unknown error number ${number}`);
  const error = { kind: 'error', code, ...(code === 'out-of-bounds' && { position: reader.varint() }) } as const;
  return (number & FINAL) === 0 ? error : { ...error, isFinal: true };
}
