/**
 * The checks of the arguments of all public functions, in this package, the member and the client.
 *
 * A check takes an argument's name and value. It returns the value, or throws an error that gives the name, the value and what is allowed.
 * Lists and objects are returned as copies, so that the caller cannot change them afterwards.
 */
import { copied, encoded } from '../common/byte-pool.js';
import { ON_PROGRESS } from '../common/progress.js';
import { type Bytes, hint, isBytes, isDetached, isObject, isUint8Array, shown, shownType } from './values.js';

export type Check<Value> = (name: string, value: unknown) => Value;

/** One check for each option, which runs only if the option is given. A missing check is a compile error. */
export type Table<Options> = { readonly [Name in keyof Options]-?: Check<Exclude<Options[Name], undefined>> };

/** One check for each field, which also runs if the field is absent. A missing check is a compile error. */
export type Shape<Fields> = {
  readonly [Name in keyof Fields]-?: Check<object extends Pick<Fields, Name> ? Fields[Name] | undefined : Fields[Name]>;
};

/** Longest time to live of a lease, in milliseconds. */
export const STORED_MS_MAX = 9e12;
const BYTES = 'a string or a Uint8Array, such as a Buffer';
const NO_OPTIONS = Object.freeze({});

/** Each package has one instance, because each throws its own class of error. */
export class Checks {
  readonly #invalid: (message: string) => Error;

  constructor(invalid: (message: string) => Error) {
    this.#invalid = invalid;
  }

  wrong(name: string, value: unknown, allowed: string): Error {
    return this.#invalid(`${name} is ${value === undefined ? 'missing' : shown(value)}; allowed: ${allowed}`);
  }

  unknownName(problem: string, given: string, known: readonly string[]): Error {
    return this.#invalid(`${problem} ${shown(given)}${hint(given, known) || `; there are ${known.join(', ')}`}`);
  }

  /** Builds a check from the predicate `isValid`. `allowed` describes the valid values in the error's message. */
  kind<Value>(allowed: string, isOf: (value: unknown) => boolean): Check<Value> {
    return (name, value) => {
      if (!isOf(value)) throw this.wrong(name, value, allowed);
      return value as Value;
    };
  }

  optional<Value>(check: Check<Value>): Check<Value | undefined> {
    return (name, value) => (value === undefined ? undefined : check(name, value));
  }

  readonly flag: Check<boolean> = this.kind('true or false', (value) => typeof value === 'boolean');

  readonly text: Check<string> = this.kind('a string', (value) => typeof value === 'string');

  /** A name. It has no lone surrogates (from slicing an emoji, say), because UTF-8 cannot encode them. */
  readonly name: Check<string> = this.kind(
    'a string that is not empty, of whole characters',
    (value) => typeof value === 'string' && value !== '' && !/\p{Surrogate}/u.test(value),
  );

  readonly leaseId: Check<bigint> = this.kind(
    'a bigint of 64 bits, such as 5n',
    (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  );

  callback<Callback>(): Check<Callback> {
    return this.kind('a function', (value) => typeof value === 'function');
  }

  integer(least: number, most: number = Number.MAX_SAFE_INTEGER): Check<number> {
    return this.kind(
      `an integer from ${least} to ${most === Number.MAX_SAFE_INTEGER ? '2^53 - 1' : most}`,
      (value) => Number.isSafeInteger(value) && (value as number) >= least && (value as number) <= most,
    );
  }

  readonly count: Check<number> = this.integer(0);

  /** A duration, which may be Infinity. */
  milliseconds(least: number): Check<number> {
    return this.kind(
      `a number of milliseconds, at least ${least}`,
      (value) => typeof value === 'number' && value >= least,
    );
  }

  /** A duration in milliseconds that becomes a time to live in the store. */
  storedTime(least: number): Check<number> {
    return this.kind(
      `a number of milliseconds from ${least} to ${STORED_MS_MAX}`,
      (value) => typeof value === 'number' && value >= least && value <= STORED_MS_MAX,
    );
  }

  oneOf<Name extends string>(...names: readonly Name[]): Check<Name> {
    return (name, value) => {
      if (names.includes(value as Name)) return value as Name;
      throw this.wrong(name, value, `${names.join(', ')}${typeof value === 'string' ? hint(value, names) : ''}`);
    };
  }

  /** An AbortSignal, recognized by its shape: it may come from a polyfill, and callers often pass the AbortController instead. */
  readonly signal: Check<AbortSignal> = this.kind("an AbortSignal, such as an AbortController's signal", (value) => {
    const { aborted, addEventListener, removeEventListener } = (value ?? {}) as Partial<AbortSignal>;
    return (
      typeof aborted === 'boolean' &&
      typeof addEventListener === 'function' &&
      typeof removeEventListener === 'function'
    );
  });

  listOf<Item>(item: Check<Item>, allowed: string, least: number = 0): Check<readonly Item[]> {
    return (name, value) => {
      if (!Array.isArray(value) || value.length < least) throw this.wrong(name, value, allowed);
      // Array.from() visits the holes of a sparse array, which map() would leave unchecked.
      return Array.from(value, (one: unknown, at) => item(`${name}[${at}]`, one));
    };
  }

  /** A string or a Uint8Array, returned as it is. The error gives only the type of a wrong value, which may be a secret to store. */
  readonly textOrBytes: Check<Bytes> = (name, value) => {
    if (typeof value === 'string' || (isUint8Array(value) && !isDetached(value))) return value;
    const advice = typeof value === 'object' && !isBytes(value) ? '; JSON.stringify() makes a string of an object' : '';
    throw this.#invalid(`${name} is ${shownType(value)}; allowed: ${BYTES}${advice}`);
  };

  readonly uint8Array: Check<Uint8Array> = (name, value) => {
    if (isUint8Array(value) && !isDetached(value)) return value;
    throw this.#invalid(`${name} is ${shownType(value)}; allowed: a Uint8Array`);
  };

  /** Like textOrBytes, but not empty: etcd has no empty key, and an empty start of a range would mean "from the first key". */
  readonly givenKey: Check<Bytes> = (name, value) => {
    if (!isBytes(value)) throw this.wrong(name, value, BYTES);
    if (value.length === 0) throw this.#invalid(`${name} is empty; allowed: at least one byte`);
    return value;
  };

  /** Returns the bytes without copying an array. The caller must encode its request before the application can run again. */
  readonly sharedBytes: Check<Uint8Array> = (name, value) => shared(this.textOrBytes(name, value));

  readonly sharedKey: Check<Uint8Array> = (name, value) => shared(this.givenKey(name, value));

  /** Returns a copy, so that the caller can safely change the original afterwards. */
  readonly bytes: Check<Uint8Array> = (name, value) => ownBytes(this.textOrBytes(name, value));

  readonly key: Check<Uint8Array> = (name, value) => ownBytes(this.givenKey(name, value));

  /**
   * Checks the options of the function named `method`. An option that is set to undefined stays in the copy, because selection.ts refuses
   * undefined for options that select keys.
   */
  optionsOf<Options extends object>(owner: string, given: unknown, table: Table<Options>): Options {
    const taken: Record<string | symbol, unknown> = {};
    if (given === undefined) return taken as Options;
    if (!isObject(given)) {
      const names = Object.keys(table).join(', ');
      throw this.#invalid(`${owner} takes an object of options, not ${shown(given)}; there are ${names}`);
    }
    this.#refuseUnknown(`${owner} has no option`, given, table);
    for (const option in table) {
      if (!(option in given)) continue;
      const value = (given as Readonly<Record<string, unknown>>)[option];
      taken[option] = value === undefined ? undefined : table[option](option, value);
    }
    if (ON_PROGRESS in given) taken[ON_PROGRESS] = given[ON_PROGRESS];
    return taken as Options;
  }

  /** An object without unknown fields. Errors name a field by its path, which starts with the object's name unless that is empty. */
  record<Fields extends object>(shape: Shape<Fields>): Check<Fields> {
    const fields = this.foreignRecord(shape);
    return (name, value) => {
      if (isObject(value))
        this.#refuseUnknown(name === '' ? 'there is no option' : `${name}: there is no option`, value, shape);
      return fields(name, value);
    };
  }

  /** An object whose unknown fields are dropped, because another release may have added them. */
  foreignRecord<Fields extends object>(shape: Shape<Fields>): Check<Fields> {
    const names = Object.keys(shape) as (keyof Fields & string)[];
    return (path, value) => {
      if (!isObject(value)) throw this.wrong(path || 'the argument', value, `an object with ${names.join(', ')}`);
      const fields: Partial<Fields> = {};
      // Each field is read once, so that a getter cannot return another value after the check.
      for (const name of names) {
        const checked = shape[name](path === '' ? name : `${path}.${name}`, (value as Fields)[name]);
        if (checked !== undefined) fields[name] = checked;
      }
      return fields as Fields;
    };
  }

  /** Like record(), for a last argument that may be left out. */
  optionalRecord<Fields extends object>(shape: Shape<Fields>): (given: Fields | undefined) => Partial<Fields> {
    const record = this.record(shape);
    return (given) => (given === undefined ? NO_OPTIONS : record('', given));
  }

  #refuseUnknown(problem: string, given: object, known: object): void {
    for (const name in given)
      if (!Object.hasOwn(known, name)) throw this.unknownName(problem, name, Object.keys(known));
  }
}

function shared(given: Bytes): Uint8Array {
  return typeof given === 'string' ? encoded(given) : given;
}

/** Returns bytes that the caller cannot change afterwards. */
export function ownBytes(given: Bytes): Uint8Array {
  return typeof given === 'string' ? encoded(given) : copied(given);
}
