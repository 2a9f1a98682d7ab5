/** Shows a value as text, JSON or hex, and reads it back. */
import { fromBase64 } from '../../common/text.js';
import type { JsonBytes } from '../../protocol/common.js';
import { blocksOf, DIFF_MS_MAX } from './blocks.js';

export type Format = 'text' | 'json' | 'hex';

/** Characters or bytes beyond which a value is not formatted, and its editor opens only on request. */
export const LARGE_VALUE_LENGTH = 100_000;
/** Depth from which JSON is indented no further, so that a deeply nested value does not grow quadratically. */
const DEPTH_MAX = 20;
/** Matches a token of JSON. A bracket includes the spaces on its inner side, and a comma or colon those on both. */
const TOKEN = /"(?:[^"\\]|\\.)*"|\[\s*\]?|\{\s*\}?|\s*[\]}]|\s*[,:]\s*|[^\s"[\]{},:]+/g;
const PUNCTUATION = /^[\s[\]{},:]/;

export function jsonError(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}.`;
  }
}

/** Splits valid JSON. Parsing and printing it instead would round large numbers, and reorder or drop members. */
function spacedTokensOf(json: string): string[] {
  return json.trim().match(TOKEN) ?? [];
}

function bare(token: string): string {
  return PUNCTUATION.test(token) ? token.replaceAll(/\s/g, '') : token;
}

function tokensOf(json: string): string[] {
  return spacedTokensOf(json).map(bare);
}

function shapeOf(tokens: readonly string[]): string[] {
  return tokens.map((token) => (PUNCTUATION.test(token) ? token : 'value'));
}

/** Returns `edited` with the spaces of `source`. New punctuation is spaced like the first of its kind in `source`. */
export function withSpacingOf(source: string, edited: string): string {
  const spaced = spacedTokensOf(source);
  const [before, after] = [spaced.map(bare), tokensOf(edited)];
  const models = new Map(spaced.toReversed().map((token) => [bare(token), token]));
  if (!models.has(',') && models.get(':')?.endsWith(' ')) models.set(',', ', ');

  // If only names and values differ, each token keeps its place. A diff could match up equal values in other places.
  const blocks =
    shapeOf(before).join(' ') === shapeOf(after).join(' ')
      ? [{ kind: 'same', items: after }]
      : blocksOf(before, after, Date.now() + DIFF_MS_MAX);
  let next = 0;
  const tokens = blocks.flatMap(({ kind, items }) => {
    if (kind === 'added') return items.map((token) => models.get(token) ?? token);
    const old = spaced.slice(next, next + items.length);
    next += items.length;
    return kind === 'removed' ? [] : items.map((token, at) => (PUNCTUATION.test(token) ? old[at] : token));
  });
  return (
    source.slice(0, source.length - source.trimStart().length) + tokens.join('') + source.slice(source.trimEnd().length)
  );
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

export function isBinary({ text }: JsonBytes): boolean {
  return text === undefined || /[^\P{Cc}\t\r\n]/u.test(text);
}

/** Shows the text inside a binary value, as `strings` does: each run of four or more printable characters. */
export function printableOf(bytes: Uint8Array): string {
  const text = new TextDecoder().decode(bytes.subarray(0, LARGE_VALUE_LENGTH));
  return (text.match(/(?:[\t\n]|[^\p{C}\ufffd]){4,}/gu) ?? [])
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
export function formatsOf(value: JsonBytes): readonly [Format, ...Format[]] {
  const { text } = value;
  if (text === undefined) return ['hex'];
  if (text.length > LARGE_VALUE_LENGTH) return ['text', 'hex'];
  const isJson = jsonError(text) === undefined;
  if (isJson) return /^\s*[[{]/.test(text) ? ['json', 'text', 'hex'] : ['text', 'json', 'hex'];
  return isBinary(value) ? ['hex', 'text'] : ['text', 'json', 'hex'];
}

export function formatValue(value: JsonBytes, format: Format): string {
  if (format === 'hex' || value.text === undefined) return hexOf(fromBase64(value.base64));
  // JSON of several lines keeps its own layout, which an edit would otherwise replace unseen.
  const indents = format === 'json' && !/[\r\n]/.test(value.text.trimEnd()) && jsonError(value.text) === undefined;
  return indents ? indentJson(value.text) : value.text;
}

export function errorIn(text: string, format: Format): string | undefined {
  if (format === 'text') return undefined;
  return format === 'json' ? jsonError(text) : hexError(text);
}
