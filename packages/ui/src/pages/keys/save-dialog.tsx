/**
 * Shows the difference before a value is saved, and a three-way diff if somebody else has changed the key meanwhile.
 */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Button, Dialog, KeyText, Notice, STAY_OPEN } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { KeyDetails } from '../../protocol/keys.js';
import { isConflict, saveKey } from './changes.js';
import { Diff } from './diff.js';
import { discard } from './drafts.js';
import { atRevision } from './parts.js';

interface Props {
  readonly name: JsonBytes;
  /** The version that was edited. */
  readonly base: KeyDetails;
  /** The version that the page saw last, or undefined if the key has been deleted. */
  readonly current: KeyDetails | undefined;
  readonly value: JsonBytes;
  readonly onSaved: (modRevision: number) => void;
  readonly onClose: () => void;
}

function ThreeWayDiff({ base, current: theirs, value }: Pick<Props, 'base' | 'current' | 'value'>): VNode {
  return (
    <div class="keys-three">
      <section aria-label="Before">
        <h3>
          Before <span class="label">{atRevision(base.modRevision)}</span>
        </h3>
        <Diff before={base.value} after={base.value} />
      </section>
      <section aria-label="Theirs">
        <h3>
          Theirs <span class="label">{theirs ? atRevision(theirs.modRevision) : 'deleted'}</span>
        </h3>
        <Diff before={base.value} after={theirs?.value} />
      </section>
      <section aria-label="Yours">
        <h3>
          Yours <span class="label">not saved</span>
        </h3>
        <Diff before={base.value} after={value} />
      </section>
    </div>
  );
}

export function SaveDialog({ name, base, current, value, onSaved, onClose }: Props): VNode {
  // The dialog does not follow live changes, so that a click never replaces a value that the user has not seen.
  const [theirs, setTheirs] = useState(current);
  const save = (): Promise<void> =>
    saveKey(name, value, { ifRevision: theirs?.modRevision ?? 0 }, setTheirs).then(onSaved);

  if (theirs?.modRevision === base.modRevision) {
    return (
      <Dialog
        wide
        title={
          <>
            Save <KeyText value={name} wrap />
          </>
        }
        action="Save"
        // The dialog of the conflict takes this one's place, and needs no error beside it.
        onAction={() => save().catch((error) => (isConflict(error) ? STAY_OPEN : Promise.reject(error)))}
        onClose={onClose}
      >
        <Diff before={base.value} after={value} />
        {base.lease && <p class="muted">The key keeps its {base.lease.isTtl ? 'TTL' : 'lease'}.</p>}
      </Dialog>
    );
  }

  const giveUp = (): void => {
    discard(name);
    onClose();
  };
  // The `key` prop below makes this a new dialog, whose focus is on Cancel: a second Enter must not replace the other
  // change.
  const who = theirs?.user === undefined ? 'Somebody' : <KeyText value={theirs.user} />;
  return (
    <Dialog
      key="conflict"
      wide
      danger
      title={
        <>
          Conflict in <KeyText value={name} wrap />
        </>
      }
      action={theirs ? 'Replace theirs with yours' : 'Create it with yours'}
      onAction={save}
      onClose={onClose}
    >
      <Notice
        tone="warn"
        actions={
          <Button small onClick={giveUp}>
            Discard yours
          </Button>
        }
      >
        {theirs ? (
          <>{who} changed this key while you were editing it.</>
        ) : (
          <>This key has been deleted.{base.lease && ' Saving will recreate it without its lease or TTL.'}</>
        )}
      </Notice>
      <ThreeWayDiff base={base} current={theirs} value={value} />
    </Dialog>
  );
}
