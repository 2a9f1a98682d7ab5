/** The dialog that creates a key. It never replaces a key that exists. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { setParams } from '../../common/route.js';
import { Dialog, Field } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { asParam, ofBytes, ofText, ROOT, sent } from './bytes.js';
import { done } from './changes.js';
import { bytesOfHex, hexError, show } from './formats.js';
import { editOf, ValueField, valueOf } from './value-field.js';

export function NewKey({ prefix, onClose }: { readonly prefix: JsonBytes; readonly onClose: () => void }): VNode {
  const [isHex, setHex] = useState(prefix.text === undefined);
  const [name, setName] = useState(prefix.text ?? show(prefix, 'hex'));
  const [edit, setEdit] = useState(editOf(ROOT));
  const error = isHex ? hexError(name) : undefined;
  const key = isHex ? ofBytes(bytesOfHex(name)) : ofText(name);
  const create = async (): Promise<void> => {
    const { revision } = await call('keys/put', { key: sent(key), value: sent(valueOf(edit)), ifRevision: 0 });
    done('Created the key.', { keys: [sent(key)] }, revision);
    setParams(asParam('key', key));
  };
  const switchForm = (): void => {
    setName(isHex ? (key.text ?? '') : show(key, 'hex').replaceAll(/\s+/g, ' '));
    setHex(!isHex);
  };
  return (
    <Dialog
      title="New key"
      action="Create key"
      disabled={key.base64 === '' || error !== undefined}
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
      <ValueField edit={edit} onEdit={setEdit} />
    </Dialog>
  );
}
