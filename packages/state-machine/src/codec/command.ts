/**
 * Binary encoding of commands, used in the log and for forwarding to the leader.
 *
 *     format version u8 | flags u8 | cluster time u64, if TIMED | three varints: the limits, if LIMITS | operation
 *     | five varints: the request id, if REQUEST_ID | the author, if AUTHOR
 *
 *     operations on keys           codec/operation.ts
 *     lease and alarm operations   codec/control.ts
 *     raise-revision               kind u8 | revision varint
 *     auth                         kind u8 | a change of codec/auth.ts
 *
 * The encoder rejects everything that the decoder would reject, so the log never contains an unreadable command.
 *
 * Each command has the lowest version that can express it (see versionOf()). Until the cluster is at that version, the
 * command is rejected by refusalOf() in replica/src/versions/cluster-version.ts.
 *
 * Adding a new kind of command requires a new format version. A malformed entry of a known version produces the same
 * error on every member. An entry of an unknown version stops the member, because other members may be able to apply
 * that entry.
 */

import { INT64_BYTES, VARINT_BYTES_MAX } from '@quorate/common/integers';
import { isValidRequestId } from '@quorate/proto/request-ids';
import { asCodecError, ByteWriter, FieldReader, StoreCodecError, StoreVersionError } from '../bytes/bytes.js';
import { type AuthChange, type Author, type NamedAuthor, SYSTEM } from '../model/auth-types.js';
import { LATEST_CLUSTER_VERSION, SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import { type Command, type RequestId, usesReserve, type WriteLimits } from '../model/types.js';
import { authorBytesMax, changeBytesMax, readAuthor, readChange, writeAuthor, writeChange } from './auth.js';
import {
  COMMAND_FORMAT_VERSION,
  controlBytesMax,
  isControl,
  isControlKind,
  LIMITS,
  readControl,
  readTime,
  TIMED,
  writeControl,
  writeTime,
} from './control.js';
import {
  classifyPuts,
  hasUpdateField,
  operationBytesMax,
  readCommandOperation,
  readFlags,
  writeTopOperation,
} from './operation.js';

const KIND_RAISE_REVISION = 11;
const KIND_AUTH = 12;

// Flags of a command of version 3 or later. codec/control.ts has the others.
export const AUTHOR = 2;
export const BY_SYSTEM = 4;
/** Flag of version 5: the operation has `useReserve`. */
const USE_RESERVE = 16;
/** Flag of version 7: the command has a request id. */
export const REQUEST_ID = 32;

/** Size of the command header: one byte for the format version, and one for the flags. */
const COMMAND_HEAD_BYTES = 2;
const LIMITS_BYTES_MAX = 3 * VARINT_BYTES_MAX;
const REQUEST_ID_BYTES_MAX = 5 * VARINT_BYTES_MAX;

function versionOf({ operation, author, requestId }: Command): number {
  if (hasUpdateField('bounds', operation)) return SINCE.boundedIncrements;
  if (requestId !== undefined) return SINCE.sessions;
  if (hasUpdateField('tokens', operation)) return SINCE.tokenBuckets;
  if (usesReserve(operation)) return SINCE.quotaReserve;
  if (operation.kind === 'auth' && operation.change === 'grant-cluster-permission') return SINCE.clusterPermissions;
  if (operation.kind === 'auth') return operation.change === 'rotate-key' ? SINCE.keyRotation : SINCE.users;
  if (operation.kind === 'lease-expire' && operation.date !== undefined) return SINCE.dateMarks;
  if (hasUpdateField('slots', operation)) return SINCE.slidingWindows;
  if (author !== undefined) return SINCE.users;
  if (classifyPuts(operation) !== 'plain') return SINCE.putUpdates;
  return operation.kind === 'raise-revision' ? SINCE.raiseRevision : COMMAND_FORMAT_VERSION;
}

/**
 * Encodes a command. Throws a StoreCodecError for a command that the decoder would reject, such as one with an unsafe
 * integer.
 *
 * Lease and alarm commands must not set `limits`, because the limits would shift the timestamp from its fixed offset.
 */
export function encodeCommand(platform: Platform, command: Command): Uint8Array {
  try {
    return encode(platform, command);
  } catch (error) {
    throw asCodecError(error);
  }
}

/** The author is written after the operation, so that the timestamp of a lease operation stays at its fixed offset. */
function encode(platform: Platform, command: Command): Uint8Array {
  const { operation, limits, author, requestId, timeMs = 0 } = command;
  checkLimits(command);

  const isLimited = limits !== undefined;
  const isTimed = classifyPuts(operation) === 'timed';
  const named = author === SYSTEM ? undefined : author;
  const headBytes = COMMAND_HEAD_BYTES + (isTimed ? INT64_BYTES : 0) + (isLimited ? LIMITS_BYTES_MAX : 0);
  const tailBytes =
    (requestId === undefined ? 0 : REQUEST_ID_BYTES_MAX) + (named === undefined ? 0 : authorBytesMax(named));
  const writer = new ByteWriter(platform, headBytes + bytesMaxOf(operation) + tailBytes);

  writer.byte(versionOf(command));
  const by = author === SYSTEM ? BY_SYSTEM : named === undefined ? 0 : AUTHOR;
  const parts = (isLimited ? LIMITS : 0) | (isTimed ? TIMED : 0) | (requestId === undefined ? 0 : REQUEST_ID);
  writer.byte(parts | (usesReserve(operation) ? USE_RESERVE : 0) | by);

  if (isTimed) writeTime(writer, timeMs);
  if (isLimited) writeLimits(writer, limits);
  writeOperation(writer, operation);
  if (requestId !== undefined) writeRequestId(writer, requestId);
  if (named !== undefined) writeAuthor(writer, named);
  return writer.finish();
}

/** The sequence number is written as its difference from `lowest`, which is small and never negative. */
function writeRequestId(writer: ByteWriter, requestId: RequestId): void {
  const { session, sinceMs, number, lowest, nonce } = validateRequestId(requestId);
  writer.varint(session);
  writer.varint(sinceMs);
  writer.varint(lowest);
  writer.varint(number - lowest);
  writer.varint(nonce);
}

function readRequestId(reader: FieldReader): RequestId {
  const session = reader.varint();
  const sinceMs = reader.varint();
  const lowest = reader.varint();
  return validateRequestId({ session, sinceMs, number: lowest + reader.varint(), lowest, nonce: reader.varint() });
}

function validateRequestId(requestId: RequestId): RequestId {
  if (isValidRequestId(requestId)) return requestId;
  throw new StoreCodecError('invalid request id: a field is out of range');
}

/** Returns a copy of an encoded command with a request id. The original must have no request id and no author. */
export function withRequestId(platform: Platform, command: Uint8Array, requestId: RequestId): Uint8Array {
  const writer = new ByteWriter(platform, command.length + REQUEST_ID_BYTES_MAX);
  writer.raw(command);
  writeRequestId(writer, requestId);
  const encoded = writer.finish();
  encoded[0] = Math.max(SINCE.sessions, command[0] ?? 0);
  encoded[1] = (command[1] ?? 0) | REQUEST_ID;
  return encoded;
}

export function hasRequestId(command: Uint8Array): boolean {
  return ((command[1] ?? 0) & REQUEST_ID) !== 0;
}

/** Returns the length that an encoded command would have without its request id. */
export function bytesWithoutRequestId(platform: Platform, data: Uint8Array): number {
  const requestId = tryDecodeCommand(platform, data)?.requestId;
  if (requestId === undefined) return data.length;
  const writer = new ByteWriter(platform, REQUEST_ID_BYTES_MAX);
  writeRequestId(writer, requestId);
  return data.length - writer.finish().length;
}

function writeLimits(writer: ByteWriter, limits: WriteLimits): void {
  writer.varint(limits.keyBytesMax);
  writer.varint(limits.valueBytesMax);
  writer.varint(limits.keysMax);
}

function readLimits(reader: FieldReader): WriteLimits {
  return { keyBytesMax: reader.varint(), valueBytesMax: reader.varint(), keysMax: reader.varint() };
}

/**
 * Returns the change of users or roles in an encoded command, if any. Other commands are recognized without being
 * decoded.
 */
export function authChangeIn(platform: Platform, data: Uint8Array): AuthChange | undefined {
  const mayBeChange = data[0] === SINCE.users || data[0] === SINCE.clusterPermissions || data[0] === SINCE.sessions;
  if (!mayBeChange || data[COMMAND_HEAD_BYTES] !== KIND_AUTH) return undefined;
  const operation = tryDecodeCommand(platform, data)?.operation;
  return operation?.kind === 'auth' ? operation : undefined;
}

/** Cached encoding of the most recent author. Consecutive commands usually have the same author. */
let cachedAuthor: { readonly author: NamedAuthor; readonly bytes: Uint8Array } | undefined;

function bytesOfAuthor(platform: Platform, { user, revision }: NamedAuthor): Uint8Array {
  if (cachedAuthor === undefined || cachedAuthor.author.user !== user || cachedAuthor.author.revision !== revision) {
    const author = { user, revision };
    const writer = new ByteWriter(platform, authorBytesMax(author));
    writeAuthor(writer, author);
    cachedAuthor = { author, bytes: writer.finish() };
  }
  return cachedAuthor.bytes;
}

/**
 * Returns a copy of an encoded command in format version 3 or later, with the author appended. The original must have
 * no author.
 *
 * Converting an older command only requires rewriting its two header bytes. The remaining bytes already match a version
 * 3 command without the TIMED flag.
 */
export function withAuthor(platform: Platform, command: Uint8Array, author: Author): Uint8Array {
  const suffix = author === SYSTEM ? [] : bytesOfAuthor(platform, author);
  const authored = platform.allocate(command.length + suffix.length);
  authored.set(command);
  authored.set(suffix, command.length);
  authored[0] = Math.max(SINCE.users, command[0] ?? 0);
  authored[1] =
    ((command[1] ?? 0) & (LIMITS | TIMED | USE_RESERVE | REQUEST_ID)) | (author === SYSTEM ? BY_SYSTEM : AUTHOR);
  return authored;
}

function checkLimits({ operation, limits }: Command): void {
  if (limits === undefined) return;
  const { kind } = operation;
  if (isControl(operation) || kind === 'raise-revision' || kind === 'auth') {
    throw new StoreCodecError(`${kind} commands cannot have limits`);
  }
}

function bytesMaxOf(operation: Command['operation']): number {
  if (isControl(operation)) return controlBytesMax(operation);
  if (operation.kind === 'auth') return 1 + changeBytesMax(operation);
  return operation.kind === 'raise-revision' ? 1 + VARINT_BYTES_MAX : operationBytesMax(operation);
}

function writeOperation(writer: ByteWriter, operation: Command['operation']): void {
  if (isControl(operation)) writeControl(writer, operation);
  else if (operation.kind === 'auth') {
    writer.byte(KIND_AUTH);
    writeChange(writer, operation);
  } else if (operation.kind === 'raise-revision') {
    writer.byte(KIND_RAISE_REVISION);
    writer.varint(operation.revision);
  } else writeTopOperation(writer, operation);
}

function readOperation(reader: FieldReader): Command['operation'] {
  const kind = reader.byte();
  if (kind === KIND_AUTH) return readChange(reader);
  if (kind === KIND_RAISE_REVISION) return { kind: 'raise-revision', revision: reader.varint() };
  return isControlKind(kind) ? readControl(reader, kind) : readCommandOperation(reader, kind);
}

/**
 * Decodes a command. Its values share memory with the input. Throws a StoreCodecError unless the input is valid output
 * of encodeCommand().
 */
export function decodeCommand(platform: Platform, bytes: Uint8Array): Command {
  const reader = new FieldReader(platform, bytes, 0, bytes.length);
  const version = reader.byte();
  if (version < COMMAND_FORMAT_VERSION || version > LATEST_CLUSTER_VERSION) {
    throw new StoreVersionError('a command of version', version);
  }

  const flags = readFlags(reader, LIMITS | AUTHOR | BY_SYSTEM | TIMED | USE_RESERVE | REQUEST_ID);
  const timeMs = (flags & TIMED) === 0 ? undefined : readTime(reader);
  const limits = (flags & LIMITS) === 0 ? undefined : readLimits(reader);
  const operation = (flags & USE_RESERVE) === 0 ? readOperation(reader) : withReserve(readOperation(reader));
  const requestId = (flags & REQUEST_ID) === 0 ? undefined : readRequestId(reader);
  const author = readAnyAuthor(reader, flags);
  reader.finish();

  const command: { -readonly [Field in keyof Command]: Command[Field] } = { operation, limits };
  if (author !== undefined) command.author = author;
  if (timeMs !== undefined) command.timeMs = timeMs;
  if (requestId !== undefined) command.requestId = requestId;

  checkLimits(command);
  if (versionOf(command) !== version) {
    throw new StoreCodecError(`${operation.kind} command does not match its declared version ${version}`);
  }
  if ((classifyPuts(operation) === 'timed') !== (timeMs !== undefined)) {
    throw new StoreCodecError('a command must have a timestamp if and only if its operation requires one');
  }
  return command;
}

function withReserve(operation: Command['operation']): Command['operation'] {
  if (operation.kind === 'txn' || operation.kind === 'lease-grant') return { ...operation, useReserve: true };
  throw new StoreCodecError(`${operation.kind} commands do not support the "useReserve" option`);
}

function readAnyAuthor(reader: FieldReader, flags: number): Author | undefined {
  if ((flags & AUTHOR) === 0) return (flags & BY_SYSTEM) === 0 ? undefined : SYSTEM;
  if ((flags & BY_SYSTEM) !== 0) {
    throw new StoreCodecError('a command cannot have both a user and the system as its author');
  }
  return readAuthor(reader);
}

/**
 * Decodes the command in a log entry.
 * - Returns undefined for a malformed entry, which no member can apply.
 * - Throws a StoreVersionError for an entry in a newer format. Such an entry must not be skipped, because other members
 *   may apply it.
 */
export function tryDecodeCommand(platform: Platform, data: Uint8Array): Command | undefined {
  try {
    return decodeCommand(platform, data);
  } catch (error) {
    if (error instanceof StoreCodecError && !(error instanceof StoreVersionError)) return undefined;
    throw error;
  }
}
