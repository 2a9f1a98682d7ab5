/** Validators for the options that a member's methods accept. */

import type { Shape } from '@quorate/api/arguments/index';
import type { CallOptions, GetOptions, Limits, RangeOptions, ReadOptions, WriteOptions } from '../interface/api.js';
import { checks, invalidArgument } from './kinds.js';

const CALL: Shape<CallOptions> = { signal: checks.optional(checks.signal) };

const READ: Shape<ReadOptions> = {
  ...CALL,
  consistency: checks.optional(checks.oneOf('linearizable', 'serializable')),
};

const GET: Shape<GetOptions> = { ...READ, revision: checks.optional(checks.integer(0)) };

/**
 * Validators for a write's `limits` option. Extra fields are allowed, so that callers can pass their own settings object. A misspelled
 * field is still caught, because all three fields are required.
 */
export const LIMITS: Shape<Limits> = {
  keyBytesMax: checks.integer(0),
  valueBytesMax: checks.integer(0),
  keysMax: checks.integer(0),
};

const WRITE: Shape<WriteOptions> = { ...CALL, limits: checks.optional(checks.foreignRecord(LIMITS)) };

const RANGE: Shape<RangeOptions> = {
  ...GET,
  limit: checks.optional(checks.integer(0)),
  keysOnly: checks.optional(checks.flag),
  prefix: checks.optional(checks.textOrBytes),
  from: checks.optional(checks.textOrBytes),
  to: checks.optional(checks.textOrBytes),
};

export const callOptions: (given?: CallOptions) => CallOptions = checks.optionalRecord(CALL);
export const readOptions: (given?: ReadOptions) => ReadOptions = checks.optionalRecord(READ);
export const getOptions: (given?: GetOptions) => GetOptions = checks.optionalRecord(GET);
export const writeOptions: (given?: WriteOptions) => WriteOptions = checks.optionalRecord(WRITE);

const checkedRange = checks.optionalRecord(RANGE);

export function rangeOptions(given?: RangeOptions): RangeOptions {
  const options = checkedRange(given);
  for (const name of ['prefix', 'from', 'to'] as const) {
    if (options[name] === undefined && given !== undefined && name in given) {
      throw invalidArgument(`${name} is undefined, which names no key; leave it out for every key`);
    }
  }
  if (options.prefix !== undefined && (options.from !== undefined || options.to !== undefined)) {
    throw invalidArgument('a range has a prefix, or from and to, not both');
  }
  return options;
}
