/**
 * Reads the JSON records that recipes keep in keys. Any client can write such a key, so a record is untrusted input:
 * its size is limited before it is parsed, and only fields of the expected type are passed on.
 */

/**
 * Size limit of a record about a process or a schedule's runs. Ten runs with the longest errors take about half of it.
 */
export const RECORD_BYTES_MAX: number = 64 * 1024;
/** Longer texts of a record are cut to this length. */
export const TEXT_CHARS_MAX = 1_000;
/** The range of a Date. Times, durations and counts all fit into it. */
const NUMBER_MAX = 8.64e15;

const DECODER = new TextDecoder();
const STRICT_DECODER = new TextDecoder('utf-8', { fatal: true });

type FieldType = 'string' | 'number' | 'boolean';

/** The type of each field. */
export type FieldTypes<Value> = { readonly [Name in keyof Value]-?: FieldType };

/** Returns undefined if the input exceeds `bytesMax` or is not JSON. */
export function parseRecord(bytes: Uint8Array, bytesMax: number = RECORD_BYTES_MAX): unknown {
  try {
    return bytes.length > bytesMax ? undefined : JSON.parse(DECODER.decode(bytes));
  } catch {
    return undefined;
  }
}

/** Returns undefined for invalid UTF-8, because lossy decoding would give two keys the same text. */
export function decodeStrictUtf8(key: Uint8Array): string | undefined {
  try {
    return STRICT_DECODER.decode(key);
  } catch {
    return undefined;
  }
}

export function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Math.abs(value) <= NUMBER_MAX;
}

export function truncateText(text: string, charsMax: number = TEXT_CHARS_MAX): string {
  // Force a copy: in V8, a sliced string keeps its whole source in memory, and even a short input may be such a string.
  return text.slice(0, charsMax).split('').join('');
}

/**
 * Copies the fields that have the right type. Returns undefined if one of the `needed` fields is missing or mistyped.
 */
export function fieldsOf<Value>(
  record: unknown,
  fields: FieldTypes<Value>,
  needed: readonly (keyof Value)[],
): Value | undefined {
  const copy: Record<string, unknown> = {};
  for (const [name, type] of Object.entries(fields)) {
    const value = (record as Record<string, unknown> | null | undefined)?.[name];
    if (type === 'number' ? !isNumber(value) : typeof value !== type) continue;
    copy[name] = typeof value === 'string' ? truncateText(value) : value;
  }
  return needed.every((name) => name in copy) ? (copy as Value) : undefined;
}

/** The structure of a JSON text, found by a scan that builds no values. */
export interface JsonOutline {
  /** The deepest nesting of arrays and objects. */
  readonly depth: number;
  /** The offsets of the requested field's value in the text. */
  readonly span: { readonly from: number; readonly to: number } | undefined;
  /** The number of arrays, objects and commas. The work of parsing grows with it. */
  readonly parts: number;
  /** Like `parts`, but counted only outside the requested field's value. */
  readonly otherParts: number;
}

/** Scans the text of an object, which need not be valid JSON, for one of its fields. */
export function outlineOf(text: string, field: string): JsonOutline {
  const name = `"${field}"`;
  let [level, depth, parts, partsBefore, spanParts] = [0, 0, 0, 0, 0];
  let span: JsonOutline['span'];
  let from: number | undefined;
  let isWanted = false;

  for (let at = 0; at < text.length; at += 1) {
    const char = text[at];
    if (char === '"') {
      isWanted = level === 1 && text.startsWith(name, at);
      at = endOfString(text, at);
    } else if (char === ':' && isWanted) [from, partsBefore, isWanted] = [at + 1, parts, false];
    else if (char === '{' || char === '[') {
      level += 1;
      parts += 1;
      depth = Math.max(depth, level);
    } else if (char === ',' || char === '}' || char === ']') {
      if (level === 1 && from !== undefined) {
        [span, spanParts, from] = [{ from, to: at }, parts - partsBefore, undefined];
      }
      if (char === ',') parts += 1;
      else level -= 1;
    }
  }

  return { depth, span, parts, otherParts: parts - spanParts };
}

/** Returns the position of the quote that ends a JSON string, or the text's length. */
function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - 1 - backslashes] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return text.length;
}
