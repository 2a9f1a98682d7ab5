/** The Keys page's deletions and restores. Each asks for confirmation first, and offers an undo afterwards. */
import { call } from '../../common/calls.js';
import { formatCount } from '../../common/format.js';
import { confirm, KeyText, toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { KeyRow, Scope } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { recordOwnWrite } from './live.js';

const LISTED_KEYS_MAX = 8;

export interface RestoredKeys {
  /** The revision of the last step that changed a key, or 0. */
  readonly revision: number;
  readonly restored: number;
  readonly skipped: number;
  readonly steps: number;
}

/**
 * Number of restores in progress. The page sends their transactions one by one, so closing the tab would end them
 * halfway.
 */
let activeRestores = 0;

addEventListener('beforeunload', (event) => {
  if (activeRestores > 0) event.preventDefault();
});

/**
 * Sends the transactions of a restore until it is complete or `stop` is aborted. An error says how far the restore has
 * come.
 */
export async function restore(
  request: Scope & { revision: number; seenRevision: number; dropsLeases?: boolean },
  onStep?: (restored: number) => void,
  stop?: AbortSignal,
): Promise<RestoredKeys> {
  const total = { revision: 0, restored: 0, skipped: 0, steps: 0 };
  let from: JsonBytes | undefined;
  activeRestores += 1;

  try {
    do {
      if (stop?.aborted) throw new Error('you closed the dialog');
      const step = await call('keys/restore', { ...request, from: from && toArgument(from) });

      total.restored += step.restored;
      total.skipped += step.skipped;
      // A step that changes nothing returns the latest revision, which may be somebody else's write.
      if (step.restored > 0) {
        total.revision = step.revision;
        total.steps += 1;
      }

      onStep?.(total.restored);
      from = step.next;
    } while (from !== undefined);
  } catch (error) {
    if (error instanceof Error && (total.restored > 0 || stop?.aborted)) {
      error.message = `The restore stopped after restoring ${formatCount(total.restored, 'key')}: ${error.message}`;
    }
    throw error;
  } finally {
    activeRestores -= 1;
    if (total.steps > 0) recordOwnWrite(total.revision);
  }

  return total;
}

/** Shows a toast for a write, with an Undo button that restores the keys to the revision before it. */
export function toastWithUndo(text: string, scope: Scope, revision: number): void {
  recordOwnWrite(revision);
  const undo = async (): Promise<void> => {
    const { restored, skipped } = await restore({ ...scope, revision: revision - 1, seenRevision: revision });
    const left =
      `Restored ${formatCount(restored, 'key')} and skipped ${formatCount(skipped, 'key')}. ` +
      'Undo skips keys that had a lease or TTL and keys under quorate/. See History for their values.';
    toast(skipped === 0 ? 'Undone.' : left, { isError: skipped > 0 });
  };
  toast(text, { undo });
}

/** Returns whether the user agreed. */
export async function deleteKeys(rows: readonly Pick<KeyRow, 'key' | 'modRevision'>[]): Promise<boolean> {
  const count = formatCount(rows.length, 'key');
  const body = (
    <ul class="keys-names">
      {rows.slice(0, LISTED_KEYS_MAX).map(({ key }) => (
        <li key={key.base64}>
          <KeyText value={key} />
        </li>
      ))}
      {rows.length > LISTED_KEYS_MAX && <li class="muted">and {rows.length - LISTED_KEYS_MAX} more</li>}
    </ul>
  );
  if (!(await confirm({ title: `Delete ${count}?`, body, action: `Delete ${count}`, danger: true }))) return false;

  const { revision } = await call('keys/delete', {
    keys: rows.map(({ key, modRevision }) => ({ key: toArgument(key), ifRevision: modRevision })),
  });
  toastWithUndo(`Deleted ${count}.`, { keys: rows.map(({ key }) => toArgument(key)) }, revision);
  return true;
}

export async function deleteFolder(prefix: JsonBytes, keys: number, seenRevision: number): Promise<void> {
  const count = formatCount(keys, 'key');
  const body = (
    <p>
      This deletes every key that begins with <KeyText value={prefix} wrap />. You can put the keys back until the
      history is compacted.
    </p>
  );
  if (!(await confirm({ title: `Delete a folder of ${count}?`, body, action: `Delete ${count}`, danger: true }))) {
    return;
  }
  const { revision, deleted } = await call('keys/delete-prefix', { prefix: toArgument(prefix), seenRevision });
  if (deleted > 0) toastWithUndo(`Deleted ${formatCount(deleted, 'key')}.`, { prefix: toArgument(prefix) }, revision);
  else toast('The folder was already empty.');
}
