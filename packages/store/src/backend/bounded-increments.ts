/** Increments with `min` or `max`: their requests, their sum within one transaction, and the error of a refused one. */
import type { MessageInit, PutRequest, TxnRequest } from '@quorate/proto';
import { outOfBoundsMessage, parseOutOfBoundsPosition } from '@quorate/proto/counter-bounds';
import { decodeUtf8 } from '../arguments/values.js';
import { invalid, StoreError, withMessage } from '../common/errors.js';
import type { Operation } from './backend.js';

type Put = MessageInit<PutRequest>;

export interface IncrementBounds {
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

/**
 * Returns the values that an increment may store. A bound applies only to a change towards it, so that a program can
 * refill a stock that is below its `min`.
 */
export function boundsFor(by: number, { min, max }: IncrementBounds): IncrementBounds {
  if (min !== undefined && max !== undefined && min > max) {
    throw invalid(`min (${min}) must not be greater than max (${max})`);
  }
  return { min: by < 0 ? min : undefined, max: by > 0 ? max : undefined };
}

/**
 * Returns an increment's amount. With the default of 1, a lone `min` could never apply, and a sale would add to its
 * stock.
 */
export function amountFor(by: number | undefined, { min, max }: IncrementBounds): number {
  if (by === undefined && min !== undefined && max === undefined) {
    throw invalid(
      'option "min" applies only to a decrement, but "by" is missing; set "by" to a negative number, such as -1',
    );
  }
  return by ?? 1;
}

/** Makes the store refuse an increment whose result is outside the range. */
export function withBounds({ min, max }: IncrementBounds, increment: Operation): Operation {
  if (min === undefined && max === undefined) return increment;
  const bounds = { min: min?.toString(), max: max?.toString() };
  return { requestPut: { ...increment.requestPut, change: 'BOUNDED_INCREMENT', ...bounds } };
}

export function isIncrement({ change }: Put): boolean {
  return change === 'INCREMENT' || change === 'BOUNDED_INCREMENT';
}

export function amountOf({ value }: Put): number {
  return value === undefined ? Number.NaN : Number(decodeUtf8(value));
}

/**
 * Returns the range for the sum of two increments of a key. The sum is refused if either would be, when one ran after
 * the other.
 */
export function boundsOfSum(first: Put, second: Put): IncrementBounds {
  const by = amountOf(second);
  const tighter = (name: keyof IncrementBounds, choose: (...bounds: number[]) => number): number | undefined => {
    const bounds = [first[name] && Number(first[name]) + by, second[name] && Number(second[name])];
    const given = bounds.filter((bound) => typeof bound === 'number');
    if (given.length === 0) return undefined;
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(choose(...given), Number.MAX_SAFE_INTEGER));
  };
  return { min: tighter('min', Math.max), max: tighter('max', Math.min) };
}

/** Lists a request's bounded increments in the order in which a store counts them. */
export function boundedIncrementsIn({ success = [], failure = [] }: MessageInit<TxnRequest>): readonly Operation[] {
  return [...success, ...failure].flatMap((operation) => {
    if (operation.requestTxn !== undefined) return boundedIncrementsIn(operation.requestTxn);
    return operation.requestPut?.change === 'BOUNDED_INCREMENT' ? [operation] : [];
  });
}

/** Returns the error that a store would send for this increment of the request. */
export function outOfBoundsError(request: MessageInit<TxnRequest>, refused: Operation): StoreError {
  return new StoreError('out-of-bounds', 'rejected', outOfBoundsMessage(boundedIncrementsIn(request).indexOf(refused)));
}

export function isOutOfBounds(error: unknown): error is StoreError {
  return error instanceof StoreError && error.code === 'out-of-bounds' && error.outcome !== 'unknown';
}

/** Adds the key to an `out-of-bounds` error, and returns the error. */
export function withBoundedKey(error: unknown, request: MessageInit<TxnRequest>): unknown {
  if (!isOutOfBounds(error)) return error;
  const put = boundedIncrementsIn(request)[parseOutOfBoundsPosition(error.message) ?? -1]?.requestPut;
  if (put?.key === undefined) return error;
  const key = decodeUtf8(put.key);
  const passed = put.min && put.max ? 'pass its min or max' : put.min ? 'fall below its min' : 'rise above its max';
  return Object.assign(withMessage(error, `${key} would ${passed}, so nothing was written`), { key });
}
