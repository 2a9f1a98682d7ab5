/**
 * Checks for the arguments of the pages Keys and History. They return keys as the store keeps them: one character per
 * byte.
 */

import type { Key } from '@quorate/state-machine';
import { type Interval, keyInterval, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import type { Check, FieldChecks } from '@quorate/store/arguments';
import { bytesArgument, checks, keyArgument } from '../common/arguments.js';
import { invalid } from '../common/errors.js';

/** Maximum number of keys in a request, in a response and in a transaction. */
export const KEYS_MAX = 1000;
export const LIMIT_DEFAULT = 200;

export const key: Check<Key> = (name, value) => keyArgument(name, value).toString('latin1');
export const prefix: Check<Key> = (name, value) => bytesArgument(name, value).toString('latin1');
export const revision: Check<number> = checks.integer(1);
export const from: Check<Key> = (name, value) => (value === undefined ? '' : prefix(name, value));
export const limit: Check<number> = (name, value) =>
  value === undefined ? LIMIT_DEFAULT : checks.integer(1, KEYS_MAX)(name, value);

/** Lets the compiler derive the type of the arguments from their checks. */
export function shape<Given extends Record<string, Check<unknown>>>(
  given: Given,
): FieldChecks<{ [Name in keyof Given]: ReturnType<Given[Name]> }> {
  return given as never;
}

export function listOf<Item>(item: Check<Item>, least: number, most: number): Check<readonly Item[]> {
  const allowed = `a list of ${least} to ${most} items`;
  const list = checks.listOf(item, allowed, least);
  return (name, value) => {
    if (Array.isArray(value) && value.length > most) {
      throw invalid(`${name} has ${value.length} items; expected ${allowed}`);
    }
    return list(name, value);
  };
}

export interface Scope {
  readonly prefix?: Key | undefined;
  readonly keys?: readonly Key[] | undefined;
}

export const SCOPE: FieldChecks<Scope> = {
  prefix: checks.optional(prefix),
  keys: checks.optional(listOf(key, 1, KEYS_MAX)),
};

export function intervalsOf(scope: Scope): readonly Interval[] {
  if (scope.keys === undefined && scope.prefix !== undefined) return [prefixInterval(scope.prefix)];
  if (scope.keys !== undefined && scope.prefix === undefined) {
    return [...new Set(scope.keys)].toSorted().map(keyInterval);
  }
  throw invalid('specify either "prefix" or "keys"');
}
