/** Validates JSON received from other members, which may run a different release. */

export type JsonCheck = (value: unknown) => boolean;

/**
 * A JSON schema: maps each field to a check or a nested shape. `[check]` marks an optional field. Unknown fields are
 * allowed.
 */
export type JsonShape<T> = {
  readonly [Field in keyof T]-?: JsonCheck | readonly [JsonCheck] | JsonShape<NonNullable<T[Field]>>;
};

export const isText: JsonCheck = (value) => typeof value === 'string';
export const isFlag: JsonCheck = (value) => typeof value === 'boolean';
/** Accepts non-negative integers, such as ids, terms, revisions and indexes. */
export const isInteger: JsonCheck = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
export const areTexts: JsonCheck = (value) => Array.isArray(value) && value.every(isText);

/** Parses and validates JSON. Returns undefined if the JSON is malformed or does not match `shape`. */
export function parseWithShape<T>(bytes: Uint8Array, shape: JsonShape<T>): T | undefined {
  const value = tryParseJson(bytes);
  return hasShape(value, shape) ? (value as T) : undefined;
}

/** Parses JSON. Returns undefined if it is malformed. */
export function tryParseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

interface AnyShape {
  readonly [field: string]: JsonCheck | readonly [JsonCheck] | AnyShape;
}

export function hasShape<T>(value: unknown, shape: JsonShape<T>): boolean {
  return matchesShape(value, shape);
}

function matchesShape(value: unknown, shape: AnyShape): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(shape).every(([field, expected]) => {
    const found = (value as Readonly<Record<string, unknown>>)[field];
    if (typeof expected === 'function') return expected(found);
    if (Array.isArray(expected)) return found === undefined || (expected[0] as JsonCheck)(found);
    return matchesShape(found, expected as AnyShape);
  });
}
