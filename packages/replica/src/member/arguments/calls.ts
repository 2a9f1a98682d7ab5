/** Validators for the options that a member's methods accept. */
import type { CallOptions, GetOptions, Limits, RangeOptions, ReadOptions, WriteOptions } from '../interface/api.js';
import {
  bytes,
  flag,
  foreignRecord,
  integer,
  invalidArgument,
  oneOf,
  optional,
  optionsOf,
  type Shape,
  signal,
} from './kinds.js';

const CALL: Shape<CallOptions> = { signal: optional(signal) };

const READ: Shape<ReadOptions> = { ...CALL, consistency: optional(oneOf('linearizable', 'serializable')) };

const GET: Shape<GetOptions> = { ...READ, revision: optional(integer(0)) };

/**
 * Validators for a write's `limits` option. Extra fields are allowed, so that callers can pass their own settings object. A misspelled
 * field is still caught, because all three fields are required.
 */
export const LIMITS: Shape<Limits> = { keyBytesMax: integer(0), valueBytesMax: integer(0), keysMax: integer(0) };

const WRITE: Shape<WriteOptions> = { ...CALL, limits: optional(foreignRecord(LIMITS)) };

const RANGE: Shape<RangeOptions> = {
  ...GET,
  limit: optional(integer(0)),
  keysOnly: optional(flag),
  prefix: optional(bytes),
  from: optional(bytes),
  to: optional(bytes),
};

export const callOptions: (given?: CallOptions) => CallOptions = optionsOf(CALL);
export const readOptions: (given?: ReadOptions) => ReadOptions = optionsOf(READ);
export const getOptions: (given?: GetOptions) => GetOptions = optionsOf(GET);
export const writeOptions: (given?: WriteOptions) => WriteOptions = optionsOf(WRITE);

const checkedRange = optionsOf(RANGE);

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
