/**
 * In-place parser for the most common log entry, a plain put: a key and a value, and at most what Quorate's client
 * adds, which is a request for the previous key-value, a time to live and a request id. See codec/command.ts for the
 * format.
 */
import { INT64_BYTES, readInt64, readU64, readVarint, varintBytes } from '@quorate/common/integers';
import { isValidRequestId } from '@quorate/proto/request-ids';
import { type Author, type NamedAuthor, SYSTEM } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import { type Command, NO_LEASE, type PutOperation, type PutUpdate, type RequestId } from '../model/types.js';
import { AUTHOR, BY_SYSTEM, REQUEST_ID } from './command.js';
import { COMMAND_FORMAT_VERSION, isTime, TIMED } from './control.js';
import { KIND_PUT, LEASE, RETURN_PREVIOUS, UPDATE } from './operation.js';

/**
 * The bytes that start every `put` command without options: format version, 0 (no limits), kind, 0 (no flags). The key
 * and value follow.
 */
export const PLAIN_PUT_HEAD: readonly number[] = [COMMAND_FORMAT_VERSION, 0, KIND_PUT, 0];

export interface PlainPut extends Command {
  readonly operation: PutOperation;
}

export class PlainPutReader {
  readonly #platform: Platform;
  /** The offset of the next field. It is beyond the command's end once a field has been malformed. */
  #offset = 0;
  #end = 0;
  #lastAuthor: NamedAuthor | undefined;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** Returns what decodeCommand() would for a plain put. Returns undefined for other commands and malformed bytes. */
  read(bytes: Uint8Array, start: number, end: number): PlainPut | undefined {
    const flags = bytes[start + 1] ?? 0;
    const isTimed = (flags & TIMED) !== 0;
    const kindAt = start + 2 + (isTimed ? INT64_BYTES : 0);
    if (bytes[kindAt] !== KIND_PUT || bytes[start] !== versionForFlags(flags)) return undefined;
    const putFlags = bytes[kindAt + 1] ?? 0;
    if ((putFlags & ~RETURN_PREVIOUS) !== (isTimed ? LEASE | UPDATE : 0)) return undefined;

    this.#offset = kindAt + 2;
    this.#end = end;
    const keyStart = this.#skip(this.#varint(bytes));
    const keyEnd = this.#offset;
    const valueStart = this.#skip(this.#varint(bytes));
    const valueEnd = this.#offset;
    const update = isTimed ? this.#readTtl(bytes) : undefined;
    const requestId = (flags & REQUEST_ID) === 0 ? undefined : this.#readRequestId(bytes);
    const author = this.#readAuthor(bytes, flags);
    if (this.#offset !== end || (requestId !== undefined && !isValidRequestId(requestId))) return undefined;

    const timeMs = isTimed ? readU64(bytes, start + 2) : undefined;
    const lease = isTimed ? readInt64(bytes, valueEnd) : NO_LEASE;
    if (timeMs !== undefined && (!isTime(timeMs) || lease === NO_LEASE)) return undefined;

    const operation: PutOperation = {
      kind: 'put',
      key: this.#platform.latin1(bytes, keyStart, keyEnd),
      value: bytes.subarray(valueStart, valueEnd),
      lease,
      returnPrevious: (putFlags & RETURN_PREVIOUS) !== 0,
      ignoreValue: false,
      ignoreLease: false,
      update,
    };
    return { operation, limits: undefined, author, timeMs, requestId };
  }

  /** Returns the offset of the skipped bytes. */
  #skip(length: number): number {
    const at = this.#offset;
    this.#offset += length;
    return at;
  }

  #markMalformed(): number {
    this.#offset = this.#end + 1;
    return 0;
  }

  #varint(bytes: Uint8Array): number {
    const value = readVarint(bytes, this.#offset, this.#end);
    if (value < 0) return this.#markMalformed();
    this.#offset += varintBytes(value);
    return value;
  }

  #readTtl(bytes: Uint8Array): PutUpdate {
    this.#skip(INT64_BYTES);
    const computation = this.#varint(bytes);
    const ttlMs = this.#varint(bytes);
    if (computation !== 0 || ttlMs === 0) this.#markMalformed();
    return { computation: undefined, ttlMs };
  }

  #readRequestId(bytes: Uint8Array): RequestId {
    const session = this.#varint(bytes);
    const sinceMs = this.#varint(bytes);
    const lowest = this.#varint(bytes);
    return { session, sinceMs, number: lowest + this.#varint(bytes), lowest, nonce: this.#varint(bytes) };
  }

  #readAuthor(bytes: Uint8Array, flags: number): Author | undefined {
    if ((flags & AUTHOR) === 0) return (flags & BY_SYSTEM) === 0 ? undefined : SYSTEM;
    const length = this.#varint(bytes);
    const start = this.#skip(length);
    const revision = this.#varint(bytes);
    if (this.#offset > this.#end) return undefined;
    // If the author has not changed, reuse the previous object. V8 has already hashed that object's name string, which
    // speeds up Map lookups.
    const last = this.#lastAuthor;
    if (last?.revision === revision && last.user.length === length && matchesAt(bytes, start, last.user)) return last;
    this.#lastAuthor = { user: this.#platform.latin1(bytes, start, start + length), revision };
    return this.#lastAuthor;
  }
}

/** Returns the format version of a plain put with these flags, or -1 if no plain put has them. */
function versionForFlags(flags: number): number {
  if (flags === 0) return COMMAND_FORMAT_VERSION;
  const by = flags & ~(TIMED | REQUEST_ID);
  if (by !== 0 && by !== AUTHOR && by !== BY_SYSTEM) return -1;
  return (flags & REQUEST_ID) === 0 ? SINCE.users : SINCE.sessions;
}

/** Returns the length of the key in a put command that has no options, or a negative number for any other command. */
export function barePutKeyBytes(data: Uint8Array): number {
  const flags = data[1] ?? 0;
  const isBare = (flags & ~AUTHOR) === 0 && data[0] === versionForFlags(flags) && data[2] === KIND_PUT && data[3] === 0;
  return isBare ? readVarint(data, PLAIN_PUT_HEAD.length, data.length) : -1;
}

/** Whether the key of a command that barePutKeyBytes() accepts begins with `prefix`. */
export function barePutKeyStartsWith(bytes: Uint8Array, prefix: string): boolean {
  const keyLength = readVarint(bytes, PLAIN_PUT_HEAD.length, bytes.length);
  return keyLength >= prefix.length && matchesAt(bytes, PLAIN_PUT_HEAD.length + varintBytes(keyLength), prefix);
}

function matchesAt(bytes: Uint8Array, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) if (bytes[start + at] !== text.charCodeAt(at)) return false;
  return true;
}
