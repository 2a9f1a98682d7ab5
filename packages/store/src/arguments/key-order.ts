/** Compares keys with ranges. Keys are compared as binary strings (see keyIdOf), which sort like their bytes. */
import { keyIdOf } from '../common/octets.js';
import type { KeyRange } from './selection.js';

/** The keys from `start` up to but not including `end`. Without `end`, all keys from `start` on. */
export interface KeySpan {
  readonly start: string;
  readonly end: string | undefined;
}

export function spanOf({ key, rangeEnd }: { readonly [Bound in keyof KeyRange]?: Uint8Array | undefined }): KeySpan {
  const start = key === undefined ? '' : keyIdOf(key);
  const end = rangeEnd?.length ? keyIdOf(rangeEnd) : `${start}\0`;
  return { start, end: end === '\0' ? undefined : end };
}

export function isOneKey({ start, end }: KeySpan): boolean {
  return end === `${start}\0`;
}

export function contains({ start, end }: KeySpan, id: string): boolean {
  return id >= start && (end === undefined || id < end);
}

export function overlaps(one: KeySpan, other: KeySpan): boolean {
  return contains(one, other.start) || contains(other, one.start);
}

/** Returns the smallest key that is greater than `key`. */
export function successorOf(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/**
 * Returns the part of a range that remains after the key `last` in the given sort order, or undefined if no key can
 * follow.
 */
export function rangeAfter(range: KeyRange, last: Uint8Array | undefined, isDescending: boolean): KeyRange | undefined {
  if (last === undefined || last.length === 0) return range;
  const [span, id] = [spanOf(range), keyIdOf(last)];
  if (isDescending) {
    if (id <= span.start) return undefined;
    return contains(span, id) ? { key: range.key, rangeEnd: last } : range;
  }
  if (id < span.start) return range;
  return contains(span, `${id}\0`) ? { key: successorOf(last), rangeEnd: range.rangeEnd } : undefined;
}
