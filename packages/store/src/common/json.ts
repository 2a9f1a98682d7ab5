/** JSON serialization that rejects the values which JSON would lose, and the types of what it returns. */

import { messageOf } from '@quorate/common/message-of';
import { invalid } from './errors.js';

/** A value without fields. */
type Scalar = string | number | boolean | null | undefined;
type PlainJson = Scalar | readonly PlainJson[] | { readonly [name: string]: PlainJson };

/** The type that a read returns for a value that was stored as JSON without a schema. A `Date` becomes a `string`. */
export type JsonOutput<Type> = 0 extends 1 & Type
  ? Type
  : Type extends PlainJson
    ? Type
    : Type extends { toJSON(): infer Json }
      ? Json
      : Type extends object
        ? { [Name in keyof Type]: JsonOutput<Type[Name]> }
        : Type;

/** The type that a write takes without a schema. Each `Date` may also be the `string` that a read has returned. */
export type JsonInput<Type> =
  | Type
  | JsonOutput<Type>
  | (Type extends PlainJson
      ? never
      : Type extends { toJSON(): infer Json }
        ? Json
        : Type extends object
          ? { [Name in keyof Type]: JsonInput<Type[Name]> }
          : never);

/**
 * Returns the built-in type name of a value, such as `Map`. Unlike `instanceof`, this also works for values from
 * another realm, such as a node:vm context.
 */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

const SERIALIZABLE = new Set(['Object', 'Array', 'Number', 'String', 'Boolean']);

/**
 * Describes a value that JSON cannot represent, for example as "an invalid Date". Returns undefined if JSON can
 * represent the value. `original` is the value before toJSON() was called.
 */
function describeUnserializable(original: unknown, value: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (value === null) return tagOf(original) === 'Date' ? 'an invalid Date' : undefined;
  if (typeof value !== 'object') return undefined;
  if (SERIALIZABLE.has(tagOf(value))) return undefined;
  return Object.keys(value).length === 0 ? `of type ${tagOf(value)}; pass an array or a plain object` : undefined;
}

function strictReplacer(this: Readonly<Record<string, unknown>>, field: string, value: unknown): unknown {
  refuseBytes(field === '' ? 'it' : field, value);
  const loss = describeUnserializable(this[field], value);
  if (loss !== undefined) throw new TypeError(`${field === '' ? 'it' : field} is ${loss}`);

  // JSON.stringify() calls a field's toJSON() before the replacer, and a Buffer's makes a number of each byte.
  if (typeof value === 'object' && value !== null) {
    for (const name of Object.keys(value)) refuseBytes(name, value[name as keyof object]);
  }
  return value;
}

function refuseBytes(field: string, value: unknown): void {
  if (!ArrayBuffer.isView(value)) return;
  throw new TypeError(`${field} is bytes; pass them as text, such as buffer.toString('base64')`);
}

/** A deeper value, which may be a cycle, is left to strictReplacer(). */
const PLAIN_DEPTH_MAX = 16;
const NOT_PLAIN = Symbol('not plain');

/**
 * Returns what a round trip through JSON would, or NOT_PLAIN for anything but the simplest data. Parsing, and a
 * replacer in JSON.stringify(), each take several times as long.
 */
function plainFormOf(value: unknown, depth: number): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  // The sum turns -0 into 0, as JSON does.
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : NOT_PLAIN;
  if (typeof value !== 'object' || depth === PLAIN_DEPTH_MAX || 'toJSON' in value) return NOT_PLAIN;

  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (const given of value) {
      const item = plainFormOf(given, depth + 1);
      if (item === NOT_PLAIN) return NOT_PLAIN;
      items.push(item);
    }
    return items;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype || Symbol.toStringTag in value) return NOT_PLAIN;
  const copy: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const given: unknown = value[name as keyof object];
    if (given === undefined) continue;
    const field = plainFormOf(given, depth + 1);
    if (field === NOT_PLAIN || name === '__proto__') return NOT_PLAIN;
    copy[name] = field;
  }
  return copy;
}

/** Returns a value as a read would parse it. `name` is the argument's name in error messages. */
export function jsonFormOf(name: string, value: unknown): unknown {
  const plain = plainFormOf(value, 0);
  return plain === NOT_PLAIN ? JSON.parse(strictJsonOf(name, value)) : plain;
}

/** Copies parsed JSON. */
export function copyOfJson(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOfJson);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = copyOfJson(copy[name]);
  return copy;
}

/** Serializes a value. `name` is the argument's name in error messages. */
export function jsonOf(name: string, value: unknown): string {
  const plain = plainFormOf(value, 0);
  return plain === NOT_PLAIN ? strictJsonOf(name, value) : JSON.stringify(plain);
}

function strictJsonOf(name: string, value: unknown): string {
  let json: string | undefined;
  try {
    refuseBytes('it', value);
    json = JSON.stringify(value, strictReplacer);
  } catch (error) {
    throw invalid(`${name} cannot be serialized as JSON: ${messageOf(error)}`, error);
  }
  if (json === undefined) throw invalid(`${name} is ${typeof value}, which JSON cannot represent`);
  return json;
}

const STRINGS_AND_NUMBERS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
/** Finds an integer of 16 digits or a fraction of 18, also in a string. */
const LONG_NUMBER = /(?<![\d.])(?:\d{16}|[0.]*[1-9](?:\d{17}|[\d.]{18}))/;
/** Most digits with which other languages print a 64-bit float. They stand for the same float as JavaScript's fewer. */
const FLOAT_DIGITS_MAX = 17;

/** Throws if the new JSON has a number of the stored JSON in rounded form, as happens to a 64-bit id. */
export function checkNotRounded(stored: string, next: string): void {
  if (!LONG_NUMBER.test(stored)) return;
  const tokens: readonly string[] = stored.match(STRINGS_AND_NUMBERS) ?? [];
  const rounded = tokens.filter(isRounded).map((token) => String(Number(token)));
  if (rounded.length === 0) return;

  const written = new Set(next.match(STRINGS_AND_NUMBERS));
  if (!rounded.some((token) => written.has(token))) return;
  throw invalid(
    'the stored value has a number with more digits than JavaScript keeps, and this write would round it: ' +
      'store such numbers as strings, or change the value with store.value(key).text().update()',
  );
}

function isRounded(token: string): boolean {
  if (token.length < 16 || token.startsWith('"')) return false;
  const digits = digitsOf(token);
  return (/^-?\d+$/.test(token) || digits.length > FLOAT_DIGITS_MAX) && digits !== digitsOf(String(Number(token)));
}

/** Returns a number's significant digits. */
function digitsOf(number: string): string {
  return number.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');
}
