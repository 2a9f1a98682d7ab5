/**
 * Computes a key's new value after an increment, append or merge operation. Every member runs this code. The client
 * also runs it, to emulate these operations on a server that lacks them.
 *
 * This file is a separate entry point of the package, so that the store can import it without loading the message
 * codecs.
 */
import { mergePatch, PATCH_DEPTH_MAX } from './json/merge-patch.js';

/**
 * `increment` adds whole numbers that are stored as text, `append` adds bytes at the end, and `merge` applies a JSON
 * Merge Patch.
 */
export type Computation = 'increment' | 'append' | 'merge';

/** The computation for each `change` of a put, except for the checks of rate limits. */
export const COMPUTATIONS: Readonly<Record<string, Computation | undefined>> = {
  SET: undefined,
  INCREMENT: 'increment',
  BOUNDED_INCREMENT: 'increment',
  APPEND: 'append',
  MERGE: 'merge',
};

/**
 * Why an update failed:
 * - `not-a-number`: the current value, the operand or their sum is not an integer within the allowed range.
 * - `not-json`: the current value or the patch is not valid JSON.
 */
export type UpdateRefusal = 'not-a-number' | 'not-json';

/** Error message for each UpdateRefusal. */
export const UPDATE_REFUSALS: Readonly<Record<UpdateRefusal, string>> = {
  'not-a-number':
    'cannot increment: the current value, the amount and the sum must be integers between -2^53 and 2^53, stored as text',
  'not-json': `cannot merge: the current value and the patch must be JSON, nested at most ${PATCH_DEPTH_MAX} levels deep`,
};

const NUMBER_CHARS_MAX = 17;
const MINUS = 0x2d;
const ZERO = 0x30;

/** Parses a value as a decimal integer. Returns NaN if the value is malformed. */
export function parseDecimal(value: Uint8Array): number {
  const first = value[0] === MINUS ? 1 : 0;
  if (value.length > NUMBER_CHARS_MAX || value.length === first) return Number.NaN;
  let number = 0;
  for (let at = first; at < value.length; at++) {
    const digit = (value[at] as number) - ZERO;
    if (digit < 0 || digit > 9) return Number.NaN;
    number = 10 * number + digit;
  }
  return first === 0 ? number : -number;
}

function sumOf(present: Uint8Array | undefined, by: Uint8Array): Uint8Array | UpdateRefusal {
  const [before, added] = [present === undefined ? 0 : parseDecimal(present), parseDecimal(by)];
  const sum = before + added;
  if (![before, added, sum].every(Number.isSafeInteger)) return 'not-a-number';
  return Uint8Array.from(String(sum), (digit) => digit.charCodeAt(0));
}

/**
 * Returns the key's new value, or the reason why the update failed. `present` is the current value, or undefined if the
 * key is missing. A missing key counts as 0 for `increment`, as empty for `append`, and as {} for `merge`.
 */
export function updatedValue(
  computation: Computation,
  present: Uint8Array | undefined,
  operand: Uint8Array,
): Uint8Array | UpdateRefusal {
  switch (computation) {
    case 'increment':
      return sumOf(present, operand);
    case 'append': {
      const length = present?.length ?? 0;
      const value = new Uint8Array(length + operand.length);
      if (present !== undefined) value.set(present);
      value.set(operand, length);
      return value;
    }
    case 'merge':
      return mergePatch(present, operand) ?? 'not-json';
    default:
      return computation satisfies never;
  }
}

/** The suffix of a token bucket's key. The keys of a sliding window end with a slot number instead. */
export const BUCKET_KEY = 'bucket';

const DAY_MS = 86_400_000;
/**
 * A rate limit's period is round if it is whole days, or up to UNITS_MAX times one of these units, as people would
 * choose it.
 */
const UNITS_MS = [1, 10, 100, 1_000, 10_000, 60_000, 600_000, 3_600_000];
const UNITS_MAX = 120;

export function isRoundPeriod(periodMs: number): boolean {
  return periodMs % DAY_MS === 0 || UNITS_MS.some((unit) => periodMs % unit === 0 && periodMs <= UNITS_MAX * unit);
}

/**
 * Whether two periods with the same rate limit name count as separate limits, which requires both to be round numbers.
 * A program may compute its period for each call, such as the time until midnight, and a separate limit for each value
 * would let every call pass.
 */
export function areSeparateLimits(oneMs: number, otherMs: number): boolean {
  return oneMs !== otherMs && isRoundPeriod(oneMs) && isRoundPeriod(otherMs);
}

/**
 * Returns the key range that covers every periodPrefix() of a rate limit. The range ends at ':', the character after
 * '9'.
 */
export function periodsRange(prefix: string): { readonly from: string; readonly to: string } {
  return { from: `${prefix}@0`, to: `${prefix}@:` };
}

/**
 * Returns the key prefix for one period of a rate limit. It is used if another period already occupies the keys
 * directly under `prefix`.
 */
export function periodPrefix(prefix: string, periodMs: number): string {
  return `${prefix}@${periodMs}ms/`;
}
