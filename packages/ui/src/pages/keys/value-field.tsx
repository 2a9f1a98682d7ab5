/** A text area for a value, with a switch between text, JSON and hex. */
import type { ComponentChildren, VNode } from 'preact';
import { useId, useMemo, useState } from 'preact/hooks';
import { fromBase64, LAYOUT, piecesOf } from '../../common/text.js';
import { Button, Code, Escaped, Segmented, toast } from '../../kit/index.js';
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
const PREVIEW_LENGTH = 1000;
const PASTED_RETURNS =
  'The browser has turned the pasted line ends from CRLF into LF. To keep them, use hex or a file.';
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

/** Stands in for the editor of a large value, because a browser needs seconds to lay out a megabyte. */
function Preview(props: { readonly text: string; readonly isReadOnly: boolean; readonly onOpen: () => void }): VNode {
  return (
    <>
      <div class="code">
        <pre tabIndex={0}>
          <Escaped value={props.text.slice(0, PREVIEW_LENGTH)} plain={LAYOUT} />…
        </pre>
      </div>
      <div class="row label">
        <span class="grow">This is only the start of a large value.</span>
        <Button small onClick={props.onOpen}>
          {props.isReadOnly ? 'Show' : 'Edit'} the whole value
        </Button>
      </div>
    </>
  );
}

/** A text area can show no escapes, so a text that needs some is shown a second time. */
function HiddenCharacters({ text }: { readonly text: string }): VNode | null {
  const isHiding = useMemo(
    () => piecesOf(text.replaceAll(EMOJI_STYLE, ''), LAYOUT).some(({ isEscape }) => isEscape),
    [text],
  );
  const [isWanted, setWanted] = useState(false);
  if (!isHiding) return null;
  return (
    <>
      <p class="label toned warn">This value has characters that cannot be seen above. With escapes, it reads:</p>
      {text.length <= LARGE_VALUE_LENGTH || isWanted ? (
        <Code text={text} />
      ) : (
        <Button small onClick={() => setWanted(true)}>
          Show the escapes
        </Button>
      )}
    </>
  );
}

function Printable({ source, isLarge }: { readonly source: JsonBytes; readonly isLarge: boolean }): VNode | null {
  const printable = useMemo(() => (isBinary(source) ? printableOf(fromBase64(source.base64)) : ''), [source]);
  if (printable === '') return null;
  return (
    <>
      <p class="label">Printable characters{isLarge && ' of the first 100 kB'}</p>
      <textarea aria-label="Printable characters" rows={8} readOnly value={printable} />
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
  const [isOpen, setOpen] = useState(false);
  const isFolded = !isOpen && text === shown && text.length > LARGE_VALUE_LENGTH;
  const [hasPastedReturns, setPastedReturns] = useState(false);
  const hint = hasPastedReturns && format !== 'hex' && text !== shown ? PASTED_RETURNS : hintOf(edit);
  const note = error ?? (isReadOnly ? undefined : hint);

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
      {isFolded ? (
        <Preview text={text} isReadOnly={isReadOnly} onOpen={() => setOpen(true)} />
      ) : (
        <textarea
          aria-label="Value"
          aria-invalid={error !== undefined || undefined}
          aria-describedby={note && id}
          class={isDirty ? 'dirty' : undefined}
          rows={Math.min(20, Math.max(4, text.slice(0, 2000).split('\n').length + 1, Math.ceil(text.length / 60)))}
          spellcheck={false}
          autocapitalize="off"
          readOnly={isReadOnly || wouldChange}
          value={text}
          onPaste={({ clipboardData }) => clipboardData?.getData('text').includes('\r') && setPastedReturns(true)}
          onInput={(event) => onEdit({ ...edit, text: event.currentTarget.value })}
        />
      )}
      {!isFolded && <HiddenCharacters text={text} />}
      {format === 'hex' && text === shown && <Printable source={edit.source} isLarge={isLarge} />}
      {note && (
        <p id={id} class={error ? 'label toned bad' : 'label'}>
          {note}
        </p>
      )}
    </div>
  );
}
