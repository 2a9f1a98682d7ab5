/**
 * Decodes JSON request bodies of the HTTP API at /key. Behaves like Go's json.Decoder with a struct of strings:
 *
 * - Field names are case-insensitive. Unknown fields are ignored. If a field is repeated, its last value wins.
 * - A missing or null field is undefined. Any other value that is not a string is an error.
 * - A body that is neither an object nor null is an error.
 * - Text after the first value is ignored.
 * - Lone surrogates become U+FFFD.
 *
 * Unlike Go, this decoder refuses invalid UTF-8, which would be stored garbled, and a body beyond BODY_LIMITS.
 */
import { isUtf8 } from 'node:buffer';
import type { DecodeLimits } from '@quorate/proto';
import { endOfString, excessOf, TooManyPartsError } from '@quorate/proto/serving';

/** No route has more than a few fields, but unknown ones are ignored. */
export const BODY_LIMITS: DecodeLimits = { messagesMax: 20_000, fieldsMax: 20_000 };

export type StringFields<Name extends string> = Partial<Record<Name, string>>;

/**
 * Returns the named string fields of a JSON body, or undefined if the body cannot be decoded. `names` must be in lower
 * case.
 */
export function decodeStringFields<Name extends string>(
  body: Uint8Array | undefined,
  names: readonly Name[],
): StringFields<Name> | undefined {
  if (body === undefined || body.length === 0) return undefined;
  const text = asText(body);
  if (text.includes('\ufffd') && !isUtf8(body)) return undefined;

  const value = excessOf(text, BODY_LIMITS) === undefined ? parseFirstValue(text) : undefined;
  if (value === null) return {};
  if (typeof value !== 'object' || Array.isArray(value)) return undefined;

  const fields: StringFields<Name> = {};
  for (const name in value) {
    if (!Object.hasOwn(value, name)) continue;
    const known = matching(name, names);
    if (known === undefined) continue;
    const field: unknown = (value as Record<string, unknown>)[name];
    if (field === null) continue;
    if (typeof field !== 'string') return undefined;
    fields[known] = field;
  }

  return fields;
}

/** Returns an error message if the body has more objects or fields than BODY_LIMITS allows. */
export function bodyLimitMessage(body: Uint8Array | undefined): string | undefined {
  const excess = body && excessOf(asText(body), BODY_LIMITS);
  return excess instanceof TooManyPartsError ? excess.message : undefined;
}

function asText(body: Uint8Array): string {
  const buffer = Buffer.isBuffer(body) ? body : Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  return buffer.toString('utf8');
}

function matching<Name extends string>(name: string, names: readonly Name[]): Name | undefined {
  for (const known of names) if (name === known) return known;
  const lower = name.toLowerCase();
  for (const known of names) if (lower === known) return known;
  return undefined;
}

/** Parses the first JSON value in the text. Returns undefined if that value is invalid. */
function parseFirstValue(source: string): unknown {
  try {
    return JSON.parse(source);
  } catch {
    const end = endOfObject(source);
    if (end === undefined || end === source.length) return undefined;
    try {
      return JSON.parse(source.slice(0, end));
    } catch {
      return undefined;
    }
  }
}

/** Index after the brace that closes the first object, or undefined. Braces in strings do not count. */
function endOfObject(source: string): number | undefined {
  let depth = 0;
  for (let index = 0; index < source.length; index += 1) {
    const char = source[index];
    if (char === '"') index = endOfString(source, index);
    else if (char === '{') depth += 1;
    else if (char === '}') {
      depth -= 1;
      if (depth === 0) return index + 1;
    }
    if (depth === 0 && !isSpace(char)) return undefined;
  }
  return undefined;
}

function isSpace(char: string | undefined): boolean {
  return char === ' ' || char === '\n' || char === '\r' || char === '\t';
}
