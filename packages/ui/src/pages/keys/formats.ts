/** Shows a value as text, JSON or hex, and reads it back. */
import { fromBase64 } from '../../common/text.js';
import type { JsonBytes } from '../../protocol/common.js';

export type Format = 'text' | 'json' | 'hex';

/** Characters or bytes beyond which a value is not formatted, and is shown in parts. */
export const LARGE_VALUE_LENGTH = 100_000;
/** Depth from which JSON is indented no further, so that a deeply nested value does not grow quadratically. */
const DEPTH_MAX = 20;
const TOKEN = /"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[^\s"[\]{},:]+/g;

export function jsonError(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}.`;
  }
}

/** Splits valid JSON. Parsing and printing it instead would round large numbers, and reorder or drop members. */
function tokensOf(json: string): string[] {
  return (json.match(TOKEN) ?? []).map((token) => (token.startsWith('"') ? token : token.replace(/\s+/, '')));
}

export function compactJson(json: string): string {
  return tokensOf(json).join('');
}

export function indentJson(json: string): string {
  let depth = 0;
  const newLine = (step: number): string => {
    depth += step;
    return `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
  };
  const spaced = tokensOf(json).map((token) => {
    if (token === '{' || token === '[') return token + newLine(1);
    if (token === '}' || token === ']') return newLine(-1) + token;
    if (token === ',') return token + newLine(0);
    return token === ':' ? ': ' : token;
  });
  return spaced.join('');
}

function spaceAfter(at: number): string {
  return at % 16 === 15 ? '\n' : at % 8 === 7 ? '  ' : ' ';
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte, at) => byte.toString(16).padStart(2, '0') + spaceAfter(at))
    .join('')
    .trimEnd();
}

/** Shows the text inside a binary value, as `strings` does: each run of four or more printable ASCII characters. */
export function printableOf(raw: string): string {
  return (raw.slice(0, LARGE_VALUE_LENGTH).match(/[\t\n -~]{4,}/g) ?? [])
    .map((run) => run.trim())
    .join('\n')
    .trim();
}

export function hexError(text: string): string | undefined {
  const digits = text.replaceAll(/\s/g, '');
  return digits.length % 2 === 0 && !/[^\da-f]/i.test(digits)
    ? undefined
    : 'Invalid hex: expected two digits (0-9, a-f) per byte.';
}

export function bytesOfHex(text: string): Uint8Array {
  return Uint8Array.from(text.replaceAll(/\s/g, '').match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

/** Returns the formats in which a value can be edited, the best first. */
export function formatsOf({ text }: JsonBytes): readonly [Format, ...Format[]] {
  if (text === undefined) return ['hex'];
  if (text.length > LARGE_VALUE_LENGTH) return ['text', 'hex'];
  const isJson = jsonError(text) === undefined;
  if (isJson) return /^\s*[[{]/.test(text) ? ['json', 'text', 'hex'] : ['text', 'json', 'hex'];
  return /[^\P{Cc}\t\r\n]/u.test(text) ? ['hex', 'text'] : ['text', 'json', 'hex'];
}

export function formatValue(value: JsonBytes, format: Format): string {
  if (format === 'hex' || value.text === undefined) return hexOf(fromBase64(value.base64));
  // JSON of several lines keeps its own layout, which an edit would otherwise replace unseen.
  const indents = format === 'json' && !/[\r\n]/.test(value.text) && jsonError(value.text) === undefined;
  return indents ? indentJson(value.text) : value.text;
}

export function errorIn(text: string, format: Format): string | undefined {
  if (format === 'text') return undefined;
  return format === 'json' ? jsonError(text) : hexError(text);
}
