/**
 * Parses one setting's raw value.
 *
 * A message names the setting and its source, but never the text, because a mistake can put a secret into any setting.
 */

import type { Setting } from './settings.js';

export interface RawValue {
  readonly text: string;
  readonly origin: string;
  /** The variable that holds the value, unless a flag or a secret's own file does. */
  readonly variable?: string;
  /** Line number, if the value comes from a file. */
  readonly line?: number | undefined;
  /** Whether the value is the content of a secret's own file. */
  readonly isWholeFile?: boolean;
  /** Whether no shell or parser of ours has taken the quotes off the value. */
  readonly isUnparsed?: boolean;
}

export interface Problems {
  readonly errors: string[];
  readonly warnings: string[];
}

/** The remains of a file's syntax, which `docker run --env-file` and Kubernetes leave around a value. */
const WRAPPED = /^\s|\s$|\s#|^(["'`]).*\1$/s;

export function locationOf({ origin, line }: RawValue): string {
  return line === undefined ? origin : `${origin} line ${line}`;
}

/** Parses a setting. If the value is invalid, adds to `errors` and returns undefined. */
export function valueOf<T>({ name, kind }: Setting<T>, found: RawValue, errors: string[]): T | undefined {
  const { text, variable = name, isUnparsed = false } = found;
  const value = kind.parse(text);
  // Quotes and spaces may belong to a password, but a byte order mark cannot be typed again.
  const isPassword = name === 'QUORATE_ROOT_PASSWORD' && value !== undefined && !text.startsWith('\ufeff');
  const isWrapped = isUnparsed && !isPassword && WRAPPED.test(text);
  if (value !== undefined && !isWrapped) return value;

  const problem = isWrapped
    ? 'remove the quotes, spaces, comment, line end or byte order mark around the value'
    : `invalid value; allowed: ${kind.allowed}`;
  errors.push(`${variable} (${locationOf(found)}): ${problem}`);
  return undefined;
}
