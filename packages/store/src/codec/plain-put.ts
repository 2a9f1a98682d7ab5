/** In-place parser for the most common log entry, a put command that has no options. See codec/command.ts for the format. */
import { readVarint, varintBytes } from '@quorate/common/integers';
import { NO_BYTES } from '../keyspace/record.js';
import type { NamedAuthor } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import { type Key, NO_LEASE, type PutOperation } from '../model/types.js';
import { AUTHOR } from './command.js';
import { COMMAND_FORMAT_VERSION, THIRD_VERSION } from './control.js';
import { KIND_PUT } from './operation.js';

/**
 * The bytes that start every `put` command without options: format version, 0 (no limits), kind, 0 (no flags). The key and value follow.
 */
export const PLAIN_PUT_HEAD: readonly number[] = [COMMAND_FORMAT_VERSION, 0, KIND_PUT, 0];
const HEAD_BYTES: number = PLAIN_PUT_HEAD.length;

/** Parses `put` commands that have no options. Each call to read() stores its result in the parser's fields. */
export class PlainPutReader {
  readonly #platform: Platform;
  key: Key = '';
  valueStart = 0;
  valueEnd = 0;
  author: NamedAuthor | undefined;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** The parsed put operation without its value. Used for the permission check. */
  get demand(): PutOperation {
    const { key } = this;
    return {
      kind: 'put',
      key,
      value: NO_BYTES,
      lease: NO_LEASE,
      returnPrevious: false,
      ignoreValue: false,
      ignoreLease: false,
    };
  }

  /**
   * Parses a put command that has no options. Returns false for other commands and malformed bytes; the caller then uses decodeCommand().
   */
  read(bytes: Uint8Array, start: number, end: number): boolean {
    if (!hasPlainHead(bytes, start)) return false;
    const hasAuthor = bytes[start + 1] === AUTHOR;
    const keyLength = readVarint(bytes, start + HEAD_BYTES, end);
    const keyStart = start + HEAD_BYTES + varintBytes(keyLength);
    const keyEnd = keyStart + keyLength;
    const valueLength = readVarint(bytes, keyEnd, end);
    if (keyLength < 0 || valueLength < 0) return false;
    const valueStart = keyEnd + varintBytes(valueLength);
    const valueEnd = valueStart + valueLength;
    this.author = hasAuthor ? this.#readAuthor(bytes, valueEnd, end) : undefined;
    if (hasAuthor ? this.author === undefined : valueEnd !== end) return false;
    this.key = this.#platform.latin1(bytes, keyStart, keyEnd);
    this.valueStart = valueStart;
    this.valueEnd = valueEnd;
    return true;
  }

  /** Decodes the author in bytes[start, end). Returns undefined if the bytes are not exactly one author. */
  #readAuthor(bytes: Uint8Array, start: number, end: number): NamedAuthor | undefined {
    const length = readVarint(bytes, start, end);
    if (length < 0) return undefined;
    const userStart = start + varintBytes(length);
    const userEnd = userStart + length;
    const revision = readVarint(bytes, userEnd, end);
    if (revision < 0 || userEnd + varintBytes(revision) !== end) return undefined;
    // If the author has not changed, reuse the previous object. V8 has already hashed that object's name string, which speeds up Map
    // lookups.
    const last = this.author;
    if (last?.revision === revision && last.user.length === length && isAt(bytes, userStart, last.user)) return last;
    return { user: this.#platform.latin1(bytes, userStart, userEnd), revision };
  }
}

/** Returns the length of the key in a put command that has no options, or a negative number for any other command. */
export function plainPutKeyBytes(data: Uint8Array): number {
  return hasPlainHead(data, 0) ? readVarint(data, HEAD_BYTES, data.length) : -1;
}

function hasPlainHead(bytes: Uint8Array, start: number): boolean {
  const hasAuthor = bytes[start] === THIRD_VERSION && bytes[start + 1] === AUTHOR;
  const isKnown = hasAuthor || (bytes[start] === COMMAND_FORMAT_VERSION && bytes[start + 1] === 0);
  return isKnown && bytes[start + 2] === KIND_PUT && bytes[start + 3] === 0;
}

function isAt(bytes: Uint8Array, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) if (bytes[start + at] !== text.charCodeAt(at)) return false;
  return true;
}

/** Whether the key of a command that plainPutKeyBytes() accepts begins with `prefix`. */
export function plainPutKeyStartsWith(bytes: Uint8Array, prefix: string): boolean {
  const keyLength = readVarint(bytes, HEAD_BYTES, bytes.length);
  return keyLength >= prefix.length && isAt(bytes, HEAD_BYTES + varintBytes(keyLength), prefix);
}
