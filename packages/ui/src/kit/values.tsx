/** Components that show one value: a key, a time, or a number that changes. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { now } from '../common/clock.js';
import { formatRelative, formatTime } from '../common/format.js';
import { timeStyle } from '../common/preferences.js';
import { piecesOf, type TextOrBytes, type TextPiece } from '../common/text.js';

/** Number of characters at the end of a long key that stay visible. */
const TAIL_CHARS = 10;
/**
 * Maximum number of a key's characters that are rendered. A key may have a megabyte, and a table has hundreds of rows.
 */
const RENDERED_CHARS_MAX = 400;
const WRAPPED_CHARS_MAX = 4000;

/** More pieces are shown without highlights, because a browser needs seconds for thousands of them. */
const HIGHLIGHTED_PIECES_MAX = 500;

function renderPieces(pieces: readonly TextPiece[]): ComponentChildren {
  if (pieces.length > HIGHLIGHTED_PIECES_MAX) return pieces.map(({ text }) => text).join('');
  return pieces.map(({ text, isEscape }) => (isEscape ? <span class="escape">{text}</span> : text));
}

/** Shows a value or a message, with escapes for all that cannot be seen, except the characters of `plain`. */
export function Escaped({ value, plain = ' ' }: { readonly value: TextOrBytes; readonly plain?: string }): VNode {
  return <>{renderPieces(piecesOf(value, plain))}</>;
}

/** Takes about `length` characters from the start or the end. An escape and a surrogate pair stay whole. */
function take(pieces: readonly TextPiece[], length: number, side: 'start' | 'end'): TextPiece[] {
  const taken: TextPiece[] = [];
  let left = length;
  for (const piece of side === 'start' ? pieces : pieces.toReversed()) {
    if (left <= 0) break;
    const { text, isEscape } = piece;
    const cut = side === 'start' ? left : Math.max(0, text.length - left);
    const whole = /[\udc00-\udfff]/.test(text.charAt(cut)) ? cut - 1 : cut;
    taken.push(isEscape ? piece : { isEscape, text: side === 'start' ? text.slice(0, whole) : text.slice(whole) });
    left -= text.length;
  }
  return side === 'start' ? taken : taken.toReversed();
}

function lengthOf(pieces: readonly TextPiece[]): number {
  return pieces.reduce((sum, { text }) => sum + text.length, 0);
}

/**
 * Shows a key, or any other name that a client chose. A key that does not fit loses its middle, or with `wrap` takes
 * several lines.
 */
export function KeyText({ value, wrap = false }: { readonly value: TextOrBytes; readonly wrap?: boolean }): VNode {
  const pieces = piecesOf(value);
  const length = lengthOf(pieces);
  if (length === 0) return <span class="muted">(empty)</span>;
  if (length <= 2 * TAIL_CHARS) return <span class={wrap ? 'key wrap' : 'key short'}>{renderPieces(pieces)}</span>;

  const tail = take(pieces, TAIL_CHARS, 'end');
  const [rest, limit] = [length - lengthOf(tail), wrap ? WRAPPED_CHARS_MAX : RENDERED_CHARS_MAX];
  const head = take(pieces, Math.min(rest, limit), 'start');
  if (rest > limit) head.push({ text: '…', isEscape: true });

  const title = wrap ? undefined : [...head, ...tail].map(({ text }) => text).join('');
  return (
    <span class={wrap ? 'key wrap' : 'key long'} title={title}>
      <span>{renderPieces(head)}</span>
      <span>{renderPieces(tail)}</span>
    </span>
  );
}

/** Shows a time, in milliseconds since 1970, in the style that the user has chosen. */
export function Time({ at }: { readonly at: number }): VNode {
  const style = timeStyle.value;
  const text = style === 'relative' ? formatRelative(at, Math.max(now.value, Date.now())) : formatTime(at, style);
  return <time title={`${formatTime(at)}\n${formatTime(at, 'utc')}`}>{text}</time>;
}

/** Tints its content for a second whenever `value` changes. Without children, it shows the value. */
export function Flash({
  value,
  children,
}: {
  readonly value: string | number;
  readonly children?: ComponentChildren;
}): VNode {
  const element = useRef<HTMLSpanElement>(null);
  const shown = useRef(value);

  useLayoutEffect(() => {
    if (shown.current === value || element.current === null) return;
    shown.current = value;
    if (matchMedia('(prefers-reduced-motion)').matches) return;
    element.current.animate({ backgroundColor: ['var(--flash)', 'transparent'] }, 1000);
  }, [value]);

  return (
    <span class="flash" ref={element}>
      {children ?? value}
    </span>
  );
}
