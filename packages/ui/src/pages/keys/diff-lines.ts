/** Works out the lines that show how two values differ. The result is bounded, and says what it leaves out. */
import { formatCount } from '../../common/format.js';
import { fromBase64 } from '../../common/text.js';
import type { JsonBytes } from '../../protocol/common.js';
import { type Block, blocksOf, DIFF_MS_MAX } from './blocks.js';
import { formatsOf, formatValue, hexOf, withSpacingOf } from './formats.js';

const CONTEXT_LINES = 3;
const LINES_MAX = 300;
/** Characters that are shown of one part of a line, and parts that are shown of one line. */
const PART_CHARS_MAX = 400;
const PARTS_MAX = 40;
const WORD = /[\p{L}\p{N}\p{M}]{1,32}|./gsu;

export interface LinePart {
  /** A `gap` describes unchanged text that is left out, and a `cut` text with changes. */
  readonly kind: 'plain' | 'marked' | 'gap' | 'cut';
  readonly text: string;
}

export interface Line {
  readonly kind: Block['kind'] | 'gap' | 'cut';
  readonly parts: readonly LinePart[];
}

/** Returns both values in the most readable format that shows their whole difference. */
function textsOf(before: JsonBytes | undefined, after: JsonBytes | undefined): string[] {
  const values = [before, after];
  if (values.some((value) => value !== undefined && value.text === undefined)) {
    return values.map((value) => hexOf(fromBase64(value?.base64 ?? '')));
  }
  // Indenting would hide a change of the spacing.
  const indents =
    values.every((value) => value === undefined || formatsOf(value)[0] === 'json') &&
    (before?.text === undefined || after?.text === undefined || withSpacingOf(before.text, after.text) === after.text);
  return values.map((value) => (value === undefined ? '' : formatValue(value, indents ? 'json' : 'text')));
}

/** Leaves out the middle of a long text, and no half of a character. */
function shorten({ kind, text }: LinePart, isChange: boolean, zoom: number): LinePart[] {
  if (text.length <= zoom * PART_CHARS_MAX) return [{ kind, text }];
  const side = (zoom * PART_CHARS_MAX) / 4;
  const [start, end] = [text.slice(0, side), text.slice(-side)].map((one) => one.replace(/\p{Cs}/u, '')) as [
    string,
    string,
  ];
  const count = formatCount(text.length - start.length - end.length, `${isChange ? 'more' : 'equal'} character`);
  return [
    { kind, text: start },
    { kind: isChange ? 'cut' : 'gap', text: count },
    { kind, text: end },
  ];
}

/** Returns a changed line's parts, with those marked that its other version lacks. */
function markedParts(text: string, other: string, zoom: number, deadlineMs: number): LinePart[] {
  const parts = blocksOf(other.match(WORD) ?? [], text.match(WORD) ?? [], deadlineMs)
    .filter(({ kind }) => kind !== 'removed')
    .flatMap(({ kind, items }) =>
      shorten({ kind: kind === 'same' ? 'plain' : 'marked', text: items.join('') }, kind !== 'same', zoom),
    );
  if (parts.length <= zoom * PARTS_MAX) return parts;
  return [...parts.slice(0, zoom * PARTS_MAX), { kind: 'cut', text: 'the rest of this line' }];
}

function omitted(kind: 'gap' | 'cut', count: number, adjective: string): Line {
  return { kind, parts: [{ kind: 'plain', text: formatCount(count, `${adjective} line`) }] };
}

/** `zoom` multiplies every limit. A missing value has no lines. */
export function linesOf(before: JsonBytes | undefined, after: JsonBytes | undefined, zoom: number): Line[] {
  const [left = [], right = []] = textsOf(before, after).map((text) => (text === '' ? [] : text.split('\n')));
  const blocks = blocksOf(left, right, Date.now() + DIFF_MS_MAX);
  const [linesMax, deadlineMs] = [zoom * LINES_MAX, Date.now() + DIFF_MS_MAX];

  const lines = blocks.flatMap(({ kind, items }, at): Line[] => {
    const other = kind === 'same' ? undefined : blocks[kind === 'added' ? at - 1 : at + 1];
    const lineOf = (text: string, index: number): Line => {
      const partner = other?.kind === 'same' ? undefined : other?.items[index];
      if (partner !== undefined) return { kind, parts: markedParts(text, partner, zoom, deadlineMs) };
      return { kind, parts: shorten({ kind: 'plain', text }, kind !== 'same', zoom) };
    };

    if (kind === 'same' && blocks.length > 1 && items.length > 3 * CONTEXT_LINES) {
      const gap = omitted('gap', items.length - 2 * CONTEXT_LINES, 'equal');
      return [...items.slice(0, CONTEXT_LINES).map(lineOf), gap, ...items.slice(-CONTEXT_LINES).map(lineOf)];
    }
    const shown = items.slice(0, linesMax / 2).map(lineOf);
    if (shown.length === items.length) return shown;
    return [...shown, omitted(kind === 'same' ? 'gap' : 'cut', items.length - shown.length, 'more')];
  });

  if (lines.length <= linesMax + 2) return lines;
  return [...lines.slice(0, linesMax), { kind: 'cut', parts: [{ kind: 'plain', text: 'More lines follow' }] }];
}
