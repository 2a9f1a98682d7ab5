/** The client's argument checks, which throw an `invalid` ClientError before anything is sent. */
import { StoreError } from '@quorate/api';
import { type Check, Checks } from '@quorate/api/arguments';
import { ClientError, invalidRequest } from '../common/errors.js';

export const checks: Checks = new Checks(invalidRequest);

export const memberId: Check<bigint> = checks.kind(
  'a 64-bit bigint, such as 5n',
  (value) => typeof value === 'bigint' && BigInt.asUintN(64, value) === value,
);

/** Wraps a function of @quorate/api so that its validation errors are thrown as ClientErrors. */
export function withClientErrors<Arguments extends readonly unknown[], Result>(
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

/** Applies withClientErrors() to each function of an object, so that the functions throw ClientErrors. */
export function allWithClientErrors<Functions extends object>(functions: Functions): Functions {
  const made = Object.entries(functions).map(([name, one]) => [name, withClientErrors(one as Check<unknown>)]);
  return Object.fromEntries(made) as Functions;
}
/** Checks options against a table, which may hold checks of @quorate/api. */
export const optionsOf: Checks['optionsOf'] = withClientErrors((owner, given, table) =>
  checks.optionsOf(owner, given, table),
);
