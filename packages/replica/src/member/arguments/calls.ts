/** Validators for the options that a member's methods accept. */

import type { FieldChecks } from '@quorate/api/arguments';
import type { Limits, ReadOptions } from '../interface/api.js';
import { checks } from './kinds.js';

const READ_CHECKS: FieldChecks<ReadOptions> = {
  signal: checks.optional(checks.signal),
  consistency: checks.optional(checks.oneOf('linearizable', 'serializable')),
};

/**
 * Validators for a write's `limits` option. Extra fields are allowed, so that callers can pass their own settings
 * object. A misspelled field is still caught, because all three fields are required.
 */
export const LIMITS_CHECKS: FieldChecks<Limits> = {
  keyBytesMax: checks.integer(0),
  valueBytesMax: checks.integer(0),
  keysMax: checks.integer(0),
};

export const readOptions: (given?: ReadOptions) => ReadOptions = checks.optionalRecord(READ_CHECKS);
