/**
 * Argument validation. Every public function validates its arguments before it sends anything.
 *
 * A check returns the value, or throws an `invalid` ClientError with the argument's name, its value and the allowed values. The checks come
 * from @quorate/api; only the error class differs.
 */
import { StoreError } from '@quorate/api';
import * as checks from '@quorate/api/arguments/index';
import { ClientError, invalidRequest } from '../common/errors.js';

export { type Bytes, type Check, hint, isBytes, shown } from '@quorate/api/arguments/index';

/** Wraps a function so that its validation errors are thrown as ClientErrors. */
export function asClient<Arguments extends readonly unknown[], Result>(
  check: (...args: Arguments) => Result,
): (...args: Arguments) => Result {
  return (...args) => {
    try {
      return check(...args);
    } catch (error) {
      if (!(error instanceof StoreError) || error instanceof ClientError) throw error;
      throw invalidRequest(error.message, error.cause);
    }
  };
}

/** Applies asClient() to each function of an object, so that the functions throw ClientErrors. */
export function allAsClient<Functions extends object>(functions: Functions): Functions {
  const made = Object.entries(functions).map(([name, one]) => [name, asClient(one as checks.Check<unknown>)]);
  return Object.fromEntries(made) as Functions;
}

export function wrong(name: string, value: unknown, allowed: string): ClientError {
  return invalidRequest(checks.wrong(name, value, allowed).message);
}

export const flag: checks.Check<boolean> = asClient(checks.flag);
export const text: checks.Check<string> = asClient(checks.text);
export const count: checks.Check<number> = asClient(checks.count);
export const leaseId: checks.Check<bigint> = asClient(checks.leaseId);
/**
 * Validates bytes without copying them. The application could modify the bytes later, so the client must encode the request before it
 * returns control to the application.
 */
export const bytes: checks.Check<Uint8Array> = asClient(checks.sharedBytes);
/** Validates a key without copying it. */
export const key: checks.Check<Uint8Array> = asClient(checks.sharedKey);

export function wholeNumber(least: number, most: number = Number.MAX_SAFE_INTEGER): checks.Check<number> {
  const allowed =
    most === Number.MAX_SAFE_INTEGER ? `a whole number, at least ${least}` : `a whole number from ${least} to ${most}`;
  return (name, value) => {
    if (!Number.isSafeInteger(value) || (value as number) < least || (value as number) > most) {
      throw wrong(name, value, allowed);
    }
    return value as number;
  };
}

export const memberId: checks.Check<bigint> = (name, value) => {
  if (typeof value === 'bigint' && BigInt.asUintN(64, value) === value) return value;
  throw wrong(name, value, 'a bigint of 64 bits, such as 5n');
};

export function oneOf<Name extends string>(...names: readonly Name[]): checks.Check<Name> {
  return asClient(checks.oneOf(...names));
}

/** Checks every element and returns a copy of the list. */
export function listOf<Element>(
  element: checks.Check<Element>,
  allowed: string,
  least: number = 0,
): checks.Check<readonly Element[]> {
  return (name, value) => {
    if (!Array.isArray(value) || value.length < least) throw wrong(name, value, allowed);
    // Use Array.from(), because map() would leave the holes of a sparse array unchecked.
    return Array.from(value, (one, index) => element(`${name}[${index}]`, one));
  };
}
