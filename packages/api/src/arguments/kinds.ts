/**
 * Argument validators. Each returns the valid value, or throws a StoreError of kind `invalid`. The error's message gives the argument's
 * name, its value and the allowed values.
 *
 * Client packages also use these validators, and rethrow the messages in their own error class.
 */
import type { inspect } from 'node:util';
import { invalid, type StoreError } from '../common/errors.js';
import { nearest } from '../common/nearest.js';

/** A key or a value. A string stands for its UTF-8 bytes. */
export type Bytes = string | Uint8Array;

export type Check<Value> = (name: string, value: unknown) => Value;

/** Maps every option to its validator. A missing validator is a compile error. */
export type Table<Options> = { readonly [Name in keyof Options]-?: Check<Exclude<Options[Name], undefined>> };

/** Strings quoted in error messages are truncated to this many characters. */
const SHOWN_CHARS_MAX = 60;

/** The node:util module, or undefined in a browser. */
const util: { readonly inspect: typeof inspect } | undefined = globalThis.process?.getBuiltinModule?.('node:util');

/** Describes a value for an error's message. Objects are shown by their type alone, as they may contain secrets. */
export function shown(value: unknown): string {
  try {
    const options = { depth: -1, maxStringLength: SHOWN_CHARS_MAX, customInspect: false, breakLength: Infinity };
    if (util !== undefined) return util.inspect(value, options);
    return typeof value === 'string' ? `'${value.slice(0, SHOWN_CHARS_MAX)}'` : `${value as number}`;
  } catch {
    return typeof value;
  }
}

export function wrong(name: string, value: unknown, allowed: string): StoreError {
  return invalid(`${name} ${value === undefined ? 'is missing' : `is ${shown(value)}`}; allowed: ${allowed}`);
}

/** Returns a suggestion for a misspelt name, or an empty string if no known name is close. */
export function hint(given: string, known: readonly string[]): string {
  const near = nearest(given, known);
  return near === undefined ? '' : `; did you mean ${near}?`;
}

export function kind<Value>(allowed: string, isOf: (value: unknown) => boolean): Check<Value> {
  return (name, value) => {
    if (!isOf(value)) throw wrong(name, value, allowed);
    return value as Value;
  };
}

export const flag: Check<boolean> = kind('true or false', (value) => typeof value === 'boolean');
export const text: Check<string> = kind('a string', (value) => typeof value === 'string');
/** Validates a name. Rejects lone surrogates (from slicing an emoji, say), which cannot be encoded as UTF-8. */
export const name: Check<string> = kind(
  'a string that is not empty, of whole characters',
  (value) => typeof value === 'string' && value !== '' && !/\p{Surrogate}/u.test(value),
);
export const leaseId: Check<bigint> = kind(
  'a bigint of 64 bits, such as 5n',
  (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
);

export function callback<Callback>(): Check<Callback> {
  return kind('a function', (value) => typeof value === 'function');
}

export function wholeNumber(least: number): Check<number> {
  return kind(
    `a whole number, at least ${least}`,
    (value) => Number.isSafeInteger(value) && (value as number) >= least,
  );
}

export const count: Check<number> = wholeNumber(0);

/** Returns a validator for a duration of at least `least` milliseconds. Infinity is allowed. */
export function milliseconds(least: number): Check<number> {
  return kind(`a number of milliseconds, at least ${least}`, (value) => typeof value === 'number' && value >= least);
}

/** Longest time to live of a lease, in milliseconds. */
const STORED_MS_MAX = 9e12;

/** Validates a duration in milliseconds that becomes a TTL in the store. */
export function storedTime(least: number): Check<number> {
  return kind(
    `a number of milliseconds from ${least} to ${STORED_MS_MAX}`,
    (value) => typeof value === 'number' && value >= least && value <= STORED_MS_MAX,
  );
}

export function oneOf<Name extends string>(...names: readonly Name[]): Check<Name> {
  return (name, value) => {
    if (names.includes(value as Name)) return value as Name;
    throw wrong(name, value, `${names.join(', ')}${typeof value === 'string' ? hint(value, names) : ''}`);
  };
}

export const signal: Check<AbortSignal> = kind("an AbortSignal, such as an AbortController's signal", (value) => {
  const { aborted, addEventListener, removeEventListener } = (value ?? {}) as Partial<AbortSignal>;
  // Check the object's shape, because callers often pass the AbortController instead of its signal.
  return [typeof aborted, typeof addEventListener, typeof removeEventListener].join() === 'boolean,function,function';
});

const encoder = new TextEncoder();

/** Like `instanceof Uint8Array`, but also accepts arrays from another realm, such as Jest or node:vm. */
function isUint8Array(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && Object.prototype.toString.call(value) === '[object Uint8Array]';
}

export function isBytes(value: unknown): value is Bytes {
  return typeof value === 'string' || isUint8Array(value);
}

const BYTES = 'a string or a Uint8Array, such as a Buffer';

/**
 * Validates a string or byte array, and returns its bytes. A byte array is not copied, so the application can still modify it. The caller
 * must therefore encode its request before returning control to the application.
 */
export const sharedBytes: Check<Uint8Array> = (name, value) => {
  if (typeof value === 'string') return encoder.encode(value);
  if (isUint8Array(value)) {
    if (value.length > 0 || !isDetached(value)) return value;
    throw invalid(`${name} is a Uint8Array whose memory was transferred; allowed: ${BYTES}`);
  }
  throw wrong(
    name,
    value,
    typeof value === 'object' ? `${BYTES}; JSON.stringify() makes a string of an object` : BYTES,
  );
};

/** True if the array's buffer was transferred to another thread. Such an array looks empty, and an empty prefix would select every key. */
function isDetached(array: Uint8Array): boolean {
  try {
    array.values();
    return false;
  } catch {
    return true;
  }
}

/** Returns a copy of the bytes, so that the caller can safely modify the original afterwards. */
export const bytes: Check<Uint8Array> = (name, value) => {
  const given = sharedBytes(name, value);
  return given === value ? Uint8Array.from(given) : given;
};

export const sharedKey: Check<Uint8Array> = (name, value) => {
  if (!isBytes(value)) throw wrong(name, value, BYTES);
  // Reject empty keys: etcd does not allow them, and an empty range start would mean "from the first key".
  if (value.length === 0) throw invalid(`${name} is empty; allowed: at least one byte`);
  return sharedBytes(name, value);
};

export const key: Check<Uint8Array> = (name, value) => {
  const given = sharedKey(name, value);
  return given === value ? Uint8Array.from(given) : given;
};

const decoder = new TextDecoder();

/** Returns bytes as text. */
export function textOf(value: Uint8Array): string {
  return decoder.decode(value);
}

/**
 * Validates the options and returns a copy. `owner` is the function name for error messages.
 *
 * Options set to undefined stay in the copy. Undefined normally means "use the default", but selection.ts may reject it for options that
 * select keys, such as `prefix`.
 */
export function optionsOf<Options extends object>(owner: string, given: unknown, table: Table<Options>): Options {
  const taken: Record<string, unknown> = {};
  if (given === undefined) return taken as Options;
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    const names = Object.keys(table).join(', ');
    throw invalid(`${owner} takes an object of options, not ${shown(given)}; there are ${names}`);
  }
  for (const option in given) {
    if (!Object.hasOwn(table, option)) throw unknownName(`${owner} has no option`, option, Object.keys(table));
  }
  for (const [option, check] of Object.entries<Check<unknown>>(table)) {
    if (!(option in given)) continue;
    const value = (given as Readonly<Record<string, unknown>>)[option];
    taken[option] = value === undefined ? undefined : check(option, value);
  }
  return taken as Options;
}

export function unknownName(problem: string, given: string, known: readonly string[]): StoreError {
  return invalid(`${problem} ${shown(given)}${hint(given, known) || `; there are ${known.join(', ')}`}`);
}
