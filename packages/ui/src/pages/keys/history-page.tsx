/** The History page: who changed a key or a prefix and when, any two revisions compared, and restoring keys. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { call, type PageResponseOf } from '../../common/calls.js';
import { formatCount, formatNumber, formatSize } from '../../common/format.js';
import { type Resource, useResource } from '../../common/resource.js';
import { navigate, setParams } from '../../common/route.js';
import { session } from '../../common/session.js';
import { visibleText } from '../../common/text.js';
import {
  Button,
  type Column,
  KeyText,
  Loaded,
  NewRows,
  NothingFound,
  NothingYet,
  Page,
  Pill,
  SearchInput,
  Table,
} from '../../kit/index.js';
import type { Change } from '../../protocol/keys.js';
import { asParam, EMPTY_BYTES, numberParam, ofText, param } from './bytes.js';
import { ComparePanel } from './compare-panel.js';
import { useLiveReload, useStableRows } from './live.js';
import { Author, atRevision, ChangeTime, type KeyOrPrefix, Kind, paramsOf, subjectOf } from './parts.js';
import { BackInTime, PastRevisionBanner, usePastRevision } from './past.js';

const PAGE_ROWS = 100;

type Changes = PageResponseOf<'keys/changes'> & { readonly scope: string };

/** Loads the newest changes up to a revision. Later loads ask only for the revisions since the last. */
function useChanges(place: KeyOrPrefix, revision: number | undefined): Resource<Changes> {
  const subject = subjectOf(place);
  const scope = JSON.stringify([subject, revision]);
  const known = useMemo((): { changes?: Changes } => ({}), [scope]);

  const load = async (abort: AbortSignal): Promise<Changes> => {
    const old = revision === undefined ? known.changes : undefined;
    const found: Change[] = [];
    let latest: number | undefined;
    for (let through = revision; ; ) {
      const page = await call(
        'keys/changes',
        { ...subject, through, after: old?.latest, limit: PAGE_ROWS - found.length },
        abort,
      );
      found.push(...page.changes);
      latest ??= page.latest;
      through = page.next;
      if (through !== undefined && found.length < PAGE_ROWS) continue;

      const all = [
        ...found,
        ...(old?.changes.filter((one) => place.key !== undefined || one.revision > page.oldest) ?? []),
      ];
      const next = through ?? all[PAGE_ROWS]?.revision ?? old?.next;
      known.changes = { ...page, latest, changes: all.slice(0, PAGE_ROWS), next, scope };
      return known.changes;
    }
  };

  const resource = useResource(load, [scope], { keepsPrevious: true });
  useLiveReload(resource, revision === undefined);
  return resource;
}

/** A narrow table has no columns for the author and the time, and shows them below the key. */
function Keys({ change, hasUsers }: { readonly change: Change; readonly hasUsers: boolean }): VNode {
  const { keys, count, deleted } = change;
  return (
    <>
      <span class="keys-name">
        {keys[0] && <KeyText value={keys[0].key} />}
        {count > 1 && (
          <Pill title={keys.map(({ key }) => visibleText(key)).join('\n')}>+{formatNumber(count - 1)}</Pill>
        )}
        {deleted > 0 && deleted < count && <Pill tone="bad">{formatNumber(deleted)} deleted</Pill>}
      </span>
      <span class="keys-authorship label">
        {hasUsers && <Author {...change} />}
        <ChangeTime {...change} />
      </span>
    </>
  );
}

function sizeOf({ keys: [first] }: Change): string {
  return first === undefined || first.change === 'deleted' ? '' : formatSize(first.bytes);
}

function columnsOf(isOfKey: boolean, hasUsers: boolean): Column<Change>[] {
  const needs = isOfKey ? {} : ({ needs: 'medium' } as const);
  return [
    { title: 'Revision', width: 88, cell: ({ revision }) => formatNumber(revision) },
    { title: 'Change', width: 104, cell: ({ change }) => <Kind kind={change} /> },
    ...(isOfKey ? [] : [{ title: 'Keys', cell: (change: Change) => <Keys change={change} hasUsers={hasUsers} /> }]),
    ...(hasUsers
      ? [{ title: 'By', ...(!isOfKey && { width: 120 }), ...needs, cell: (change: Change) => <Author {...change} /> }]
      : []),
    ...(isOfKey ? [{ title: 'Size', kind: 'number', width: 88, needs: 'medium', cell: sizeOf } as const] : []),
    {
      title: 'When',
      kind: 'number',
      ...(!isOfKey && { width: 184 }),
      ...needs,
      cell: (change) => <ChangeTime {...change} />,
    },
  ];
}

function HistoryStartNote({ oldest }: Changes): VNode {
  return (
    <>{oldest > 1 ? `The history up to ${atRevision(oldest)} has been compacted.` : 'This is the whole history.'}</>
  );
}

function rowKey(change: Change): string {
  return String(change.revision);
}

/** Compares the state before the listed changes with the present. */
function compare({ oldest, latest, changes }: Changes): void {
  setParams({ before: Math.max(oldest, (changes.at(-1)?.revision ?? 0) - 1), after: latest });
}

function ChangeTable(props: {
  place: KeyOrPrefix;
  changes: Changes;
  rows: readonly Change[];
  openKey: string | undefined;
}): VNode {
  const { place, changes, rows, openKey } = props;
  const { next, oldest } = changes;
  const footer =
    next === undefined ? (
      <HistoryStartNote {...changes} />
    ) : (
      <>
        {formatCount(rows.length, 'change')}
        <span class="grow" />
        <Button small repeats onClick={() => setParams({ revision: next })}>
          Older changes
        </Button>
      </>
    );

  const isAll = place.key === undefined && place.prefix.base64 === '';
  const empty = isAll ? (
    <NothingYet icon="history" title="No changes to show">
      {oldest > 1 ? <HistoryStartNote {...changes} /> : 'Each write will appear here, and can be undone.'}
    </NothingYet>
  ) : (
    <NothingFound title="No changes here" onClear={() => navigate('history')}>
      {oldest > 1 && <HistoryStartNote {...changes} />}
    </NothingFound>
  );

  // The version that a compaction has kept has no revision before it, so it is compared with the present.
  const open = ({ revision: at }: Change): void =>
    setParams(at > oldest ? { before: at - 1, after: at } : { before: oldest, after: changes.latest });

  return (
    <Table
      label="Changes"
      columns={columnsOf(
        place.key !== undefined,
        session.value?.isAuthEnabled === true || rows.some(({ user }) => user),
      )}
      rows={rows}
      rowKey={rowKey}
      openKey={openKey}
      onOpen={open}
      empty={empty}
      footer={footer}
    />
  );
}

export function HistoryPage(): VNode {
  const place = { prefix: param('prefix') ?? EMPTY_BYTES, key: param('key') };
  const { prefix, key } = place;
  const [revision, before, after] = [usePastRevision(), numberParam('before'), numberParam('after')];

  const resource = useChanges(place, revision);
  const { data } = resource;
  const steady = useStableRows(data?.changes ?? [], {
    idOf: rowKey,
    scope: data?.scope ?? '',
    latest: data?.latest ?? 0,
    isCovered: () => false,
  });

  const actions = (
    <>
      <Button icon={key ? 'key' : 'folder'} onClick={() => navigate('keys', paramsOf(place))}>
        {key ? 'Open the key' : 'Open the folder'}
      </Button>
      <Button disabled={data === undefined} onClick={() => data && compare(data)}>
        Compare revisions
      </Button>
      {revision === undefined && <BackInTime latest={data?.latest} />}
    </>
  );

  return (
    <Page
      title="History"
      summary={data && `revisions ${formatNumber(data.oldest)} to ${formatNumber(data.latest)}`}
      actions={actions}
      past={revision !== undefined && <PastRevisionBanner place={place} revision={revision} />}
      panel={
        before !== undefined && after !== undefined && <ComparePanel place={place} before={before} after={after} />
      }
    >
      <div class="row keys-toolbar">
        {key === undefined && prefix.text !== undefined ? (
          <SearchInput
            label="Keys that begin with"
            value={prefix.text}
            onInput={(text) => setParams(asParam('prefix', ofText(text)), { replace: true })}
          />
        ) : (
          <Pill onRemove={() => setParams(asParam(key ? 'key' : 'prefix', undefined))}>
            <KeyText value={key ?? prefix} />
          </Pill>
        )}
        <span class="grow" />
        <NewRows count={steady.hiddenCount} onShow={steady.showAll} />
      </div>
      <Loaded resource={resource}>
        {(changes) => (
          <ChangeTable
            place={place}
            changes={changes}
            rows={steady.rows}
            openKey={after === (before ?? 0) + 1 ? String(after) : undefined}
          />
        )}
      </Loaded>
    </Page>
  );
}
