/** Unsaved edits. They outlast the panel, and end with the tab, so that no value is left on the disk. */
import { signal } from '@preact/signals';
import { session } from '../../common/session.js';
import { toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { KeyDetails } from '../../protocol/keys.js';
import { shortName } from './changes.js';
import type { Edit } from './value-field.js';

export interface Draft {
  readonly base: KeyDetails;
  readonly edit: Edit;
}

/** The drafts by their key in base64. */
export const drafts: { value: ReadonlyMap<string, Draft> } = signal(new Map());

/** The fields of the dialog New key, as the user has typed them. */
export interface TypedKey {
  readonly name: string;
  readonly isHex: boolean;
  readonly edit: Edit;
}

/** Set while that dialog is open. */
export const newKey: { value: TypedKey | undefined } = signal(undefined);

// A user whose login has expired finds the drafts again. Any other user of this tab must not see them.
let author = session.peek()?.user;
session.subscribe((next) => {
  if (next === undefined || next.isLoginNeeded || next.user === author) return;
  author = next.user;
  drafts.value = new Map();
  newKey.value = undefined;
});

addEventListener('beforeunload', (event) => {
  if (drafts.value.size > 0 || newKey.value?.edit.text) event.preventDefault();
});

export function setDraft(key: JsonBytes, draft: Draft | undefined): void {
  const next = new Map(drafts.value);
  if (draft === undefined) next.delete(key.base64);
  else next.set(key.base64, draft);
  drafts.value = next;
}

/** Replaces the key's draft, and offers to bring it back. */
export function discard(key: JsonBytes, next?: Draft): void {
  const draft = drafts.value.get(key.base64);
  setDraft(key, next);
  if (draft) toast(`Your edit of ${shortName(key)} was discarded.`, { stays: true, undo: () => discard(key, draft) });
}
