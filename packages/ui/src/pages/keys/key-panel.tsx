/** The panel of one key: its value, which can be edited, and its metadata. */
import type { VNode } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { countedDownSince } from '../../common/clock.js';
import { formatAge, formatNumber, formatSize } from '../../common/format.js';
import { type Resource, useResource } from '../../common/resource.js';
import { navigate, setParams } from '../../common/route.js';
import { fromBase64, visibleText } from '../../common/text.js';
import { refusalOf } from '../../common/writes.js';
import {
  Button,
  CopyAsCode,
  CopyButton,
  Flash,
  KeyText,
  Loaded,
  NothingFound,
  Notice,
  Panel,
  PropertyList,
  runWithErrorToast,
} from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { KeyDetails } from '../../protocol/keys.js';
import { asParam, EMPTY_BYTES, ofBytes, ofText, toArgument } from './bytes.js';
import { deleteKeys } from './deletions.js';
import { type Draft, discard, drafts, setDraft } from './drafts.js';
import { formatsOf } from './formats.js';
import { useLiveReload } from './live.js';
import { Author, atRevision, ChangeTime, samplesOf } from './parts.js';
import { SaveDialog } from './save-dialog.js';
import { type Edit, editOf, errorOf, ValueField, valueOf } from './value-field.js';

/** Size of the largest command, which no value can exceed. */
const FILE_BYTES_MAX = 1.5 * 1024 * 1024;
const HIDDEN_CHANGE = 'This key was changed while you were editing it. Discard your edit to see that change first.';

function Countdown({
  lease,
  loadedAt,
}: {
  readonly lease: NonNullable<KeyDetails['lease']>;
  readonly loadedAt: number;
}): VNode {
  const left =
    lease.leftMs === undefined ? 'has ended' : `ends in ${formatAge(lease.leftMs - countedDownSince(loadedAt))}`;
  return lease.isTtl ? (
    <>{left}</>
  ) : (
    <>
      <span class="mono">{lease.id}</span>, {left}
    </>
  );
}

function KeyMetadata({ found, loadedAt }: { readonly found: KeyDetails; readonly loadedAt: number }): VNode {
  const { lease } = found;
  const facts = {
    Changed: <ChangeTime {...found} />,
    By: <Author {...found} />,
    Revision: <Flash value={formatNumber(found.modRevision)} />,
    Version: `${formatNumber(found.version)}, created at ${atRevision(found.createRevision)}`,
    Size: formatSize(found.bytes),
    [lease?.isTtl ? 'TTL' : 'Lease']: lease && <Countdown lease={lease} loadedAt={loadedAt} />,
  };
  return <PropertyList facts={facts} />;
}

function download(name: JsonBytes, value: JsonBytes): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(
    new Blob([fromBase64(value.base64) as BlobPart], { type: 'application/octet-stream' }),
  );
  link.download = visibleText(name)
    .slice(-100)
    .replaceAll(/[^\w.-]+/g, '-');
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

function Upload({ name, onValue }: { readonly name: JsonBytes; readonly onValue: (value: JsonBytes) => void }): VNode {
  const input = useRef<HTMLInputElement>(null);
  const take = async (element: HTMLInputElement): Promise<void> => {
    const file = element.files?.[0];
    element.value = '';
    if (file === undefined) return;
    if (file.size > FILE_BYTES_MAX) {
      throw new Error(
        `This file is too large (${formatSize(file.size)}). A key and its value must fit in ${formatSize(FILE_BYTES_MAX)}.`,
      );
    }
    onValue(ofBytes(new Uint8Array(await file.arrayBuffer())));
  };

  return (
    <>
      <Button
        kind="quiet"
        small
        writes={{ keys: [name] }}
        icon="upload"
        label="Replace with a file"
        onClick={() => input.current?.click()}
      />
      <input
        ref={input}
        type="file"
        hidden
        onChange={({ currentTarget }) => void runWithErrorToast(() => take(currentTarget))}
      />
    </>
  );
}

interface KeyReadResult {
  readonly latest: number;
  readonly found: KeyDetails | undefined;
}

/** Loads a key. The value is sent again only if it has changed. */
function useKey(name: JsonBytes, revision: number | undefined): Resource<KeyReadResult> {
  const known = useRef<KeyDetails | undefined>(undefined);
  const load = async (abort: AbortSignal): Promise<KeyReadResult> => {
    const before = known.current;
    const { latest, found } = await call(
      'keys/get',
      { key: toArgument(name), revision, knownRevision: before?.modRevision },
      abort,
    );
    known.current = found && { ...found, value: found.value ?? before?.value };
    return { latest, found: known.current };
  };

  // Poll a key with a lease, because a renewal changes no revision and so triggers no reload.
  const resource = useResource(load, [revision], { keepsPrevious: true, everyMs: known.current?.lease && 2000 });
  useLiveReload(resource, revision === undefined);
  return resource;
}

/** Returns the unedited value in the chosen format, and the function that turns an edit into a draft. */
function useEdit(name: JsonBytes, base: KeyDetails | undefined, isPast: boolean): [Edit, (edit: Edit) => void] {
  const value = base?.value ?? EMPTY_BYTES;
  const [chosen, choose] = useState<{ format: Edit['format']; base64: string } | undefined>(undefined);
  // Another value may be no JSON, so it gets its own best format.
  const format = chosen?.format === 'json' && chosen.base64 !== value.base64 ? undefined : chosen?.format;
  const clean = useMemo(
    () => editOf(value, format && formatsOf(value).includes(format) ? format : undefined),
    [value, format],
  );
  const onEdit = (edit: Edit): void => {
    const isClean = edit.text === edit.shown && edit.source.base64 === value.base64;
    choose({ format: edit.format, base64: value.base64 });
    if (!isPast) setDraft(name, isClean || base === undefined ? undefined : { base, edit });
  };
  return [clean, onEdit];
}

interface Props {
  readonly name: JsonBytes;
  readonly revision: number | undefined;
}

interface DraftProps {
  readonly draft: Draft | undefined;
  readonly found: KeyDetails | undefined;
}

/** Opens the save dialog for a value. Undefined if nothing can be saved, as at a past revision. */
type OpenSaveDialog = ((value: JsonBytes) => void) | undefined;

function MissingKey({ revision }: Pick<Props, 'revision'>): VNode {
  if (revision !== undefined) return <NothingFound title={`This key did not exist at ${atRevision(revision)}`} />;
  return <NothingFound title="This key does not exist">If it was deleted, its history can put it back.</NothingFound>;
}

function ConcurrentChangeNotice({ draft, found }: DraftProps): VNode | null {
  if (draft?.base.modRevision === found?.modRevision) return null;
  return (
    <Notice tone="warn">
      This key was {found ? 'changed' : 'deleted'} while you were editing it. Saving shows both changes first.
    </Notice>
  );
}

function Tools({ name, value, onUpload }: { name: JsonBytes; value: JsonBytes; onUpload: OpenSaveDialog }): VNode {
  return (
    <>
      {value.text !== undefined && <CopyButton text={value.text} label="Copy the value" />}
      <Button kind="quiet" small icon="download" label="Download the value" onClick={() => download(name, value)} />
      {onUpload && <Upload name={name} onValue={onUpload} />}
    </>
  );
}

/** Returns what the editor holds: the value that Save would store, or else the text as it was typed. */
function editedValueOf(edit: Edit): JsonBytes {
  return errorOf(edit) === undefined ? valueOf(edit) : ofText(edit.text);
}

/** A value on its way to the store, and the editor's draft at that moment. An uploaded value differs from it. */
interface Saving {
  readonly base: KeyDetails;
  readonly value: JsonBytes;
  readonly draft: Draft | undefined;
}

function settleDraft(name: JsonBytes, before: Draft | undefined, saved: KeyDetails): void {
  const draft = drafts.value.get(name.base64);
  if (draft === undefined || editedValueOf(draft.edit).base64 === saved.value?.base64) setDraft(name, undefined);
  else if (draft === before) discard(name);
  // The user has closed the dialog during the save, and typed on.
  else setDraft(name, { ...draft, base: saved });
}

function Footer({
  name,
  found,
  draft,
  onSave,
}: DraftProps & { readonly name: JsonBytes; readonly onSave: OpenSaveDialog }): VNode {
  return (
    <>
      {onSave && (
        <Button
          kind={draft && 'primary'}
          writes={{ keys: [name] }}
          disabled={!draft}
          onClick={() => draft && onSave(valueOf(draft.edit))}
        >
          Save…
        </Button>
      )}
      {draft && <Button onClick={() => discard(name)}>Discard</Button>}
      <span class="grow" />
      <Button icon="history" label="History of this key" onClick={() => navigate('history', asParam('key', name))}>
        History
      </Button>
      {found && (
        <Button
          kind="danger"
          icon="trash"
          label="Delete this key"
          writes={{ keys: [name] }}
          disabled={draft && draft.base.modRevision !== found.modRevision && HIDDEN_CHANGE}
          onClick={async () => (await deleteKeys([{ ...found, key: name }])) && discard(name)}
        >
          Delete
        </Button>
      )}
    </>
  );
}

export function KeyPanel({ name, revision }: Props): VNode {
  const resource = useKey(name, revision);
  const isPast = revision !== undefined;
  // The editor has this panel's own write at once, although the next read may take a while.
  const [written, setWritten] = useState<KeyDetails | undefined>(undefined);
  const read = resource.data;
  const found = !isPast && read && written && written.modRevision > read.latest ? written : read?.found;
  const draft = isPast ? undefined : drafts.value.get(name.base64);
  const base = draft?.base ?? found;
  const value = useMemo(() => (draft ? editedValueOf(draft.edit) : (base?.value ?? EMPTY_BYTES)), [draft, base]);

  const [saved, setSaved] = useState<Saving | undefined>(undefined);
  const [clean, onEdit] = useEdit(name, base, isPast);
  const review = (next: JsonBytes): void => setSaved(base && { base, value: next, draft });
  const onSaved = (saving: Saving, modRevision: number): void => {
    const version = { ...saving.base, value: saving.value, modRevision };
    setWritten(version);
    settleDraft(name, saving.draft, version);
  };

  // The response to Save may be lost. The key then has the draft's value, and nothing is left to save.
  useEffect(() => {
    if (draft === undefined || errorOf(draft.edit) !== undefined) return;
    if (found?.value?.base64 === valueOf(draft.edit).base64) setDraft(name, undefined);
  }, [found?.modRevision]);

  // Without the present value, a save could not show what it replaces.
  const onSave = isPast || read === undefined ? undefined : review;
  const actions = (
    <>
      {name.text !== undefined && <CopyButton text={name.text} label="Copy the key" />}
      <CopyAsCode small samples={() => samplesOf(name, { revision })} />
    </>
  );

  return (
    <Panel
      title={<KeyText value={name} wrap />}
      actions={actions}
      footer={<Footer name={name} found={isPast ? undefined : found} draft={draft} onSave={onSave} />}
      onClose={() => setParams(asParam('key', undefined))}
    >
      <Loaded resource={resource}>
        {() => (
          <>
            {base === undefined && <MissingKey revision={revision} />}
            {base && (
              <ValueField
                edit={draft?.edit ?? clean}
                onEdit={onEdit}
                isDirty={draft !== undefined}
                isReadOnly={isPast || refusalOf({ keys: [name] }) !== undefined}
                actions={<Tools name={name} value={value} onUpload={onSave} />}
              />
            )}
            {draft && <ConcurrentChangeNotice draft={draft} found={found} />}
            {read?.found && <KeyMetadata found={read.found} loadedAt={resource.loadedAt} />}
          </>
        )}
      </Loaded>
      {saved && (
        <SaveDialog
          name={name}
          base={saved.base}
          value={saved.value}
          current={found}
          onSaved={(modRevision) => onSaved(saved, modRevision)}
          onClose={() => setSaved(undefined)}
        />
      )}
    </Panel>
  );
}
