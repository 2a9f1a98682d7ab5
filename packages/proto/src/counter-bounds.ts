/**
 * The bounds of an increment, as requests and errors carry them.
 *
 * A put with bounds has a separate `change` value, because a server that does not know the fields `min` and `max` would
 * ignore them. The error identifies the put by its position among the request's bounded increments: a key may be too
 * long for a gRPC trailer or a session's cached result.
 */
import { parseDecimal } from './updates.js';

/** The lowest and the highest value that an increment may store. */
export interface CounterBounds {
  readonly min: number;
  readonly max: number;
}

/** The bounds that every counter has. */
export const WIDEST_BOUNDS: CounterBounds = { min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER };

function parseBound(text: string | undefined, absent: number): number {
  if (text === undefined || text === '') return absent;
  // Adding 0 turns -0 into 0.
  return /^-?\d{1,16}$/.test(text) ? Number(text) + 0 : Number.NaN;
}

/** Parses a put's `min` and `max`. Returns undefined if either is not a safe integer. */
export function parseBounds(put: {
  readonly min?: string | undefined;
  readonly max?: string | undefined;
}): CounterBounds | undefined {
  const [min, max] = [parseBound(put.min, WIDEST_BOUNDS.min), parseBound(put.max, WIDEST_BOUNDS.max)];
  return Number.isSafeInteger(min) && Number.isSafeInteger(max) ? { min, max } : undefined;
}

/** Whether an increment may store this value. */
export function isWithin({ min, max }: CounterBounds, value: Uint8Array): boolean {
  const number = parseDecimal(value);
  return number >= min && number <= max;
}

/**
 * `position` is the zero-based index among the request's bounded increments, depth first, with `success` before
 * `failure`.
 */
export function outOfBoundsMessage(position: number): string {
  return `bounded increment ${position} would pass its min or max`;
}

/** Returns the position in an outOfBoundsMessage(), or undefined for any other text. */
export function parseOutOfBoundsPosition(message: string): number | undefined {
  const [, position] = /bounded increment (\d+) would pass/.exec(message) ?? [];
  return position === undefined ? undefined : Number(position);
}
