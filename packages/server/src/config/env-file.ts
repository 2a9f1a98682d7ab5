/**
 * Parses env files: one NAME=value per line, like Node's `--env-file`.
 *
 * Unlike Node.js, this parser rejects malformed lines. Otherwise a typo could silently leave a setting at its default
 * or swallow the next line. A message gives the line's number and names from the table of settings, but nothing of the
 * line's text, which may be a secret.
 */
import { interpretQuoted, interpretUnquoted, startsWithHashWord } from './readings.js';
import { isDecoded } from './text-file.js';
import {
  embeddedAssignmentMessage,
  findAssignedName,
  SECURITY_VARIABLES,
  secretMissingEquals,
  unknownVariableMessage,
  VARIABLES,
} from './variables.js';

export interface EnvValue {
  readonly line: number;
  /** Possible interpretations of the value, starting with the one that Node.js uses. */
  readonly readings: readonly string[];
  /** Set if the value is empty only because it begins with #. */
  readonly isCommentedOut?: true;
}

export interface EnvFile {
  readonly values: Readonly<Record<string, EnvValue>>;
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
}

const ALLOWED = 'NAME=value, NAME="value", a # comment, or a blank line';
const ASSIGNMENT = /^\s*(?:export\s+)?([A-Za-z_][\w.-]*)\s*=\s*(.*)$/;
/** Matches a quoted value, which may span lines, and an optional trailing comment. */
const QUOTED = /^(["'`])((?:(?!\1)[^])*)\1[^\S\n]*(#.*)?(?:\n|$)/;
/**
 * Matches the rest of a line after a character that some editors show as a line end, or that reveals another encoding.
 */
const AFTER_UNUSUAL_LINE_END = /[\0\v\f\x85\u2028\u2029][^]*/;
const SETTING_PREFIX = /^(?:SERVER|ROUTER|SERVICE|QUORATE)_/i;

interface Assignment {
  readonly name: string;
  readonly value: EnvValue;
  readonly isQuoted: boolean;
  readonly lineCount: number;
  readonly comment: string;
}

export function parseEnvFile(content: string): EnvFile {
  const values = new Map<string, EnvValue>();
  const [errors, warnings]: [string[], string[]] = [[], []];
  const comments = new Map<number, string>();
  const lines = content.replace(/^\uFEFF/, '').split(/\r\n?|\n/);

  for (let index = 0; index < lines.length; index += 1) {
    const line = index + 1;
    const written = lines[index] as string;
    const hidden = findAssignedName(AFTER_UNUSUAL_LINE_END.exec(written.trimStart())?.[0].replaceAll('\0', '') ?? '');
    if (hidden !== undefined) {
      errors.push(
        `line ${line} contains an unsupported line separator before ${hidden}: save the file as UTF-8 with LF line endings`,
      );
    } else if (/^\s*(?:#|$)/.test(written)) {
      // A comment that begins with a setting has been commented out on purpose.
      comments.set(line, written.replace(/^[\s#]*(?:export\s+)?\w+\s*=/, ''));
    } else {
      const assignment = assignmentAt(lines, index);
      if (typeof assignment === 'string') {
        errors.push(`line ${line}${assignment} (expected ${ALLOWED})`);
        continue;
      }

      const { name, value, lineCount, comment } = assignment;
      const problem = problemOf(assignment);
      const earlier = SECURITY_VARIABLES.includes(name) ? values.get(name) : undefined;
      if (earlier !== undefined) warnings.push(`line ${earlier.line} is ignored: line ${line} sets ${name} too`);
      if (problem !== undefined) errors.push(`line ${line}: ${problem}`);
      else values.set(name, value);

      if (problem === undefined && SETTING_PREFIX.test(name) && settingOf(name) === undefined) {
        warnings.push(`line ${line} ${unknownVariableMessage(name)}`);
      }
      if (problem === undefined && mayContainAssignment(assignment)) {
        warnings.push(
          `line ${line}: ${valueOf(name)} seems to include another variable: put quotes around it if that is meant`,
        );
      }

      index += lineCount - 1;
      comments.set(index + 1, comment);
    }
  }

  const unset = SECURITY_VARIABLES.filter((name) => !values.has(name) && !values.has(name.toLowerCase()));
  for (const [line, comment] of comments) {
    const name = findAssignedName(comment, unset);
    if (name !== undefined) warnings.push(`line ${line}: ${name}= is part of a comment, and is not set by this file`);
  }

  return { values: Object.fromEntries(values), errors, warnings };
}

/** Returns the assignment that begins at a line, or the end of a sentence that says why there is none. */
function assignmentAt(lines: readonly string[], index: number): Assignment | string {
  const line = index + 1;
  const [, name, text = ''] = ASSIGNMENT.exec(lines[index] as string) ?? [];
  if (name === undefined) return ' is malformed';

  if (!/^["'`]/.test(text)) {
    const value: EnvValue = {
      line,
      readings: interpretUnquoted(text),
      ...(startsWithHashWord(text) && { isCommentedOut: true }),
    };
    return { name, value, isQuoted: false, lineCount: 1, comment: /#.*/.exec(text)?.[0] ?? '' };
  }

  const [whole, quote = '', quoted = '', comment = ''] = QUOTED.exec([text, ...lines.slice(line)].join('\n')) ?? [];
  if (whole === undefined) return `: ${valueOf(name)} begins with ${text[0]} but does not end with a matching quote`;
  const value = { line, readings: interpretQuoted(quote, quoted) };
  return { name, value, isQuoted: true, lineCount: quoted.split('\n').length, comment };
}

function problemOf({ name, value: { readings }, isQuoted, lineCount }: Assignment): string | undefined {
  const glued = secretMissingEquals(name);
  if (glued !== undefined) return `missing "=" after ${glued}`;
  if (!readings.every(isDecoded)) return `${valueOf(name)} is not UTF-8: save the file as UTF-8`;
  // Another program's variable may hold settings on purpose, as in OPTIONS="-e QUORATE_LOG_LEVEL=debug".
  const isMeant = isQuoted && lineCount === 1 && settingOf(name) === undefined;
  const swallowed = isMeant ? undefined : findAssignedName(readings.at(-1) ?? '');
  return swallowed && `${valueOf(name)} ${embeddedAssignmentMessage(swallowed)}`;
}

/**
 * Whether an unquoted value seems to contain another program's NAME=. That could be part of a path or password, so it
 * is only a warning.
 */
function mayContainAssignment({ name, value, isQuoted }: Assignment): boolean {
  return !isQuoted && settingOf(name) !== undefined && /[\s;][A-Z][A-Z\d_]+=/.test(value.readings.at(-1) ?? '');
}

function settingOf(name: string): string | undefined {
  const capitals = name.toUpperCase();
  return VARIABLES.find((known) => known === capitals);
}

function valueOf(name: string): string {
  const setting = settingOf(name);
  return setting === undefined ? 'the value' : `the value of ${setting}`;
}
