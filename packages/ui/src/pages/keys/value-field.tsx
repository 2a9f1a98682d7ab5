/** A text area for a value, with a switch between text, JSON and hex. */
import type { ComponentChildren, VNode } from 'preact';
import { useId, useMemo, useRef, useState } from 'preact/hooks';
import { Button, Segmented, toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { ofBytes, ofText, rawOf } from './bytes.js';
import {
  bytesOfHex,
  compactJson,
  errorIn,
  type Format,
  formatsOf,
  formatValue,
  LARGE_VALUE_LENGTH,
  printableOf,
} from './formats.js';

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

/**
 * Returns the edited value. Throws if the text does not fit its format. JSON that was on one line stays on one line.
 */
export function valueOf({ source, format, shown, text }: Edit): JsonBytes {
  if (text === shown) return source;
  const error = errorIn(text, format);
  if (error !== undefined) throw new Error(error);
  if (format === 'hex') return ofBytes(bytesOfHex(text));
  const wasCompact = format === 'json' && source.base64 !== '' && source.text?.includes('\n') === false;
  return ofText(wasCompact ? compactJson(text) : text);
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

export function ValueField(props: {
  readonly edit: Edit;
  readonly onEdit: (edit: Edit) => void;
  readonly isReadOnly?: boolean;
  readonly isDirty?: boolean;
  readonly actions?: ComponentChildren;
}): VNode {
  const { edit, onEdit, isReadOnly = false, isDirty = false, actions } = props;
  const { format, text, shown } = edit;
  const id = useId();
  const error = useMemo(() => (text === shown ? undefined : errorIn(text, format)), [text, shown, format]);
  // A text area turns every carriage return into a line feed.
  const wouldChange = useMemo(() => shown.includes('\r'), [shown]);

  const switchTo = (next: Format): void => {
    const value = error === undefined ? valueOf(edit) : format === 'json' ? ofText(text) : undefined;
    if (value === undefined) toast(error ?? '', { isError: true });
    else if (next !== 'hex' && value.text === undefined) {
      toast('This value is not valid UTF-8, so it can only be edited as hex.', { isError: true });
    } else onEdit(editOf(value, next));
  };

  const isLarge = edit.source.base64.length > (4 / 3) * LARGE_VALUE_LENGTH;
  const formats = isLarge ? (['text', 'hex'] as const) : (['text', 'json', 'hex'] as const);
  const part = usePart(text);
  const { source } = edit;
  const printable = useMemo(() => (source.text === undefined ? printableOf(rawOf(source)) : ''), [source]);
  const note =
    error ??
    (wouldChange && !isReadOnly
      ? 'This value contains carriage returns, which the browser would strip. Edit it as hex.'
      : undefined);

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
