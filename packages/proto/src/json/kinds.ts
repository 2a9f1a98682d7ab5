/** Converts the values of scalar fields and enumerations to JSON and back. */
import type { EnumNames } from '../common/enum-names.js';
import { fromBase64, toBase64 } from './base64.js';
import { QUOTED_INTEGER } from './parse.js';

export type JsonValue = string | number | boolean | JsonObject | JsonValue[];

export interface JsonObject {
  [name: string]: JsonValue;
}

export interface JsonKind {
  /** The protobuf type name, used in error messages. */
  readonly name: string;
  /** Description of the accepted JSON, for errors. */
  readonly allowed: string;
  toJson(value: unknown): JsonValue;
  /** Returns the value, or undefined if `json` is not valid. */
  fromJson(json: unknown): unknown;
  /** Returns whether the value is the default, which JSON leaves out. */
  isDefault(value: unknown): boolean;
}

/**
 * Matches a decimal integer. The length is capped so that BigInt() wastes no time on values that are out of range
 * anyway.
 */
const INTEGER = /^-?\d{1,32}$/;

function parseInteger(json: unknown, least: bigint, most: bigint): bigint | undefined {
  let value: bigint | undefined;
  if (typeof json === 'number') value = Number.isSafeInteger(json) ? BigInt(json) : undefined;
  else if (typeof json === 'string') {
    const text = json.startsWith(QUOTED_INTEGER) ? json.slice(QUOTED_INTEGER.length) : json;
    value = INTEGER.test(text) ? BigInt(text) : undefined;
  }
  return value !== undefined && value >= least && value <= most ? value : undefined;
}

function integerKind(name: string, least: bigint, most: bigint, isText: boolean, isBigint: boolean): JsonKind {
  return {
    name,
    allowed: `an integer from ${least} to ${most}, as a number or a string`,
    toJson: (value) => (isText ? text(value as bigint | number, most) : (value as number)),
    fromJson(json) {
      const value = parseInteger(json, least, most);
      return value === undefined || isBigint ? value : Number(value);
    },
    isDefault: (value) => value === 0 || value === 0n,
  };
}

/** Decodes to a number if the value is a safe integer, and to a bigint otherwise. */
function exactKind(kind: JsonKind): JsonKind {
  return {
    ...kind,
    fromJson(json) {
      const value = kind.fromJson(json) as bigint | undefined;
      return value === undefined || !Number.isSafeInteger(Number(value)) ? value : Number(value);
    },
  };
}

/**
 * Formats an integer in decimal, without an exponent. Values above `most` are written as `most`, because a double
 * rounds the largest 64-bit integer up to an out-of-range value.
 */
function text(value: bigint | number, most: bigint): string {
  if (Number.isSafeInteger(value)) return String(value);
  const whole = BigInt(value);
  return String(whole > most ? most : whole);
}

const INT64 = [-(2n ** 63n), 2n ** 63n - 1n] as const;
const UINT64 = [0n, 2n ** 64n - 1n] as const;

export const SCALAR_KINDS: Readonly<Record<string, JsonKind>> = {
  bool: {
    name: 'bool',
    allowed: 'true or false',
    toJson: (value) => value as boolean,
    fromJson: (json) => (typeof json === 'boolean' ? json : undefined),
    isDefault: (value) => value === false,
  },
  bytes: {
    name: 'bytes',
    allowed: 'a base64 string',
    toJson: (value) => toBase64(value as Uint8Array),
    fromJson: (json) => (typeof json === 'string' ? fromBase64(json) : undefined),
    isDefault: (value) => (value as Uint8Array).length === 0,
  },
  string: {
    name: 'string',
    allowed: 'a string',
    toJson: (value) => value as string,
    fromJson: (json) => (typeof json === 'string' && !json.startsWith(QUOTED_INTEGER) ? json : undefined),
    isDefault: (value) => value === '',
  },
  int32: integerKind('int32', -(2n ** 31n), 2n ** 31n - 1n, false, false),
  uint32: integerKind('uint32', 0n, 2n ** 32n - 1n, false, false),
  int64: integerKind('int64', ...INT64, true, false),
  uint64: integerKind('uint64', ...UINT64, true, false),
  'int64 exact': exactKind(integerKind('int64', ...INT64, true, true)),
  'int64 bigint': integerKind('int64', ...INT64, true, true),
  'uint64 bigint': integerKind('uint64', ...UINT64, true, true),
};

/** Creates the JSON converter for an enum. It accepts unknown numbers but rejects unknown names. */
export function enumKind(names: EnumNames<string>): JsonKind {
  const int32 = SCALAR_KINDS['int32'] as JsonKind;
  const missing = names.name(0);
  return {
    name: 'enum',
    allowed: names.list(),
    toJson: (value) => (typeof value === 'number' ? names.name(value) : (value as string)),
    fromJson(json) {
      if (typeof json === 'string') return names.find(json);
      const number = int32.fromJson(json) as number | undefined;
      return number === undefined ? undefined : names.name(number);
    },
    isDefault: (value) => value === missing || value === 0,
  };
}
