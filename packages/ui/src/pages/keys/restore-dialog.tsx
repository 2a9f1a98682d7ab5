/** Previews the restore of a key or a prefix to an earlier revision, and then runs it. */
import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { CallError, call } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { useCall, useResource } from '../../common/resource.js';
import { setParams } from '../../common/route.js';
import { AllDone, Button, Dialog, Loaded, Notice, toast } from '../../kit/index.js';
import type { FirstKeys, RestorePreview, Scope } from '../../protocol/keys.js';
import {
  haveChanged,
  leftSentences,
  namesOf,
  newerSentence,
  type RestoredKeys,
  restore,
  toastWrite,
} from './changes.js';
import { Differences } from './differences.js';
import { atRevision, type KeyOrPrefix, KeyOrPrefixName, scopeOf } from './parts.js';

export interface Restore {
  readonly place: KeyOrPrefix;
  readonly revision: number;
  /** Set to undo the changes up to this revision only. */
  readonly seenRevision?: number | undefined;
}

function sentenceOf({ counts, isMore, isFinal }: RestorePreview): string {
  const verbs = { created: 'brings back', changed: 'changes', deleted: 'deletes' };
  const parts = (['created', 'changed', 'deleted'] as const).filter((kind) => counts[kind] > 0);
  const texts = parts.map((kind) => `${verbs[kind]} ${isMore ? 'at least ' : ''}${formatCount(counts[kind], 'key')}`);
  if (parts.length === 0) return isMore ? 'This changes none of the keys that were compared.' : 'This changes no key.';
  return `This ${new Intl.ListFormat('en').format(texts)}.${isFinal ? '' : ' The history stays as it is.'}`;
}

function MultiTransactionNotice({ steps, isMore }: RestorePreview): VNode {
  return (
    <Notice tone="warn" title="This restore is too large for one transaction.">
      It takes {isMore ? 'at least ' : ''}
      {formatNumber(steps)} transactions, and clients see the keys come back step by step. Keep this tab open. If a step
      fails or you cancel, the earlier steps are not rolled back. A program that writes a key after its step overwrites
      it again.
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

function FinalNotice(): VNode {
  return (
    <Notice tone="warn" title="Treat this as final.">
      The values that it replaces may not fit into the history, which would then be compacted.
    </Notice>
  );
}

/** The choice after a refusal. The main button waits for it, so that another click cannot overwrite the newer keys. */
function Refusal(props: {
  newer: FirstKeys;
  isOn: boolean;
  onChange: (isOn: boolean) => void;
  onPreview: () => void;
}): VNode {
  const { newer, isOn, onChange, onPreview } = props;
  return (
    <Notice
      tone="warn"
      title={`${haveChanged(newer)} since the preview.`}
      actions={
        <Button small onClick={onPreview}>
          Preview again
        </Button>
      }
    >
      <label class="row">
        <input type="checkbox" checked={isOn} onChange={() => onChange(!isOn)} />
        Keep the newer changes, and put back the other keys.
      </label>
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

function SkippedKeysNotice(skipped: FirstKeys): VNode {
  return (
    <Notice tone="warn" title={`This skips ${formatCount(skipped.count, 'key')}: ${namesOf(skipped)}.`}>
      Locks, sessions and other keys that have or had a lease or a TTL stay as they are. So do the records below{' '}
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

function totalOf(preview: RestorePreview | undefined): number {
  return Object.values(preview?.counts ?? {}).reduce((sum, count) => sum + count, 0);
}

function actionOf(preview: RestorePreview | undefined): string {
  const total = totalOf(preview);
  return total === 0 ? 'Put back' : `Put back ${preview?.isMore ? 'at least ' : ''}${formatCount(total, 'key')}`;
}

function Preview(props: Restore & { data: RestorePreview; progress: number | undefined; leaseChoice: VNode }): VNode {
  const { data, revision, seenRevision, progress, leaseChoice } = props;
  const { differences, newer } = data;
  if (differences.length + data.leftAlone + data.leaseGone === 0 && newer === undefined && !data.isMore) {
    return (
      <AllDone title="Nothing differs">
        {seenRevision === undefined
          ? `Everything here is as it was at ${atRevision(revision)}.`
          : 'Nothing is left to undo.'}
      </AllDone>
    );
  }

  return (
    <>
      <p role="status">
        {progress === undefined ? sentenceOf(data) : `${formatCount(progress, 'key')} put back so far.`}
      </p>
      {newer && <Notice tone="warn" title={newerSentence(newer)} />}
      {data.isFinal && <FinalNotice />}
      {data.isMore && <PartialPreviewNotice />}
      {data.steps > 1 && <MultiTransactionNotice {...data} />}
      {data.skippedKeys && <SkippedKeysNotice {...data.skippedKeys} />}
      {data.leaseGone > 0 && leaseChoice}
      {differences.length > 0 && (
        <Differences differences={differences} before={seenRevision ?? data.latest} after={revision} isRestore />
      )}
      {totalOf(data) > differences.length && <p class="label">These are the first {differences.length} keys.</p>}
    </>
  );
}

function report(done: RestoredKeys, undoScope: Scope | undefined): void {
  const [{ restored, lastRestored, revision }, left] = [done, leftSentences(done)];
  const text = `Put back ${formatCount(restored, 'key')}.${left}`;
  // Undo takes back one transaction.
  if (restored > 0 && restored === lastRestored) toastWrite(text, revision, undoScope, left !== '');
  else toast(text, { isError: left !== '' });
}

export function RestoreDialog(props: Restore & { readonly onClose: () => void }): VNode {
  const { place, revision, seenRevision, onClose } = props;
  const [dropsLeases, setDropsLeases] = useState(false);
  const [round, setRound] = useState(0);
  const [refusal, setRefusal] = useState<{ newer: FirstKeys; isOn: boolean } | undefined>(undefined);
  const [progress, setProgress] = useState<number | undefined>(undefined);
  const [closing] = useState(() => new AbortController());
  useEffect(() => () => closing.abort(), []);

  // The preview is what the user confirms, so it is not loaded again after the tab was hidden or disconnected.
  const scope = scopeOf(place);
  const request = { ...scope, revision, seenRevision, dropsLeases };
  const shown = useMemo((): { preview?: RestorePreview } => ({}), [dropsLeases, round]);
  const load = async (abort: AbortSignal): Promise<RestorePreview> =>
    (shown.preview ??= await call('keys/restore-preview', request, abort));
  const resource = useResource(load, [shown], { keepsPrevious: true });
  const preview = resource.data;
  const skipsRefused = refusal?.isOn;
  const otherKeys = useCall(
    'keys/restore-preview',
    skipsRefused ? { ...request, seenRevision: preview?.latest } : undefined,
  );

  const run = async (): Promise<void> => {
    const keepsNewer = seenRevision !== undefined || skipsRefused;
    try {
      const confirmed = {
        ...request,
        seenRevision: seenRevision ?? preview?.latest ?? 0,
        keepsNewer,
        namesAllNewer: skipsRefused,
      };
      report(await restore(confirmed, setProgress, closing.signal), preview?.isFinal ? undefined : scope);
      setParams({ revision: undefined, time: undefined, before: undefined, after: undefined });
    } catch (error) {
      setProgress(undefined);
      if (error instanceof CallError && error.code === 'conflict' && error.details !== undefined) {
        setRefusal({ newer: error.details as FirstKeys, isOn: false });
      }
      throw error;
    }
  };

  const previewAgain = (): void => {
    setRefusal(undefined);
    setRound(round + 1);
  };
  const chooseLeases = (isOn: boolean): void => {
    setRefusal(undefined);
    setDropsLeases(isOn);
  };
  const leaseChoice = <EndedLeases count={preview?.leaseGone ?? 0} isOn={dropsLeases} onChange={chooseLeases} />;
  return (
    <Dialog
      key={round}
      wide
      title={titleOf(props)}
      action={skipsRefused ? 'Put back the other keys' : actionOf(preview)}
      disabled={(totalOf(preview) === 0 && !preview?.isMore) || resource.isLoading || skipsRefused === false}
      notice={
        refusal && (
          <Refusal {...refusal} onChange={(isOn) => setRefusal({ ...refusal, isOn })} onPreview={previewAgain} />
        )
      }
      onAction={run}
      onClose={onClose}
    >
      <Loaded resource={skipsRefused ? otherKeys : resource}>
        {(data) => <Preview {...props} data={data} progress={progress} leaseChoice={leaseChoice} />}
      </Loaded>
    </Dialog>
  );
}
