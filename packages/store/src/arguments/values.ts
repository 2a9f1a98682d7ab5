/** Recognises the values that callers pass, and describes them in error messages. */
import type { inspect } from 'node:util';
import { nearest } from '../common/nearest.js';

/** A key or a value. A string is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/** Strings quoted in error messages are truncated to this many characters. */
const SHOWN_CHARS_MAX = 60;

/** The node:util module, or undefined in a browser. */
const util: { readonly inspect: typeof inspect } | undefined = globalThis.process?.getBuiltinModule?.('node:util');

/** Matches an address with a login, and a key in PEM format. */
const SECRET_TEXT = /^[^:]*:[^@]*@|-----BEGIN/;

/** Describes a value for an error's message. Objects are shown by their type alone, as they may contain secrets. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string' && SECRET_TEXT.test(value)) return 'a string that may hold a secret';
  try {
    const options = { depth: -1, maxStringLength: SHOWN_CHARS_MAX, customInspect: false, breakLength: Infinity };
    if (util !== undefined) return util.inspect(value, options);
    return typeof value === 'string' ? `'${value.slice(0, SHOWN_CHARS_MAX)}'` : `${value as number}`;
  } catch {
    return typeof value;
  }
}

/** Returns a suggestion for a misspelt name, or an empty string if no known name is close. */
export function spellingHint(given: string, known: readonly string[]): string {
  const near = nearest(given, known);
  return near === undefined ? '' : `; did you mean ${near}?`;
}

/** Describes a value by its type alone, for an argument that may hold a secret. */
export function describeType(value: unknown): string {
  if (value === undefined) return 'missing';
  if (value === null) return 'null';
  if (isUint8Array(value) && isDetached(value)) return 'a Uint8Array whose memory was transferred';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}

/** Like `instanceof Uint8Array`, but also accepts arrays from another realm, such as Jest or node:vm. */
export function isUint8Array(value: unknown): value is Uint8Array {
  // Every put and get runs this check. Reading the tag is many times faster than Object.prototype.toString().
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';
}

export function isBytes(value: unknown): value is Bytes {
  return typeof value === 'string' || isUint8Array(value);
}

/**
 * True if the array's buffer was transferred to another thread. Such an array looks empty, and an empty prefix would
 * select every key.
 */
export function isDetached(array: Uint8Array): boolean {
  if (array.length > 0) return false;
  try {
    array.values();
    return false;
  } catch {
    return true;
  }
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

const decoder = new TextDecoder();

/** Returns bytes as text. */
export function decodeUtf8(value: Uint8Array): string {
  return decoder.decode(value);
}
