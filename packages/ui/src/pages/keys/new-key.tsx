/** The dialog that creates a key. It never replaces a key that exists. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { revision } from '../../common/overview.js';
import { navigate, route, setParams } from '../../common/route.js';
import { visibleText } from '../../common/text.js';
import { Dialog, Field, toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { asParam, EMPTY_BYTES, ofBytes, ofText } from './bytes.js';
import { saveKey } from './changes.js';
import { newKey, type TypedKey } from './drafts.js';
import { bytesOfHex, formatValue, hexError } from './formats.js';
import { editOf, ValueField, valueOf } from './value-field.js';

/** Whether a text field can hold the name. It would drop a line break. */
function isTypable({ text }: JsonBytes): boolean {
  return text !== undefined && !/[\r\n]/.test(text);
}

function nameIn(key: JsonBytes, isHex: boolean): Omit<TypedKey, 'edit'> {
  return { isHex, name: isHex ? formatValue(key, 'hex').replaceAll(/\s+/g, ' ') : (key.text ?? '') };
}

export function openNewKey(prefix: JsonBytes): void {
  newKey.value = { ...nameIn(prefix, !isTypable(prefix)), edit: editOf(EMPTY_BYTES) };
}

function close(): void {
  const typed = newKey.value;
  newKey.value = undefined;
  if (typed?.edit.text) toast('You closed New key.', { stays: true, undo: () => reopen(typed) });
}

function reopen(typed: TypedKey): void {
  close();
  newKey.value = typed;
  if (route.value.page !== 'keys') navigate('keys');
}

function hintOf(key: JsonBytes, isHex: boolean): string | undefined {
  if (!isTypable(key)) return 'This name has a line break or is not UTF-8, so it can be typed only in hex.';
  const shown = visibleText(key);
  return isHex || shown === key.text ? undefined : `This name has characters that cannot be seen: ${shown}`;
}

export function NewKey({ typed }: { readonly typed: TypedKey }): VNode {
  const { name, isHex, edit } = typed;
  const change = (changes: Partial<TypedKey>): unknown => (newKey.value = { ...typed, ...changes });
  const error = isHex ? hexError(name) : undefined;
  const key = isHex ? ofBytes(bytesOfHex(name)) : ofText(name);

  // A repeated attempt names the revision of the first, which may have succeeded unseen.
  const firstAttempt = useMemo((): { revision?: number | undefined } => ({}), [key.base64]);
  const create = async (): Promise<void> => {
    const [value, seenRevision] = [valueOf(edit), firstAttempt.revision];
    firstAttempt.revision ??= revision.peek();
    await saveKey(key, value, { ifRevision: 0, seenRevision }, () => (firstAttempt.revision = undefined));
    if (newKey.value === typed) newKey.value = undefined;
    setParams(asParam('key', key));
  };

  return (
    <Dialog
      title="New key"
      action="Create key"
      disabled={key.base64 === '' || error !== undefined}
      writes={key.base64 === '' || { keys: [key] }}
      onAction={create}
      onClose={close}
    >
      <Field label="Key" error={error} hint={hintOf(key, isHex)}>
        <input
          class="mono"
          value={name}
          spellcheck={false}
          autocapitalize="off"
          onInput={(event) => change({ name: event.currentTarget.value })}
        />
      </Field>
      <label class="row label">
        <input
          type="checkbox"
          checked={isHex}
          disabled={isHex && !isTypable(key)}
          onChange={() => change(nameIn(key, !isHex))}
        />
        Type the name in hex
      </label>
      <ValueField edit={edit} onEdit={(next) => change({ edit: next })} isNew />
    </Dialog>
  );
}
