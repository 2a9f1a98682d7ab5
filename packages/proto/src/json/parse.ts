/**
 * Parses JSON without rounding 64-bit integers.
 *
 * JSON.parse rounds integers beyond 2^53, but ids use all 64 bits and some clients send them as plain JSON numbers. So
 * parseJson first turns each long integer into a string. It marks these strings with a prefix, and only 64-bit fields
 * accept a marked string.
 */
import { ProtoError } from '../common/error.js';
import type { DecodeLimits } from '../common/limits.js';
import { endOfString, excessOf } from './depth.js';

/**
 * parseJson turns long integers into strings that start with this prefix. The prefix distinguishes them from ordinary
 * strings.
 */
export const QUOTED_INTEGER = '\u0000int:';

/** An integer needs at least 16 digits to exceed 2^53. */
const LONG_INTEGER = /\d{16}/;
const LONG_INTEGER_AT = /-?\d{16,}(?![\d.eE])/y;

const QUOTE = 34;

/**
 * Parses JSON for Codec.fromJson, without rounding large integers. Empty input is treated as `{}`, as in etcd. Throws
 * ProtoError if the JSON is invalid or exceeds `limits`.
 */
export function parseJson(text: string, limits?: DecodeLimits): unknown {
  if (text.trim() === '') return {};
  const excess = excessOf(text, limits);
  if (excess !== undefined) throw excess;
  try {
    return JSON.parse(LONG_INTEGER.test(text) ? quoteLongIntegers(text) : text) as unknown;
  } catch (error) {
    throw new ProtoError(`syntax error: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function quoteLongIntegers(text: string): string {
  let quoted = '';
  let copied = 0;
  let at = 0;
  while (at < text.length) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at) + 1;
    else if (code === 45 || (code >= 48 && code <= 57)) {
      LONG_INTEGER_AT.lastIndex = at;
      const integer = LONG_INTEGER_AT.exec(text)?.[0];
      if (integer === undefined || Number.isSafeInteger(Number(integer))) at = endOfNumber(text, at);
      else {
        quoted += `${text.slice(copied, at)}${JSON.stringify(QUOTED_INTEGER + integer)}`;
        at += integer.length;
        copied = at;
      }
    } else at += 1;
  }

  return quoted + text.slice(copied);
}

function endOfNumber(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && '0123456789.eE+-'.includes(text.charAt(at))) at += 1;
  return at;
}
