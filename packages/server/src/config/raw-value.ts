/**
 * Parses one setting's raw value.
 *
 * A message names the setting and its source, but never the text, because a mistake can put a secret into any setting.
 * Only readValue() sees a text before it is known to be valid, and it returns fixed messages.
 */

import type { Setting } from './settings.js';

export interface RawValue {
  /** Possible interpretations of the raw value (see readings.ts). Never empty. */
  readonly readings: readonly string[];
  readonly origin: string;
  /** The variable that holds the value, unless a flag or a secret's own file does. */
  readonly variable?: string;
  /** Line number, if the value comes from a file. */
  readonly line?: number | undefined;
  /** Whether the value is the content of a secret's own file. */
  readonly isWholeFile?: boolean;
}

export interface Problems {
  readonly errors: string[];
  readonly warnings: string[];
}

type ValueProblem = 'invalid' | 'wrapped' | 'commented' | 'unwrapped';

/** The ends of the messages about a value. They are given the setting's description and not its text. */
const PROBLEMS: Readonly<Record<ValueProblem, (setting: Setting<unknown>) => string>> = {
  invalid: ({ kind }) => `: invalid value; allowed: ${kind.allowed}`,
  wrapped: () => ' is ambiguous: remove the quotes, comments and spaces around the value',
  commented: () => ' is ambiguous: quote the value if # is part of it, or put a space before # if it starts a comment',
  unwrapped: () => ': quotes, comments and spaces around the value do not belong to it, and are left out',
};

export function locationOf({ origin, line }: RawValue): string {
  return line === undefined ? origin : `${origin} line ${line}`;
}

/** Parses a setting. If the value is invalid or ambiguous, adds to `errors` and returns undefined. */
export function valueOf(setting: Setting<unknown>, found: RawValue, errors: string[], warnings: string[]): unknown {
  const { value, problem } = readValue(setting, found);
  if (problem !== undefined) {
    (value === undefined ? errors : warnings).push(
      `${found.variable ?? setting.variable} (${locationOf(found)})${PROBLEMS[problem](setting)}`,
    );
  }
  return value;
}

/** Parses a value. A `problem` is a warning if a `value` is returned too, and otherwise an error. */
export function readValue<T>(
  { kind }: Setting<T>,
  { readings, origin, line }: RawValue,
): { readonly value?: T | undefined; readonly problem?: ValueProblem } {
  const allowed = readings.filter((reading) => kind.parse(reading) !== undefined);
  const [text] = allowed;
  if (text === undefined) return { problem: 'invalid' };
  if (allowed.length > 1) return { problem: line === undefined ? 'wrapped' : 'commented' };
  return { value: kind.parse(text), ...(origin === 'environment' && text !== readings[0] && { problem: 'unwrapped' }) };
}
