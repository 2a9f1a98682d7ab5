/** Deletes keys after a confirmation, which says how much of the deletion can be undone. */
import type { ComponentChildren, VNode } from 'preact';
import { call, type PageResponseOf } from '../../common/calls.js';
import { formatCount, formatSize } from '../../common/format.js';
import { confirm, KeyText, Notice, toast } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { KeyRow, Scope } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { toastWrite } from './changes.js';

const LISTED_KEYS_MAX = 8;

type Preview = PageResponseOf<'keys/delete-preview'>;

/** Returns the figures of all pages, with the revision of the first. */
async function previewOf(scope: Scope, from?: JsonBytes): Promise<Preview> {
  const page = await call('keys/delete-preview', { ...scope, from: from && toArgument(from) });
  if (page.next === undefined) return page;
  const { keys, skipped, historyBytes } = await previewOf(scope, page.next);
  return {
    ...page,
    keys: page.keys + keys,
    skipped: page.skipped + skipped,
    historyBytes: page.historyBytes + historyBytes,
  };
}

function fitsHistory({ historyBytes, roomBytes = historyBytes }: Preview): boolean {
  return historyBytes <= roomBytes;
}

function UndoNotice(preview: Preview): VNode {
  if (!fitsHistory(preview)) {
    return (
      <Notice tone="warn" title="Treat this deletion as final.">
        It needs up to {formatSize(preview.historyBytes)} of history, and only {formatSize(preview.roomBytes ?? 0)} is
        free. The history of other keys may be compacted too. To keep a copy, run <code>quorate export</code> first.
      </Notice>
    );
  }
  if (preview.skipped === 0) return <p class="muted">You can undo this until the history is compacted.</p>;
  return (
    <Notice tone="warn" title={`Undo will not bring back ${formatCount(preview.skipped, 'key')}.`}>
      It skips keys that have a lease or a TTL, and the records below <code>quorate/</code>.
    </Notice>
  );
}

/** Returns whether the keys are gone. */
async function confirmAndDelete(
  scope: Scope,
  description: ComponentChildren,
  remove: (seenRevision: number, historyBytes: number | undefined) => Promise<PageResponseOf<'keys/delete'>>,
): Promise<boolean> {
  const preview = await previewOf(scope);
  const action = `Delete ${formatCount(preview.keys, 'key')}`;
  const body = [description, <UndoNotice key="undo" {...preview} />];
  if (preview.keys > 0 && !(await confirm({ title: `${action}?`, body, action, danger: true }))) return false;

  const isUndoable = fitsHistory(preview) && preview.skipped < preview.keys;
  const done = preview.keys > 0 && (await remove(preview.latest, isUndoable ? preview.historyBytes : undefined));
  if (!done || done.deleted === 0) toast('Nothing was left to delete. History can put keys back.');
  else toastWrite(`Deleted ${formatCount(done.deleted, 'key')}.`, done.revision, isUndoable ? scope : undefined);
  return true;
}

export function deleteKeys(rows: readonly Pick<KeyRow, 'key' | 'modRevision'>[]): Promise<boolean> {
  const names = (
    <ul class="keys-names">
      {rows.slice(0, LISTED_KEYS_MAX).map(({ key }) => (
        <li key={key.base64}>
          <KeyText value={key} />
        </li>
      ))}
      {rows.length > LISTED_KEYS_MAX && <li class="muted">and {rows.length - LISTED_KEYS_MAX} more</li>}
    </ul>
  );
  const keys = rows.map(({ key, modRevision }) => ({ key: toArgument(key), ifRevision: modRevision }));
  return confirmAndDelete({ keys: keys.map(({ key }) => key) }, names, (_, historyBytes) =>
    call('keys/delete', { keys, historyBytes }),
  );
}

export function deleteFolder(prefix: JsonBytes): Promise<boolean> {
  const scope = { prefix: toArgument(prefix) };
  const description = (
    <p>
      This deletes every key that begins with <KeyText value={prefix} wrap />.
    </p>
  );
  return confirmAndDelete(scope, description, (seenRevision, historyBytes) =>
    call('keys/delete-prefix', { ...scope, seenRevision, historyBytes }),
  );
}
