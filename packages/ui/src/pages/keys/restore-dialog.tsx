/** Previews the restore of a key or a prefix to an earlier revision, and then runs it. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { CallError, call } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { useResource } from '../../common/resource.js';
import { setParams } from '../../common/route.js';
import { AllDone, Dialog, Loaded, Notice, toast } from '../../kit/index.js';
import type { RestorePreview } from '../../protocol/keys.js';
import { restore, toastWithUndo } from './changes.js';
import { Differences } from './differences.js';
import { atRevision, type KeyOrPrefix, KeyOrPrefixName, scopeOf } from './parts.js';

export interface Restore {
  readonly place: KeyOrPrefix;
  readonly revision: number;
  /** Set to undo the changes up to this revision only. */
  readonly seenRevision?: number | undefined;
}

function sentenceOf({ counts, isMore }: RestorePreview): string {
  const verbs = { created: 'brings back', changed: 'changes', deleted: 'deletes' };
  const parts = (['created', 'changed', 'deleted'] as const).filter((kind) => counts[kind] > 0);
  const texts = parts.map((kind) => `${verbs[kind]} ${isMore ? 'at least ' : ''}${formatCount(counts[kind], 'key')}`);
  if (parts.length === 0) return isMore ? 'This changes none of the keys that were compared.' : 'This changes no key.';
  return `This ${new Intl.ListFormat('en').format(texts)}. The history stays as it is.`;
}

function MultiTransactionNotice({ steps, isMore }: RestorePreview): VNode {
  return (
    <Notice tone="warn" title="This restore is too large for one transaction.">
      It takes {isMore ? 'at least ' : ''}
      {formatNumber(steps)} transactions, and clients see the keys come back step by step. Keep this tab open. If a step
      fails or you cancel, the earlier steps are not rolled back.
    </Notice>
  );
}

function PartialPreviewNotice(): VNode {
  return (
    <Notice tone="warn" title="This preview covers only the first keys.">
      The remaining keys will also be restored. <code>quorate undo --dry-run</code> lists every difference.
    </Notice>
  );
}

function EndedLeases({
  count,
  isOn,
  onChange,
}: {
  count: number;
  isOn: boolean;
  onChange: (isOn: boolean) => void;
}): VNode {
  return (
    <Notice tone="warn" title={`${formatCount(count, 'key')} had a lease or a TTL.`}>
      <label class="row">
        <input type="checkbox" checked={isOn} onChange={() => onChange(!isOn)} />
        Put such keys back too. They will never expire, so a lock would stay taken.
      </label>
    </Notice>
  );
}

function SkippedKeysNotice({ count }: { count: number }): VNode {
  return (
    <Notice tone="warn" title={`This skips ${formatCount(count, 'key')}.`}>
      Locks, sessions and other keys that have a lease or a TTL stay as they are. So do the records below{' '}
      <code>quorate/</code>.
    </Notice>
  );
}

function titleOf({ place, revision, seenRevision }: Restore): VNode | string {
  if (seenRevision !== undefined) return `Undo ${atRevision(seenRevision)}`;
  return (
    <>
      Put back <KeyOrPrefixName place={place} /> as of {atRevision(revision)}
    </>
  );
}

export function RestoreDialog(props: Restore & { readonly onClose: () => void }): VNode {
  const { place, revision, seenRevision, onClose } = props;
  const [dropsLeases, setDropsLeases] = useState(false);
  const [progress, setProgress] = useState<number | undefined>(undefined);
  const [closing] = useState(() => new AbortController());
  useEffect(() => () => closing.abort(), []);

  const scope = scopeOf(place);
  const request = { ...scope, revision, seenRevision, dropsLeases };
  const resource = useResource((abort) => call('keys/restore-preview', request, abort), [dropsLeases], {
    keepsPrevious: true,
  });
  const preview = resource.data;
  const total = Object.values(preview?.counts ?? {}).reduce((sum, count) => sum + count, 0);
  const seen = seenRevision ?? preview?.latest ?? 0;

  const run = async (): Promise<void> => {
    try {
      const result = await restore({ ...request, seenRevision: seen }, setProgress, closing.signal);
      const text = `Put back ${formatCount(result.restored, 'key')}.`;
      if (result.steps === 1) toastWithUndo(text, scope, result.revision);
      else toast(text);
      setParams({ revision: undefined, time: undefined, before: undefined, after: undefined });
    } catch (error) {
      setProgress(undefined);
      if (error instanceof CallError && seenRevision === undefined) await resource.reload();
      throw error;
    }
  };

  const action = `Put back ${preview?.isMore ? 'at least ' : ''}${formatCount(total, 'key')}`;
  return (
    <Dialog
      wide
      title={titleOf(props)}
      action={total > 0 ? action : 'Put back'}
      disabled={(total === 0 && preview?.isMore !== true) || resource.isLoading}
      onAction={run}
      onClose={onClose}
    >
      <Loaded resource={resource}>
        {(data) =>
          data.differences.length + data.leftAlone === 0 && !data.isMore ? (
            <AllDone title="Nothing differs">Everything here is as it was at {atRevision(revision)}.</AllDone>
          ) : (
            <>
              <p role="status">
                {progress === undefined ? sentenceOf(data) : `${formatCount(progress, 'key')} put back so far.`}
              </p>
              {data.isMore && <PartialPreviewNotice />}
              {data.steps > 1 && <MultiTransactionNotice {...data} />}
              {data.leftAlone > 0 && <SkippedKeysNotice count={data.leftAlone} />}
              {data.leaseGone > 0 && (
                <EndedLeases count={data.leaseGone} isOn={dropsLeases} onChange={setDropsLeases} />
              )}
              {data.differences.length > 0 && (
                <Differences differences={data.differences} before={seen} after={revision} isRestore />
              )}
              {total > data.differences.length && (
                <p class="label">These are the first {data.differences.length} keys.</p>
              )}
            </>
          )
        }
      </Loaded>
    </Dialog>
  );
}
