/**
 * Options that select keys: `key`, `prefix`, or `from` and `to`.
 *
 * Reads and watches default to all keys. Deletes and conditions require an explicit selection; use `{ prefix: '' }` for
 * all keys. A field set to undefined is rejected. Otherwise a typo such as `{ prefix: config.prefx }` would select too
 * many keys.
 */
import { copyPooled } from '../common/byte-pool.js';
import { invalid } from '../common/errors.js';
import type { OptionChecks } from './checks.js';
import { checks } from './store-checks.js';
import { type Bytes, isBytes } from './values.js';

/**
 * One key, all keys with a prefix, or all keys from `from` (default: the first key) up to but not including `to`
 * (default: no end).
 */
export type KeySelection =
  | { readonly key: Bytes; readonly prefix?: undefined; readonly from?: undefined; readonly to?: undefined }
  | { readonly prefix: Bytes; readonly key?: undefined; readonly from?: undefined; readonly to?: undefined }
  | { readonly from: Bytes; readonly to?: Bytes; readonly key?: undefined; readonly prefix?: undefined }
  | { readonly to: Bytes; readonly from?: Bytes; readonly key?: undefined; readonly prefix?: undefined };

/** The options that select which keys to read or watch. */
export interface SelectionOptions {
  /** Selects one key. */
  readonly key?: Bytes;
  /** Selects all keys that start with these bytes. */
  readonly prefix?: Bytes;
  /** First key of a range. Default: the first key of the store. */
  readonly from?: Bytes;
  /** End of a range, exclusive. Default: no end. */
  readonly to?: Bytes;
}

type Field = keyof SelectionOptions;

/** Maps each key selection field to the fields that cannot be combined with it. */
interface Excluded {
  readonly key: 'prefix' | 'from' | 'to';
  readonly prefix: 'key' | 'from' | 'to';
  readonly from: 'key' | 'prefix';
  readonly to: 'key' | 'prefix';
}

/** The property names of a type. Evaluates to `never` if the type is `any` or has an index signature. */
export type Known<Given> = string extends keyof Given ? never : keyof Given;

/**
 * The key selection fields (`key`, `prefix`, `from`, `to`) that the given type declares as required. Optional fields
 * are left out, because they are checked at run time.
 */
type Present<Given> = {
  [Name in Known<Given> & Field]-?: object extends Pick<Given, Name> ? never : Name;
}[Known<Given> & Field];

/**
 * A type constraint for options that select keys. Usage: `<Given extends Selecting<Given, Options>>`.
 *
 * The constraint makes these mistakes compile errors:
 * - an unknown option;
 * - two fields that exclude each other, such as `key` and `prefix`;
 * - a selection field that may be undefined, even if exactOptionalPropertyTypes is off.
 */
export type Selecting<Given, Options> = Options & { readonly [Name in Present<Given>]: Bytes } & {
  readonly [Name in Excluded[Present<Given>]]?: undefined;
} & { readonly [Name in Exclude<Known<Given>, keyof Options>]: never };

/** The type of an argument that is either one key or a key selection, such as a prefix or a range. */
export type SelectingKeys<Given> = Bytes | Selecting<Given, KeySelection>;

/** A key range as it appears in etcd requests. */
export interface KeyRange {
  readonly key: Uint8Array;
  /**
   * Exclusive end of the range. An empty array selects only `key`. A single zero byte means that the range has no end.
   */
  readonly rangeEnd: Uint8Array;
}

const EMPTY_BYTES = new Uint8Array(0);
/** A single zero byte. As a range start it is the smallest key, and as a range end it means "no end". */
const ZERO_BYTE = new Uint8Array(1);
const EVERY_KEY: KeyRange = { key: ZERO_BYTE, rangeEnd: ZERO_BYTE };

/** Validators for the key selection fields. */
export const SELECTION_CHECKS: OptionChecks<SelectionOptions> = {
  key: checks.bytes,
  prefix: checks.bytes,
  from: checks.bytes,
  to: checks.bytes,
};

const FIELDS = Object.keys(SELECTION_CHECKS) as readonly Field[];

/**
 * Converts validated options to a key range.
 *
 * `withoutFields` applies if the options select no keys, that is, if they have no `key`, `prefix`, `from` or `to`. With
 * 'every key', the result covers all keys. With 'refused', the function throws.
 */
export function rangeOf(method: string, options: SelectionOptions, withoutFields: 'every key' | 'refused'): KeyRange {
  const given = FIELDS.filter((field) => field in options);
  const named = given.filter((field) => options[field] !== undefined);
  if (given.length === 0 && withoutFields === 'every key') return EVERY_KEY;
  if (given.length === 0) {
    throw invalid(`${method} requires "key", "prefix", or a "from"/"to" range; use { prefix: '' } to select all keys`);
  }
  if (named.length === 0) throw invalid(`${method}: ${given.join(', ')} must not be undefined`);

  const { key, prefix, from, to } = options as { readonly [Name in Field]?: Uint8Array };
  if (key !== undefined || prefix !== undefined) {
    if (named.length > 1) throw invalid(`${method} accepts only one of "key", "prefix", or a "from"/"to" range`);
    return key === undefined
      ? prefixRange(prefix ?? EMPTY_BYTES)
      : { key: checks.sharedKey('key', key), rangeEnd: EMPTY_BYTES };
  }

  const missing = given.find((field) => (field === 'from' || field === 'to') && options[field] === undefined);
  if (missing !== undefined) {
    const meaning = missing === 'to' ? 'continue to the last key' : 'start at the first key';
    throw invalid(`${method}: option "${missing}" is undefined; omit it to ${meaning}`);
  }
  if (to?.length === 0) throw invalid(`${method}: option "to" is empty; omit it to continue to the last key`);
  return { key: from === undefined || from.length === 0 ? ZERO_BYTE : from, rangeEnd: to ?? ZERO_BYTE };
}

/**
 * Converts the validated options of a read to a key range. No key sorts before an empty `to`, so that range is empty.
 */
export function readRangeOf(method: string, options: SelectionOptions): KeyRange {
  if (options.to?.length !== 0) return rangeOf(method, options, 'every key');
  const { key } = rangeOf(method, { ...options, to: ZERO_BYTE }, 'every key');
  // A range that ends at its start is empty, except at the zero byte, which as an end means "no end".
  const bound = key.length === 1 && key[0] === 0 ? Uint8Array.of(1) : key;
  return { key: bound, rangeEnd: bound };
}

/** Converts a single key or a key selection to a key range. */
export function rangeOfKeys(method: string, keys: unknown): KeyRange {
  if (isBytes(keys)) return { key: checks.key('key', keys), rangeEnd: EMPTY_BYTES };
  if (typeof keys !== 'object' || keys === null) {
    throw checks.invalidValue('key', keys, 'a string, a Uint8Array, or a selection such as { prefix }');
  }
  return rangeOf(method, checks.optionsOf(method, keys, SELECTION_CHECKS), 'refused');
}

/** Returns the range of all keys that start with the prefix. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  // Compute the end of the range, which is the smallest key after all keys with this prefix. To do so, increment the
  // last byte that is below 0xff and drop the bytes after it.
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return prefix.length === 0 ? EVERY_KEY : { key: prefix, rangeEnd: ZERO_BYTE };
  const end = copyPooled(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return { key: prefix, rangeEnd: end };
}
