/**
 * Binary encoding of commands, used in the log and for forwarding to the leader.
 *
 *     format version u8 | 0, or 1 and three varints: the limits | operation
 *     operations on keys: codec/operation.ts
 *     lease and alarm operations: codec/control.ts
 *     raise-revision  in version 2: 0 | kind u8 | revision varint
 *     version 3       flags u8: LIMITS, TIMED, and AUTHOR or BY_SYSTEM | cluster time u64, if TIMED | the limits
 *                     | operation, or kind u8 and a change of auth/codec.ts | the author, if AUTHOR
 *     version 4       like version 3; only for the change `rotate-key`
 *
 * The encoder rejects everything that the decoder would reject, so the log never contains an unreadable command.
 *
 * The encoder uses version 3 only for commands that need it, such as a command with an author or a put with a PutUpdate. Until the cluster
 * is at version 3, these commands are rejected by refusalOf() in core/maintenance/cluster-version.ts.
 *
 * Adding a new kind of command requires a new format version. A malformed entry of a known version produces the same error on every
 * member. An entry of an unknown version stops the member, because other members may be able to apply that entry.
 */

import { asCodecError, ByteReader, ByteWriter, StoreCodecError, StoreVersionError } from '../bytes/bytes.js';
import { INT64_BYTES, VARINT_BYTES_MAX } from '../bytes/integers.js';
import { type AuthChange, type Author, type NamedAuthor, SYSTEM } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import type { Command, RaiseRevisionOperation, WriteLimits } from '../model/types.js';
import { authorBytesMax, changeBytesMax, readAuthor, readChange, writeAuthor, writeChange } from './auth.js';
import {
  COMMAND_FORMAT_VERSION,
  type ControlOperation,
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
import { extentOf, operationBytesMax, readCommandOperation, readFlags, writeTopOperation } from './operation.js';

const KIND_RAISE_REVISION = 11;
const KIND_AUTH = 12;
/** The format version that added the `raise-revision` operation. */
const SECOND_VERSION = 2;
/** The format version that added authors, puts with a computed value or a TTL (PutUpdate), and the operations in THIRD_KINDS. */
export const THIRD_VERSION = 3;
/** The format version that added the change `rotate-key`. */
const FOURTH_VERSION = 4;
/** Operation kinds that were introduced in format version 3. */
const THIRD_KINDS: ReadonlySet<Command['operation']['kind']> = new Set(['auth']);

function isThird(operation: Command['operation']): boolean {
  return THIRD_KINDS.has(operation.kind) || extentOf(operation) !== 'plain';
}

/** Returns the format version of a command that has the layout of version 3. */
function versionFor(operation: Command['operation']): number {
  return operation.kind === 'auth' && operation.change === 'rotate-key' ? FOURTH_VERSION : THIRD_VERSION;
}

// Flags of a command of version 3.
export const AUTHOR = 2;
const BY_SYSTEM = 4;

/** Size of the command header: one byte for the format version, and one that says whether write limits follow. */
const COMMAND_HEAD_BYTES = 2;
const LIMITS_BYTES_MAX = 3 * VARINT_BYTES_MAX;

/**
 * Encodes a command. Throws a StoreCodecError for a command that the decoder would reject, such as one with an unsafe integer.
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

function encode(platform: Platform, command: Command): Uint8Array {
  const { operation, limits } = command;
  if (command.author !== undefined || isThird(operation)) return encodeThird(platform, command);
  if (operation.kind === 'auth') throw new StoreCodecError('a change of users is of version 3');
  if (isControl(operation)) return encodeControl(platform, operation, limits);
  if (operation.kind === 'raise-revision') return encodeRaise(platform, operation, limits);
  const commandBytesMax = limits === undefined ? COMMAND_HEAD_BYTES : COMMAND_HEAD_BYTES + LIMITS_BYTES_MAX;
  const writer = new ByteWriter(platform, commandBytesMax + operationBytesMax(operation));
  writer.byte(COMMAND_FORMAT_VERSION);
  if (limits === undefined) {
    writer.byte(0);
  } else {
    writer.byte(1);
    writeLimits(writer, limits);
  }
  writeTopOperation(writer, operation);
  return writer.finish();
}

function writeLimits(writer: ByteWriter, limits: WriteLimits): void {
  writer.varint(limits.keyBytesMax);
  writer.varint(limits.valueBytesMax);
  writer.varint(limits.keysMax);
}

function readLimits(reader: ByteReader): WriteLimits {
  return { keyBytesMax: reader.varint(), valueBytesMax: reader.varint(), keysMax: reader.varint() };
}

/** The author is written after the operation, so that the timestamp of a lease operation stays at its fixed offset. */
function encodeThird(platform: Platform, { operation, limits, author, timeMs = 0 }: Command): Uint8Array {
  const isLimited = limits !== undefined;
  const isTimed = extentOf(operation) === 'timed';
  if (isLimited && !mayHaveLimits(operation)) throw new StoreCodecError(`limits on a ${operation.kind}`);
  const named = author === SYSTEM ? undefined : author;
  const authorBytes = named === undefined ? 0 : authorBytesMax(named);
  const writer = new ByteWriter(
    platform,
    COMMAND_HEAD_BYTES + INT64_BYTES + LIMITS_BYTES_MAX + thirdBytesMax(operation) + authorBytes,
  );
  writer.byte(versionFor(operation));
  const by = author === SYSTEM ? BY_SYSTEM : named === undefined ? 0 : AUTHOR;
  writer.byte((isLimited ? LIMITS : 0) | (isTimed ? TIMED : 0) | by);
  if (isTimed) writeTime(writer, timeMs);
  if (isLimited) writeLimits(writer, limits);
  writeThird(writer, operation);
  if (named !== undefined) writeAuthor(writer, named);
  return writer.finish();
}

/** Returns the change of users or roles in an encoded command, if any. Other commands are recognized without being decoded. */
export function authChangeIn(platform: Platform, data: Uint8Array): AuthChange | undefined {
  if (data[0] !== THIRD_VERSION || data[COMMAND_HEAD_BYTES] !== KIND_AUTH) return undefined;
  const operation = commandIn(platform, data)?.operation;
  return operation?.kind === 'auth' ? operation : undefined;
}

/** Cached encoding of the most recent author. Consecutive commands usually have the same author. */
let added: { readonly author: NamedAuthor; readonly bytes: Uint8Array } | undefined;

function bytesOfAuthor(platform: Platform, { user, revision }: NamedAuthor): Uint8Array {
  if (added === undefined || added.author.user !== user || added.author.revision !== revision) {
    const author = { user, revision };
    const writer = new ByteWriter(platform, authorBytesMax(author));
    writeAuthor(writer, author);
    added = { author, bytes: writer.finish() };
  }
  return added.bytes;
}

/**
 * Returns a copy of an encoded command in format version 3 or later, with the author appended. The original must have no author.
 *
 * Converting an older command only requires rewriting its two header bytes. The remaining bytes already match a version 3 command without
 * the TIMED flag.
 */
export function withAuthor(platform: Platform, command: Uint8Array, author: Author): Uint8Array {
  const suffix = author === SYSTEM ? [] : bytesOfAuthor(platform, author);
  const authored = platform.allocate(command.length + suffix.length);
  authored.set(command);
  authored.set(suffix, command.length);
  authored[0] = Math.max(THIRD_VERSION, command[0] ?? 0);
  authored[1] = ((command[1] ?? 0) & (LIMITS | TIMED)) | (author === SYSTEM ? BY_SYSTEM : AUTHOR);
  return authored;
}

function mayHaveLimits(operation: Command['operation']): boolean {
  return !isControl(operation) && operation.kind !== 'raise-revision' && operation.kind !== 'auth';
}

function thirdBytesMax(operation: Command['operation']): number {
  if (isControl(operation)) return controlBytesMax(operation);
  if (operation.kind === 'auth') return 1 + changeBytesMax(operation);
  return operation.kind === 'raise-revision' ? 1 + VARINT_BYTES_MAX : operationBytesMax(operation);
}

function writeThird(writer: ByteWriter, operation: Command['operation']): void {
  if (isControl(operation)) writeControl(writer, operation);
  else if (operation.kind === 'auth') {
    writer.byte(KIND_AUTH);
    writeChange(writer, operation);
  } else if (operation.kind === 'raise-revision') {
    writer.byte(KIND_RAISE_REVISION);
    writer.varint(operation.revision);
  } else writeTopOperation(writer, operation);
}

function readThird(reader: ByteReader): Command['operation'] {
  const kind = reader.byte();
  if (kind === KIND_AUTH) return readChange(reader);
  if (kind === KIND_RAISE_REVISION) return { kind: 'raise-revision', revision: reader.varint() };
  return isControlKind(kind) ? readControl(reader, kind) : readCommandOperation(reader, kind);
}

/** Reads the rest of a command of version 3 or 4, after the version byte. */
function readThirdVersion(reader: ByteReader, version: number): Command {
  const flags = readFlags(reader, LIMITS | AUTHOR | BY_SYSTEM | TIMED);
  const time = (flags & TIMED) === 0 ? undefined : { timeMs: readTime(reader) };
  const limits = (flags & LIMITS) === 0 ? undefined : readLimits(reader);
  const operation = readThird(reader);
  if (versionFor(operation) !== version) throw new StoreCodecError(`a ${operation.kind} in version ${version}`);
  if (limits !== undefined && !mayHaveLimits(operation)) throw new StoreCodecError(`limits on a ${operation.kind}`);
  if ((extentOf(operation) === 'timed') !== (time !== undefined))
    throw new StoreCodecError('a time without use, or none');
  const isNamed = (flags & AUTHOR) !== 0;
  const isBySystem = (flags & BY_SYSTEM) !== 0;
  if (isNamed && isBySystem) throw new StoreCodecError('a command with two authors');
  if (isNamed || isBySystem) {
    const author = isNamed ? readAuthor(reader) : SYSTEM;
    reader.finish();
    return { operation, limits, author, ...time };
  }
  if (!isThird(operation)) throw new StoreCodecError(`a ${operation.kind} without author in version 3`);
  reader.finish();
  return { operation, limits, ...time };
}

function encodeControl(platform: Platform, operation: ControlOperation, limits: WriteLimits | undefined): Uint8Array {
  if (limits !== undefined) throw new StoreCodecError(`limits on a ${operation.kind}`);
  const writer = new ByteWriter(platform, COMMAND_HEAD_BYTES + controlBytesMax(operation));
  writer.byte(COMMAND_FORMAT_VERSION);
  writer.byte(0);
  writeControl(writer, operation);
  return writer.finish();
}

function encodeRaise(
  platform: Platform,
  { kind, revision }: RaiseRevisionOperation,
  limits: WriteLimits | undefined,
): Uint8Array {
  if (limits !== undefined) throw new StoreCodecError(`limits on a ${kind}`);
  const writer = new ByteWriter(platform, COMMAND_HEAD_BYTES + 1 + VARINT_BYTES_MAX);
  writer.byte(SECOND_VERSION);
  writer.byte(0);
  writer.byte(KIND_RAISE_REVISION);
  writer.varint(revision);
  return writer.finish();
}

/** Reads the rest of a version 2 command, after the version byte. */
function readSecondVersion(reader: ByteReader): Command {
  if (reader.byte() !== 0 || reader.byte() !== KIND_RAISE_REVISION) {
    throw new StoreCodecError('no command of version 2');
  }
  const revision = reader.varint();
  reader.finish();
  return { operation: { kind: 'raise-revision', revision }, limits: undefined };
}

/**
 * Decodes a command. Its values share memory with the input. Throws a StoreCodecError unless the input is valid output of encodeCommand().
 */
export function decodeCommand(platform: Platform, bytes: Uint8Array): Command {
  const reader = new ByteReader(platform, bytes, 0, bytes.length);
  const version = reader.byte();
  if (version === SECOND_VERSION) return readSecondVersion(reader);
  if (version === THIRD_VERSION || version === FOURTH_VERSION) return readThirdVersion(reader, version);
  if (version !== COMMAND_FORMAT_VERSION) throw new StoreVersionError('a command of version', version);
  const limits = reader.boolean() ? readLimits(reader) : undefined;
  const operation = readTopOperation(reader, limits);
  if (isThird(operation)) throw new StoreCodecError('an update in version 1');
  reader.finish();
  return { operation, limits };
}

/**
 * Decodes the command in a log entry.
 * - Returns undefined for a malformed entry, which no member can apply.
 * - Throws a StoreVersionError for an entry in a newer format. Such an entry must not be skipped, because other members may apply it.
 */
export function commandIn(platform: Platform, data: Uint8Array): Command | undefined {
  try {
    return decodeCommand(platform, data);
  } catch (error) {
    if (error instanceof StoreCodecError && !(error instanceof StoreVersionError)) return undefined;
    throw error;
  }
}

function readTopOperation(reader: ByteReader, limits: WriteLimits | undefined): Command['operation'] {
  const kind = reader.byte();
  if (isControlKind(kind) && limits === undefined) return readControl(reader, kind);
  return readCommandOperation(reader, kind);
}
