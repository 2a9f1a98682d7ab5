/** Saves and restores keys, and offers to undo a write. Repeating one of these after a lost response is harmless. */
import { CallError, call, type PageRequestOf } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { visibleText } from '../../common/text.js';
import { toast, withProgress } from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { FirstKeys, KeyDetails, Scope } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { recordOwnWrite } from './live.js';
import { atRevision } from './parts.js';

const NAMED_KEYS_MAX = 5;
const NAME_CHARS_MAX = 100;

export interface RestoredKeys {
  /** The revision of the last step that changed a key, or 0. */
  readonly revision: number;
  /** Number of keys that are back, including those of an earlier attempt. */
  readonly restored: number;
  readonly skipped: FirstKeys;
  readonly newer: FirstKeys;
  /** Number of keys that `revision` has changed. */
  readonly lastRestored: number;
}

export function isConflict(error: unknown): error is CallError {
  return error instanceof CallError && error.code === 'conflict';
}

export function shortName(key: JsonBytes): string {
  const name = visibleText(key);
  return name.length > NAME_CHARS_MAX ? `${name.slice(0, NAME_CHARS_MAX)}…` : name;
}

/** Returns "a and b", or "a, b, c, d, e, and 7 more". */
export function namesOf({ count, keys }: FirstKeys): string {
  const names = keys.slice(0, NAMED_KEYS_MAX).map(shortName);
  if (count > names.length) names.push(`${formatNumber(count - names.length)} more`);
  return new Intl.ListFormat('en').format(names);
}

export function haveChanged(newer: FirstKeys): string {
  return `${namesOf(newer)} ${newer.count === 1 ? 'has' : 'have'} changed`;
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
  request: PageRequestOf<'keys/restore'>,
  onStep?: (restored: number) => void,
  stop?: AbortSignal,
): Promise<RestoredKeys> {
  const [skipped, newer] = [
    { count: 0, keys: [] as JsonBytes[] },
    { count: 0, keys: [] as JsonBytes[] },
  ];
  const total = { revision: 0, restored: 0, skipped, newer, lastRestored: 0 };
  let from: JsonBytes | undefined;
  activeRestores += 1;

  try {
    do {
      if (stop?.aborted) throw new Error('you closed the dialog');
      const step = await call('keys/restore', { ...request, from: from && toArgument(from) });

      total.restored += step.restored + (step.alreadyRestored ?? 0);
      skipped.count += step.skipped;
      skipped.keys.push(...(step.skippedKeys?.keys ?? []));
      newer.count += step.newer?.count ?? 0;
      newer.keys.push(...(step.newer?.keys ?? []));
      // A step that changes nothing returns the latest revision, which may be somebody else's write.
      if (step.restored > 0) {
        total.revision = step.revision;
        total.lastRestored = step.restored;
      }

      onStep?.(total.restored);
      from = step.next;
    } while (from !== undefined);
  } catch (error) {
    if (error instanceof Error && (total.restored > 0 || stop?.aborted)) {
      error.message = `The restore stopped after restoring ${formatCount(total.restored, 'key')}: ${error.message}`;
    } else if (isConflict(error)) {
      error.message = `Nothing was put back: ${error.message}`;
    }
    throw error;
  } finally {
    activeRestores -= 1;
    if (total.revision > 0) recordOwnWrite(total.revision);
  }

  return total;
}

/** Says which keys a restore has left, because somebody wrote them since. */
export function newerSentence(newer: FirstKeys): string {
  return newer.count === 0
    ? ''
    : ` ${haveChanged(newer)} since, and ${newer.count === 1 ? 'stays as it is' : 'stay as they are'}.`;
}

/** Names the keys that a restore has not put back, if there are any. */
export function leftSentences({ newer, skipped }: RestoredKeys): string {
  const why = ', because of a lease or a TTL, or as records below quorate/.';
  return newerSentence(newer) + (skipped.count === 0 ? '' : ` Skipped ${namesOf(skipped)}${why}`);
}

async function undo(scope: Scope, revision: number): Promise<void> {
  const request = { ...scope, revision: revision - 1, seenRevision: revision, keepsNewer: true };
  const done = await withProgress((show) => {
    const report = (restored: number): void =>
      show(`Undoing: ${formatCount(restored, 'key')} so far. Keep this tab open.`);
    report(0);
    return restore(request, report);
  });
  const left = leftSentences(done);
  if (left === '') toast('Undone.');
  else toast(`Restored ${formatCount(done.restored, 'key')}.${left} History has the old values.`, { isError: true });
}

/** Reports a write. With `undoScope`, an Undo button restores these keys to the revision before it. */
export function toastWrite(text: string, revision: number, undoScope: Scope | undefined, isError = false): void {
  recordOwnWrite(revision);
  toast(text, { isError, undo: undoScope && (() => undo(undoScope, revision)) });
}

/**
 * Saves a key, and returns its revision. A conflict with the same value is no failure, because that value is usually
 * the user's own, whose response was lost. The page cannot prove that, so it offers no Undo then.
 */
export async function saveKey(
  name: JsonBytes,
  value: JsonBytes,
  condition: { readonly ifRevision: number; readonly seenRevision?: number | undefined },
  onConflict: (theirs: KeyDetails | undefined) => void,
): Promise<number> {
  const key = toArgument(name);
  try {
    const { revision } = await call('keys/put', { key, value: toArgument(value), ...condition });
    const verb = condition.ifRevision === 0 ? 'Created' : 'Saved';
    toastWrite(`${verb} ${shortName(name)} as ${atRevision(revision)}.`, revision, { keys: [key] });
    return revision;
  } catch (error) {
    if (!isConflict(error)) throw error;
    const { found } = await call('keys/get', { key });
    if (found?.value?.base64 !== value.base64) {
      onConflict(found);
      throw error;
    }
    toastWrite(`The key already has this value, since ${atRevision(found.modRevision)}.`, found.modRevision, undefined);
    return found.modRevision;
  }
}
