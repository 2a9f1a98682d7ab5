/** A text area for a value, with a switch between text, JSON and hex. */
import type { ComponentChildren, VNode } from 'preact';
import { useId, useMemo, useRef, useState } from 'preact/hooks';
import { fromBase64, LAYOUT, piecesOf } from '../../common/text.js';
import { Button, Code, Segmented, toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { ofBytes, ofText } from './bytes.js';
import {
  bytesOfHex,
  errorIn,
  type Format,
  formatsOf,
  formatValue,
  isBinary,
  LARGE_VALUE_LENGTH,
  printableOf,
  withSpacingOf,
} from './formats.js';

/** The character that gives an emoji its colours. It has an effect that can be seen. */
const EMOJI_STYLE = /(?<=\p{Extended_Pictographic})\ufe0f/gu;
const LABELS = { text: 'Text', json: 'JSON', hex: 'Hex' } as const;

/** An editor's state: the source value, its original text in one format (`shown`), and the user's current text. */
export interface Edit {
  readonly source: JsonBytes;
  readonly format: Format;
  readonly shown: string;
  readonly text: string;
}

export function editOf(source: JsonBytes, format: Format = formatsOf(source)[0]): Edit {
  const shown = formatValue(source, format);
  return { source, format, shown, text: shown };
}

/** Whether the editor shows line breaks that the value does not have. */
function isIndented({ source, format, shown }: Edit): boolean {
  return format === 'json' && shown !== source.text;
}

/** Text that the user has not touched can still be invalid JSON, after a switch of the format. */
export function errorOf({ format, shown, text }: Edit): string | undefined {
  return text === shown && format !== 'json' ? undefined : errorIn(text, format);
}

/** Returns the edited value. Throws if the text does not fit its format. */
export function valueOf(edit: Edit): JsonBytes {
  const { source, format, shown, text } = edit;
  const error = errorOf(edit);
  if (error !== undefined) throw new Error(error);
  if (text === shown) return source;
  if (format === 'hex') return ofBytes(bytesOfHex(text));
  return ofText(isIndented(edit) ? withSpacingOf(source.text ?? '', text) : text);
}

/** Returns what a user should know before editing. */
function hintOf(edit: Edit): string | undefined {
  if (edit.shown.includes('\r')) {
    return 'This value contains carriage returns, which the browser would strip. Edit it as hex.';
  }
  if (edit.text === edit.shown || !isIndented(edit)) return undefined;
  return 'This value stays on one line, and keeps its spaces. To change them, edit it as text.';
}

/** Characters in one part of a large text. The number is a multiple of a line of hex. */
const PART_LENGTH = 49 * 256;

interface Part {
  readonly text: string;
  readonly index: number;
  readonly count: number;
  readonly go: (index: number) => void;
  /** Returns the whole text with this part replaced. */
  readonly replace: (text: string) => string;
}

/**
 * Cuts a large text into parts, because a browser needs seconds to lay out a megabyte. The cuts stay in place while the
 * user types.
 */
function usePart(whole: string): Part {
  const [wanted, go] = useState(0);
  const cut = useRef({ whole: '', wanted, index: 0, count: 1, head: 0, tail: 0 });
  if (cut.current.whole !== whole || cut.current.wanted !== wanted) {
    const count = whole.length > LARGE_VALUE_LENGTH ? Math.ceil(whole.length / PART_LENGTH) : 1;
    const index = Math.min(wanted, count - 1);
    const startOf = (at: number): number =>
      at * PART_LENGTH + (/[\udc00-\udfff]/.test(whole.charAt(at * PART_LENGTH)) ? 1 : 0);
    const tail = index === count - 1 ? 0 : whole.length - startOf(index + 1);
    cut.current = { whole, wanted, index, count, head: startOf(index), tail };
  }

  const { index, count, head, tail } = cut.current;
  const replace = (text: string): string => {
    cut.current.whole = whole.slice(0, head) + text + whole.slice(whole.length - tail);
    return cut.current.whole;
  };
  return { text: whole.slice(head, whole.length - tail), index, count, go, replace };
}

function Parts({ part }: { readonly part: Part }): VNode {
  return (
    <div class="row label">
      <Button
        small
        icon="left"
        repeats
        label="Previous part"
        disabled={part.index === 0}
        onClick={() => part.go(part.index - 1)}
      />
      <input
        class="grow"
        type="range"
        aria-label="Part of the value"
        min={1}
        max={part.count}
        value={part.index + 1}
        onInput={(event) => part.go(event.currentTarget.valueAsNumber - 1)}
      />
      <Button
        small
        icon="right"
        repeats
        label="Next part"
        disabled={part.index === part.count - 1}
        onClick={() => part.go(part.index + 1)}
      />
      <span class="keys-part">
        Part {part.index + 1} of {part.count}
      </span>
    </div>
  );
}

/** A text area can show no escapes, so a text that needs some is shown a second time. */
function HiddenCharacters({ text }: { readonly text: string }): VNode | null {
  const isHiding = useMemo(
    () => piecesOf(text.replaceAll(EMOJI_STYLE, ''), LAYOUT).some(({ isEscape }) => isEscape),
    [text],
  );
  if (!isHiding) return null;
  return (
    <>
      <p class="label toned warn">This value has characters that cannot be seen above. With escapes, it reads:</p>
      <Code text={text} />
    </>
  );
}

export function ValueField(props: {
  readonly edit: Edit;
  readonly onEdit: (edit: Edit) => void;
  readonly isReadOnly?: boolean;
  readonly isDirty?: boolean;
  /** Whether the user has typed the whole value, whose layout then stays as it was typed. */
  readonly isNew?: boolean;
  readonly actions?: ComponentChildren;
}): VNode {
  const { edit, onEdit, isReadOnly = false, isDirty = false, isNew = false, actions } = props;
  const { format, text, shown } = edit;
  const id = useId();
  const error = useMemo(() => errorOf(edit), [text, shown, format]);
  // A text area turns every carriage return into a line feed.
  const wouldChange = useMemo(() => shown.includes('\r'), [shown]);

  const switchTo = (next: Format): void => {
    const value =
      error === undefined ? valueOf(edit) : format === 'json' && !isIndented(edit) ? ofText(text) : undefined;
    if (value === undefined) toast(error ?? '', { isError: true });
    else if (next !== 'hex' && value.text === undefined) {
      toast('This value is not valid UTF-8, so it can only be edited as hex.', { isError: true });
    } else onEdit(isNew && next === 'json' ? { ...editOf(value, 'text'), format: next } : editOf(value, next));
  };

  const isLarge = edit.source.base64.length > (4 / 3) * LARGE_VALUE_LENGTH;
  const formats = isLarge ? (['text', 'hex'] as const) : (['text', 'json', 'hex'] as const);
  const part = usePart(text);
  const { source } = edit;
  const printable = useMemo(() => (isBinary(source) ? printableOf(fromBase64(source.base64)) : ''), [source]);
  const note = error ?? (isReadOnly ? undefined : hintOf(edit));

  return (
    <div class="keys-value">
      <div class="row">
        <Segmented
          label="Format"
          options={formats.map((value) => ({ value, label: LABELS[value] }))}
          value={format}
          onChange={switchTo}
        />
        <span class="grow" />
        {actions}
      </div>
      <textarea
        aria-label="Value"
        aria-invalid={error !== undefined || undefined}
        aria-describedby={note && id}
        class={isDirty ? 'dirty' : undefined}
        rows={Math.min(20, Math.max(4, text.slice(0, 2000).split('\n').length + 1, Math.ceil(text.length / 60)))}
        spellcheck={false}
        autocapitalize="off"
        readOnly={isReadOnly || wouldChange}
        value={part.text}
        onInput={(event) => onEdit({ ...edit, text: part.replace(event.currentTarget.value) })}
      />
      {part.count > 1 && <Parts part={part} />}
      {printable === '' && <HiddenCharacters text={part.text} />}
      {printable !== '' && text === shown && (
        <>
          <p class="label">Printable characters{isLarge && ' of the first 100 kB'}</p>
          <textarea aria-label="Printable characters" rows={8} readOnly value={printable} />
        </>
      )}
      {note && (
        <p id={id} class={error ? 'label toned bad' : 'label'}>
          {note}
        </p>
      )}
    </div>
  );
}
