/**
 * The checks of the arguments of all public functions, in this package, the member and the client.
 *
 * A check takes an argument's name and value. It returns the value, or throws an error that gives the name, the value
 * and what is allowed. Lists and objects are returned as copies, so that the caller cannot change them afterwards.
 */
import { copyPooled, encodePooled } from '../common/byte-pool.js';
import { ON_PROGRESS } from '../common/progress.js';
import {
  type Bytes,
  describeType,
  describeValue,
  isBytes,
  isDetached,
  isObject,
  isUint8Array,
  spellingHint,
} from './values.js';

export type Check<Value> = (name: string, value: unknown) => Value;

/** One check for each option, which runs only if the option is given. A missing check is a compile error. */
export type OptionChecks<Options> = { readonly [Name in keyof Options]-?: Check<Exclude<Options[Name], undefined>> };

/** One check for each field, which also runs if the field is absent. A missing check is a compile error. */
export type FieldChecks<Fields> = {
  readonly [Name in keyof Fields]-?: Check<object extends Pick<Fields, Name> ? Fields[Name] | undefined : Fields[Name]>;
};

/** Longest time to live of a lease, in milliseconds. */
export const TTL_MS_MAX = 9e12;
const BYTES_DESCRIPTION = 'a string or a Uint8Array, such as a Buffer';
const NO_OPTIONS = Object.freeze({});

/** `invalid` makes the error for a wrong argument. The web page's calls have an error of their own. */
export class Checks {
  readonly #invalid: (message: string) => Error;

  constructor(invalid: (message: string) => Error) {
    this.#invalid = invalid;
  }

  invalidValue(name: string, value: unknown, allowed: string): Error {
    return this.#invalid(`${name} is ${value === undefined ? 'missing' : describeValue(value)}; expected ${allowed}`);
  }

  unknownName(problem: string, given: string, known: readonly string[]): Error {
    return this.#invalid(
      `${problem} ${describeValue(given)}${spellingHint(given, known) || `; allowed: ${known.join(', ')}`}`,
    );
  }

  /** Builds a check from the predicate `isValid`. `allowed` describes the valid values in the error's message. */
  kind<Value>(allowed: string, isValid: (value: unknown) => boolean): Check<Value> {
    return (name, value) => {
      if (!isValid(value)) throw this.invalidValue(name, value, allowed);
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
    'a non-empty, well-formed Unicode string',
    (value) => typeof value === 'string' && value !== '' && !/\p{Surrogate}/u.test(value),
  );

  readonly leaseId: Check<bigint> = this.kind(
    'a 64-bit bigint, such as 5n',
    (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  );

  callback<Callback>(): Check<Callback> {
    return this.kind('a function', (value) => typeof value === 'function');
  }

  integer(min: number, max: number = Number.MAX_SAFE_INTEGER): Check<number> {
    return this.kind(
      `an integer from ${min} to ${max === Number.MAX_SAFE_INTEGER ? '2^53 - 1' : max}`,
      (value) => Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max,
    );
  }

  readonly count: Check<number> = this.integer(0);

  /** A duration, which may be Infinity. */
  milliseconds(min: number): Check<number> {
    return this.kind(`a number of milliseconds, at least ${min}`, (value) => typeof value === 'number' && value >= min);
  }

  /** A duration in milliseconds that becomes a time to live in the store. */
  ttlMs(min: number): Check<number> {
    return this.kind(
      `a number of milliseconds from ${min} to ${TTL_MS_MAX}`,
      (value) => typeof value === 'number' && value >= min && value <= TTL_MS_MAX,
    );
  }

  oneOf<Name extends string>(...names: readonly Name[]): Check<Name> {
    return (name, value) => {
      if (names.includes(value as Name)) return value as Name;
      throw this.invalidValue(
        name,
        value,
        `one of: ${names.join(', ')}${typeof value === 'string' ? spellingHint(value, names) : ''}`,
      );
    };
  }

  /**
   * An AbortSignal, recognized by its shape: it may come from a polyfill, and callers often pass the AbortController
   * instead.
   */
  readonly signal: Check<AbortSignal> = this.kind("an AbortSignal, such as an AbortController's signal", (value) => {
    const { aborted, addEventListener, removeEventListener } = (value ?? {}) as Partial<AbortSignal>;
    return (
      typeof aborted === 'boolean' &&
      typeof addEventListener === 'function' &&
      typeof removeEventListener === 'function'
    );
  });

  listOf<Item>(item: Check<Item>, allowed: string, min: number = 0): Check<readonly Item[]> {
    return (name, value) => {
      if (!Array.isArray(value) || value.length < min) throw this.invalidValue(name, value, allowed);
      // Array.from() visits the holes of a sparse array, which map() would leave unchecked.
      return Array.from(value, (one: unknown, at) => item(`${name}[${at}]`, one));
    };
  }

  /**
   * A string or a Uint8Array, returned as it is. The error gives only the type of a wrong value, which may be a secret
   * to store.
   */
  readonly textOrBytes: Check<Bytes> = (name, value) => {
    if (typeof value === 'string' || (isUint8Array(value) && !isDetached(value))) return value;
    const advice =
      typeof value === 'object' && !isBytes(value) ? '; use JSON.stringify() to convert an object to a string' : '';
    throw this.#invalid(`${name} is ${describeType(value)}; expected ${BYTES_DESCRIPTION}${advice}`);
  };

  readonly uint8Array: Check<Uint8Array> = (name, value) => {
    if (isUint8Array(value) && !isDetached(value)) return value;
    throw this.#invalid(`${name} is ${describeType(value)}; expected a Uint8Array`);
  };

  /**
   * Like textOrBytes, but not empty: etcd has no empty key, and an empty start of a range would mean "from the first
   * key".
   */
  readonly nonEmptyKey: Check<Bytes> = (name, value) => {
    if (!isBytes(value)) throw this.invalidValue(name, value, BYTES_DESCRIPTION);
    if (value.length === 0) throw this.#invalid(`${name} must not be empty`);
    return value;
  };

  /**
   * Returns the bytes without copying an array. The caller must encode its request before the application can run
   * again.
   */
  readonly sharedBytes: Check<Uint8Array> = (name, value) => asBytes(this.textOrBytes(name, value));

  readonly sharedKey: Check<Uint8Array> = (name, value) => asBytes(this.nonEmptyKey(name, value));

  /** Returns a copy, so that the caller can safely change the original afterwards. */
  readonly bytes: Check<Uint8Array> = (name, value) => toOwnedBytes(this.textOrBytes(name, value));

  readonly key: Check<Uint8Array> = (name, value) => toOwnedBytes(this.nonEmptyKey(name, value));

  /**
   * Checks the options of the function named `method`. An option that is set to undefined stays in the copy, because
   * selection.ts refuses undefined for options that select keys.
   */
  optionsOf<Options extends object>(method: string, given: unknown, table: OptionChecks<Options>): Options {
    const checked: Record<string | symbol, unknown> = {};
    if (given === undefined) return checked as Options;
    if (!isObject(given)) {
      const names = Object.keys(table).join(', ');
      throw this.#invalid(
        `${method} expects an options object, not ${describeValue(given)}; allowed options: ${names}`,
      );
    }
    this.#refuseUnknown(`${method} has no option`, given, table);

    for (const option in table) {
      if (!(option in given)) continue;
      const value = (given as Readonly<Record<string, unknown>>)[option];
      checked[option] = value === undefined ? undefined : table[option](option, value);
    }
    if (ON_PROGRESS in given) checked[ON_PROGRESS] = given[ON_PROGRESS];
    return checked as Options;
  }

  /** Refuses options in front of a function, which is the order of lock(). `usage` shows the right call. */
  optionsComeLast(usage: string, callback: unknown, options: unknown): void {
    if (typeof options !== 'function' || typeof callback === 'function') return;
    throw this.#invalid(`the options come last, after the function: ${usage}`);
  }

  /**
   * An object without unknown fields. Errors name a field by its path, which starts with the object's name unless that
   * is empty.
   */
  record<Fields extends object>(shape: FieldChecks<Fields>): Check<Fields> {
    const fields = this.lenientRecord(shape);
    return (name, value) => {
      if (isObject(value)) {
        this.#refuseUnknown(name === '' ? 'unknown option' : `${name}: unknown option`, value, shape);
      }
      return fields(name, value);
    };
  }

  /** An object whose unknown fields are dropped, because another release may have added them. */
  lenientRecord<Fields extends object>(shape: FieldChecks<Fields>): Check<Fields> {
    const names = Object.keys(shape) as (keyof Fields & string)[];
    return (path, value) => {
      if (!isObject(value)) {
        throw this.invalidValue(path || 'the argument', value, `an object with ${names.join(', ')}`);
      }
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
  optionalRecord<Fields extends object>(shape: FieldChecks<Fields>): (given: Fields | undefined) => Partial<Fields> {
    const record = this.record(shape);
    return (given) => (given === undefined ? NO_OPTIONS : record('', given));
  }

  #refuseUnknown(problem: string, given: object, known: object): void {
    for (const name in given) {
      if (!Object.hasOwn(known, name)) throw this.unknownName(problem, name, Object.keys(known));
    }
  }
}

function asBytes(given: Bytes): Uint8Array {
  return typeof given === 'string' ? encodePooled(given) : given;
}

/** Returns bytes that the caller cannot change afterwards. */
export function toOwnedBytes(given: Bytes): Uint8Array {
  return typeof given === 'string' ? encodePooled(given) : copyPooled(given);
}
