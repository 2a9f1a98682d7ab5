/**
 * Parses env files: one NAME=value per line, like Node's `--env-file`.
 *
 * Unlike Node.js, this parser rejects malformed lines. Otherwise a typo could silently leave a setting at its default or swallow the next
 * line.
 */
import { isHashWord, readingsOfPlain, readingsOfQuoted } from './readings.js';
import { isDecoded } from './text-file.js';

export interface EnvValue {
  readonly line: number;
  /** Possible interpretations of the value, starting with the one that Node.js uses. */
  readonly readings: readonly string[];
  /** Set if the value is empty only because it begins with #. */
  readonly isCommentedOut?: true;
}

export interface EnvFile {
  readonly values: Readonly<Record<string, EnvValue>>;
  /** Error messages. They give the line number but not the line's text, which may contain a password. */
  readonly errors: readonly string[];
}

const ALLOWED = 'NAME=value, NAME="value", a comment that begins with #, or nothing';
const ASSIGNMENT = /^\s*(?:export\s+)?([A-Za-z_][\w.-]*)\s*=\s*(.*)$/;
/** Matches a quoted value, which may span lines, and an optional trailing comment. */
const QUOTED = /^(["'`])((?:(?!\1)[^])*)\1[^\S\n]*(?:#.*)?(?:\n|$)/;

export function parseEnvFile(content: string): EnvFile {
  const values: Record<string, EnvValue> = {};
  const errors: string[] = [];
  const lines = content.replace(/^\uFEFF/, '').split(/\r\n?|\n/);
  for (let index = 0; index < lines.length; index += 1) {
    const line = index + 1;
    const written = lines[index] as string;
    if (/^\s*(?:#|$)/.test(written)) continue;
    const [, name, text = ''] = ASSIGNMENT.exec(written) ?? [];
    if (name === undefined) {
      errors.push(`line ${line} is not allowed; allowed: ${ALLOWED}`);
      continue;
    }
    if (!/^["'`]/.test(text)) {
      values[name] = { line, readings: readingsOfPlain(text), ...(isHashWord(text) && { isCommentedOut: true }) };
    } else {
      const [whole, quote = '', quoted = ''] = QUOTED.exec([text, ...lines.slice(index + 1)].join('\n')) ?? [];
      if (whole === undefined) {
        errors.push(
          `line ${line}: the value of ${name} begins with ${text[0]} and does not end with it; allowed: ${ALLOWED}`,
        );
        continue;
      }
      values[name] = { line, readings: readingsOfQuoted(quote, quoted) };
      index += quoted.split('\n').length - 1;
    }
    if (!values[name].readings.every(isDecoded)) {
      errors.push(`line ${line}: the value of ${name} is not UTF-8: save the file as UTF-8`);
    }
  }
  return { values, errors };
}
