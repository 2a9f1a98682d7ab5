/** Shows the lines in which two values differ. The output is bounded, however large the values are. */
import { diffLines } from 'diff';
import type { ComponentChildren, VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { formatCount } from '../../common/format.js';
import { fromBase64, visibleText } from '../../common/text.js';
import type { JsonBytes } from '../../protocol/common.js';
import { formatsOf, formatValue, hexOf, LARGE_VALUE_LENGTH } from './formats.js';

const CONTEXT_LINES = 3;
const LINES_MAX = 300;
/** Characters of one part of a line that are drawn. */
const PART_MAX = 400;
const DIFF_MS_MAX = 300;

interface Line {
  readonly kind: 'same' | 'added' | 'removed' | 'gap';
  readonly text: string;
  /** The line that replaces this line, or that it replaces. */
  readonly partner?: string | undefined;
}

/** Returns both values in the most readable format that shows their difference. A missing value has no lines. */
function textsOf(before: JsonBytes | undefined, after: JsonBytes | undefined): string[] {
  const values = [before, after];
  if (values.some((value) => value !== undefined && value.text === undefined)) {
    const [left, right] = values.map((value) => fromBase64(value?.base64 ?? '')) as [Uint8Array, Uint8Array];
    // Large binary values are shown from the line of their first difference on.
    const first =
      Math.max(left.length, right.length) > LARGE_VALUE_LENGTH ? left.findIndex((byte, at) => byte !== right[at]) : 0;
    const start = 16 * Math.floor((first < 0 ? left.length : first) / 16);
    return [left, right].map((bytes) => hexOf(bytes.subarray(start, start + LARGE_VALUE_LENGTH)));
  }
  const isJson = values.every((value) => value === undefined || formatsOf(value)[0] === 'json');
  const texts = values.map((value) => (value === undefined ? '' : formatValue(value, isJson ? 'json' : 'text')));
  return texts[0] === texts[1] && before !== after ? values.map((value) => value?.text ?? '') : texts;
}

function gap(count: number, kind: string): Line {
  return { kind: 'gap', text: formatCount(count, `${kind} line`) };
}

function linesOf(before: JsonBytes | undefined, after: JsonBytes | undefined): Line[] {
  const [left = '', right = ''] = textsOf(before, after).map((text) => (text === '' ? '' : `${text}\n`));
  const parts = diffLines(left, right, { timeout: DIFF_MS_MAX }) ?? [
    { value: left, removed: true, added: false },
    { value: right, removed: false, added: true },
  ];
  const blocks = parts.map(({ value, added, removed }) => ({
    kind: added ? ('added' as const) : removed ? ('removed' as const) : ('same' as const),
    texts: value.split('\n').slice(0, -1),
  }));

  const lines = blocks.flatMap(({ kind, texts }, at): Line[] => {
    if (kind !== 'same') {
      const other = blocks[kind === 'added' ? at - 1 : at + 1];
      const partners = other !== undefined && other.kind !== 'same' ? other.texts : [];
      const shown = texts.slice(0, LINES_MAX / 2).map((text, index) => ({ kind, text, partner: partners[index] }));
      return texts.length > shown.length ? [...shown, gap(texts.length - shown.length, `more ${kind}`)] : shown;
    }

    const same = (some: string[]): Line[] => some.map((text) => ({ kind, text }));
    if (texts.length <= 3 * CONTEXT_LINES || blocks.length === 1) return same(texts);
    return [
      ...same(texts.slice(0, CONTEXT_LINES)),
      gap(texts.length - 2 * CONTEXT_LINES, 'equal'),
      ...same(texts.slice(-CONTEXT_LINES)),
    ];
  });

  return lines.length > LINES_MAX ? [...lines.slice(0, LINES_MAX), gap(lines.length - LINES_MAX, 'more')] : lines;
}

function truncatePart(text: string, keeps: 'start' | 'end'): string {
  const cut = keeps === 'start' ? `${text.slice(0, PART_MAX)}…` : `…${text.slice(-PART_MAX)}`;
  return (text.length > PART_MAX ? cut : text).replaceAll(/[^\t ]+/g, visibleText);
}

/** Highlights the part of a line that differs between its old and new version. */
function highlightChange({ text, partner }: Line): ComponentChildren {
  if (partner === undefined) return truncatePart(text, 'start');

  const most = Math.min(text.length, partner.length);
  let [head, tail] = [0, 0];
  while (head < most && text[head] === partner[head]) head++;
  while (head + tail < most && text.at(-1 - tail) === partner.at(-1 - tail)) tail++;

  // The highlight covers whole words and numbers where they are short, and never half of a character.
  const isInWord = (at: number): boolean => /^\w\w$|^[\u{10000}-\u{10ffff}]$/u.test(text.slice(at - 1, at + 1));
  let end = text.length - tail;
  for (let step = 0; step < 16 && head > 0 && isInWord(head); step++) head--;
  for (let step = 0; step < 16 && isInWord(end); step++) end++;

  return [
    truncatePart(text.slice(0, head), 'end'),
    <mark key="mark">{truncatePart(text.slice(head, end), 'start')}</mark>,
    truncatePart(text.slice(end), 'start'),
  ];
}

const SIGNS = { same: ' ', added: '+', removed: '−', gap: ' ' } as const;
const TONES = { same: '', added: 'ok', removed: 'bad', gap: '' } as const;

export function Diff({
  before,
  after,
}: {
  readonly before: JsonBytes | undefined;
  readonly after: JsonBytes | undefined;
}): VNode {
  const lines = useMemo(() => linesOf(before, after), [before?.base64, after?.base64]);
  return (
    <div class="keys-diff mono">
      {lines.length === 0 && <div class="gap">An empty value</div>}
      {lines.map((line, at) => (
        <div key={at} class={`${line.kind} ${TONES[line.kind]}`} data-sign={SIGNS[line.kind]}>
          {line.kind === 'gap' ? line.text : highlightChange(line)}
        </div>
      ))}
    </div>
  );
}
