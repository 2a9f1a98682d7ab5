/** The dialog that creates a key. It never replaces a key that exists. */
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { revision } from '../../common/overview.js';
import { setParams } from '../../common/route.js';
import { Dialog, Field } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { asParam, EMPTY_BYTES, ofBytes, ofText } from './bytes.js';
import { saveKey } from './changes.js';
import { bytesOfHex, formatValue, hexError } from './formats.js';
import { editOf, ValueField, valueOf } from './value-field.js';

export function NewKey({ prefix, onClose }: { readonly prefix: JsonBytes; readonly onClose: () => void }): VNode {
  const [isHex, setHex] = useState(prefix.text === undefined);
  const [name, setName] = useState(prefix.text ?? formatValue(prefix, 'hex'));
  const [edit, setEdit] = useState(editOf(EMPTY_BYTES));
  const error = isHex ? hexError(name) : undefined;
  const key = isHex ? ofBytes(bytesOfHex(name)) : ofText(name);

  // A repeated attempt names the revision of the first, which may have succeeded unseen.
  const firstAttempt = useMemo((): { revision?: number | undefined } => ({}), [key.base64]);
  const create = async (): Promise<void> => {
    const [value, seenRevision] = [valueOf(edit), firstAttempt.revision];
    firstAttempt.revision ??= revision.peek();
    await saveKey(key, value, { ifRevision: 0, seenRevision }, () => (firstAttempt.revision = undefined));
    setParams(asParam('key', key));
  };

  const switchForm = (): void => {
    setName(isHex ? (key.text ?? '') : formatValue(key, 'hex').replaceAll(/\s+/g, ' '));
    setHex(!isHex);
  };

  return (
    <Dialog
      title="New key"
      action="Create key"
      disabled={key.base64 === '' || error !== undefined}
      isDirty={edit.text !== ''}
      onAction={create}
      onClose={onClose}
    >
      <Field label="Key" error={error}>
        <input
          class="mono"
          value={name}
          spellcheck={false}
          autocapitalize="off"
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </Field>
      <label class="row label">
        <input type="checkbox" checked={isHex} onChange={switchForm} />
        Type the name in hex
      </label>
      <ValueField edit={edit} onEdit={setEdit} isNew />
    </Dialog>
  );
}
