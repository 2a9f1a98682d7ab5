/**
 * Runtime checks that validate the arguments of public functions.
 *
 * Each check receives an argument's name and value, and returns the validated value. Lists and objects are copied, so that the caller
 * cannot change them later. A wrong value throws a QuorateError `invalid-argument` with the name, the value and what is allowed.
 */

import { inspect, types } from 'node:util';
import { DIRECTORY_FULL_BYTES, NAME_CHARS_MAX } from '../../core/members/directory.js';
import { URLS_MAX } from '../../core/members/peer-urls.js';
import { ADDRESS_CHARS_MAX } from '../../wire/limits.js';
import { type Bytes, QuorateError } from '../interface/api.js';
import { nearest } from './nearest.js';

export type Check<T> = (name: string, value: unknown) => T;

/** One validator per field of T. Adding a field to T without a validator is a compile error. */
export type Shape<T> = {
  readonly [Name in keyof T]-?: Check<object extends Pick<T, Name> ? T[Name] | undefined : T[Name]>;
};

export function invalid(name: string, value: unknown, allowed: string): QuorateError {
  return invalidArgument(`${name} is ${shown(value)}; allowed: ${allowed}`);
}

export function invalidArgument(message: string, cause?: unknown): QuorateError {
  return new QuorateError('invalid-argument', 'invalid', message, cause === undefined ? undefined : { cause });
}

const SHOWN = { depth: 0, maxStringLength: 100, maxArrayLength: 5, breakLength: Number.POSITIVE_INFINITY } as const;

/** Formats a value as one short line for an error message. Never throws, even if inspecting the value does. */
function shown(value: unknown): string {
  try {
    return inspect(value, SHOWN);
  } catch {
    return 'an object that cannot be shown';
  }
}

/** Builds a check from the predicate `isOf`. `allowed` describes the valid values in the error message. */
export function kind<T>(allowed: string, isOf: (value: unknown) => boolean): Check<T> {
  return (name, value) => {
    if (!isOf(value)) throw invalid(name, value, allowed);
    return value as T;
  };
}

export function optional<T>(check: Check<T>): Check<T | undefined> {
  return (name, value) => (value === undefined ? undefined : check(name, value));
}

export const flag: Check<boolean> = kind('true or false', (value) => typeof value === 'boolean');

export const text: Check<string> = kind('a text', (value) => typeof value === 'string');

export const memberName: Check<string> = kind(
  `a text that is not empty and has at most ${NAME_CHARS_MAX} characters`,
  (value) => typeof value === 'string' && value !== '' && value.length <= NAME_CHARS_MAX,
);

export function callback<T>(): Check<T> {
  return kind('a function', (value) => typeof value === 'function');
}

export function integer(min: number, max: number = Number.MAX_SAFE_INTEGER): Check<number> {
  return kind(
    `an integer from ${min} to ${max === Number.MAX_SAFE_INTEGER ? '2^53 - 1' : max}`,
    (value) => Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max,
  );
}

export const anyInteger: Check<number> = integer(Number.MIN_SAFE_INTEGER);

export function oneOf<T extends string>(...names: readonly T[]): Check<T> {
  return kind(names.join(' or '), (value) => names.includes(value as T));
}

/** Validates an AbortSignal, which may come from a polyfill or from another JavaScript realm. */
export const signal: Check<AbortSignal> = kind('an AbortSignal', (value) => {
  const { aborted, addEventListener } = (value ?? {}) as Partial<AbortSignal>;
  return typeof aborted === 'boolean' && typeof addEventListener === 'function';
});

export function listOf<T>(item: Check<T>, allowed: string): Check<readonly T[]> {
  return (name, value) => {
    if (!Array.isArray(value)) throw invalid(name, value, allowed);
    return Array.from(value, (one: unknown, at) => item(`${name}[${at}]`, one));
  };
}

export const urls: Check<readonly string[]> = listOf(text, 'a list of URLs');

/** Validates an address or URL that will be stored in the cluster's member list. */
export const publishedAddress: Check<string> = kind(
  `a text of at most ${ADDRESS_CHARS_MAX} characters`,
  (value) => typeof value === 'string' && value.length <= ADDRESS_CHARS_MAX,
);

export const publishedUrls: Check<readonly string[]> = (name, value) => {
  const checked = listOf(publishedAddress, 'a list of URLs')(name, value);
  if (checked.length > URLS_MAX) throw invalidArgument(`${name} has ${checked.length} URLs; allowed: ${URLS_MAX}`);
  return checked;
};

/** Refuses a `members` option whose encoded size is too large for the member directory. */
export function requireMembersFit(bytes: number): void {
  if (bytes > DIRECTORY_FULL_BYTES) {
    throw invalidArgument(`members is too long; allowed: ${DIRECTORY_FULL_BYTES} bytes of names and addresses`);
  }
}

/** Validates an object and rejects unknown fields. Errors name the field by its path, starting with the object's name, if any. */
export function record<T extends object>(shape: Shape<T>): Check<T> {
  const fields = foreignRecord(shape);
  return (name, value) => {
    if (isObject(value)) {
      for (const given in value) {
        if (!Object.hasOwn(shape, given)) throw unknownName(name, given, Object.keys(shape));
      }
    }
    return fields(name, value);
  };
}

/** Validates an object and drops unknown fields, which a different release may have added. */
export function foreignRecord<T extends object>(shape: Shape<T>): Check<T> {
  const names = Object.keys(shape) as (keyof T & string)[];
  return (name, value) => {
    if (isObject(value)) return fieldsOf(shape, names, name, value);
    throw invalid(name === '' ? 'the argument' : name, value, `an object with ${names.join(', ')}`);
  };
}

/** Builds a validator for a call's optional `options` argument. */
export function optionsOf<T extends object>(shape: Shape<T>): (given: T | undefined) => Partial<T> {
  const options = record(shape);
  return (given) => (given === undefined ? NO_OPTIONS : options('', given));
}

const NO_OPTIONS = Object.freeze({});

/** Reads each field only once, so that a getter cannot return a different value after validation. */
function fieldsOf<T extends object>(
  shape: Shape<T>,
  names: readonly (keyof T & string)[],
  path: string,
  value: object,
): T {
  const fields: Partial<T> = {};
  for (const name of names) {
    const checked = shape[name](path === '' ? name : `${path}.${name}`, (value as T)[name]);
    if (checked !== undefined) fields[name] = checked;
  }
  return fields as T;
}

function unknownName(path: string, given: string, names: readonly string[]): QuorateError {
  const suggestion = nearest(given, names);
  const advice = suggestion === undefined ? `there are ${names.join(', ')}` : `did you mean ${suggestion}?`;
  return invalidArgument(`${path === '' ? '' : `${path}: `}there is no option ${shown(given)}; ${advice}`);
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Validates a key or a value: a string or a Uint8Array. */
export const bytes: Check<Bytes> = (name, value) => {
  if (typeof value === 'string' || isBytes(value)) return value;
  throw invalidArgument(`${name} is ${kindOf(value)}; allowed: a string or a Uint8Array, such as a Buffer`);
};

/** Validates a value in a command, which must be a Uint8Array. */
export const bytesOnly: Check<Uint8Array> = (name, value) => {
  if (isBytes(value)) return value;
  throw invalidArgument(`${name} is ${kindOf(value)}; allowed: a Uint8Array`);
};

/**
 * Checks for a Uint8Array that is not detached. An array becomes detached when its memory is transferred to another thread, and would then
 * be mistaken for an empty value.
 */
function isBytes(value: unknown): value is Uint8Array {
  return types.isUint8Array(value) && (value.length > 0 || !isDetached(value.buffer));
}

function isDetached(memory: ArrayBufferLike): boolean {
  try {
    return new Uint8Array(memory).length < 0;
  } catch {
    return true;
  }
}

/** Describes a value's type for an error message. Omits the value itself, which could be long or secret. */
function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (types.isUint8Array(value)) return 'a Uint8Array whose memory was transferred';
  return typeof value === 'object'
    ? `an object (${Object.prototype.toString.call(value).slice(8, -1)})`
    : `a ${typeof value}`;
}
