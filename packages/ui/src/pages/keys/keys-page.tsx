/** The Keys page: folders, search, and one key in a panel, now or at a past revision. */
import type { ComponentChildren, VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { formatCount, formatNumber } from '../../common/format.js';
import { persistedSignal } from '../../common/preferences.js';
import { href, navigate, route, setParams } from '../../common/route.js';
import { session } from '../../common/session.js';
import { rawOf } from '../../common/text.js';
import {
  Button,
  type Crumb,
  Flash,
  KeyText,
  Loaded,
  NewRows,
  NothingFound,
  NothingYet,
  Page,
  SearchInput,
  Segmented,
} from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import { asParam, EMPTY_BYTES, ofRaw, ofText, param } from './bytes.js';
import { deleteFolder } from './deletions.js';
import { newKey } from './drafts.js';
import { KeyPanel } from './key-panel.js';
import { idOf, KeyTable, type ListingRow, nameOf, Paging } from './key-table.js';
import {
  type FolderListing,
  followsAllWrites,
  type ListingQuery,
  type SearchTarget,
  useFolder,
  useSearch,
  useSizes,
} from './listing.js';
import { type StableRows, useStableRows } from './live.js';
import { NewKey, openNewKey } from './new-key.js';
import { atRevision, samplesOf } from './parts.js';
import { BackInTime, PastRevisionBanner, usePastRevision } from './past.js';

const SEARCH_TARGETS = [
  { value: 'both', label: 'Both' },
  { value: 'keys', label: 'Names' },
  { value: 'values', label: 'Values' },
] as const;
const SEPARATORS_MAX = 8;
const CRUMBS_MAX = 12;
const FIRST_PAGE = asParam('from', undefined);

/** The user's saved folder separators, with spaces between them. The URL may override them. */
const savedSeparators = persistedSignal('separators', '/');

function crumbsOf(prefix: JsonBytes, separators: readonly string[]): Crumb[] {
  const raw = rawOf(prefix);
  const rawSeparators = separators.map((separator) => rawOf(ofText(separator)));
  const { revision, separators: named } = route.value.params;

  const crumbs: Crumb[] = [];
  for (let start = 0, end = 1; end <= raw.length; end++) {
    const name = raw.slice(start, end);
    const isCut = crumbs.length < CRUMBS_MAX && rawSeparators.some((separator) => name.endsWith(separator));
    if (!isCut && end < raw.length) continue;
    crumbs.push({
      label: <KeyText value={ofRaw(name)} />,
      href: href('keys', { ...asParam('prefix', ofRaw(raw.slice(0, end))), revision, separators: named }),
    });
    start = end;
  }
  return crumbs;
}

function Empty({ prefix, revision }: ListingQuery): VNode {
  const history = (
    <Button icon="history" onClick={() => navigate('history', asParam('prefix', prefix))}>
      Look for deleted keys
    </Button>
  );

  if (revision !== undefined) return <NothingFound title={`No key was here at ${atRevision(revision)}`} />;
  if (session.value?.isRoot === false) {
    return <NothingYet icon="key" title="There are no keys here that you can read" actions={history} />;
  }
  if (prefix.base64 !== '') {
    return <NothingYet icon="folder" title="No key begins with this prefix" actions={history} />;
  }

  return (
    <NothingYet icon="key" title="No keys yet" samples={samplesOf(ofText('config/greeting'), { value: 'hello' })}>
      Create a key here, or write one from a program.
    </NothingYet>
  );
}

function FolderTable({
  listed,
  folder,
  steady,
}: {
  readonly listed: ListingQuery;
  readonly folder: FolderListing;
  readonly steady: StableRows<ListingRow>;
}): VNode {
  const { rows, gone } = steady;
  const prefixes = rows.flatMap((row) => ('prefix' in row ? [row.prefix] : []));
  const sizes = useSizes(folder, prefixes, listed.revision);

  const isPaged = folder.next !== undefined || listed.from !== undefined;
  const footer = isPaged && (
    <>
      {formatCount(rows.length, 'row')} on this page
      <Paging next={folder.next} />
    </>
  );
  const empty = listed.from === undefined && <Empty {...listed} />;

  return (
    <KeyTable
      key={folder.prefix.base64}
      prefix={folder.prefix}
      rows={rows}
      gone={gone}
      sizes={sizes}
      isPast={listed.revision !== undefined}
      empty={empty}
      footer={footer}
    />
  );
}

function SearchTable({
  listed,
  text,
  where,
}: {
  readonly listed: ListingQuery;
  readonly text: string;
  readonly where: SearchTarget;
}): VNode {
  const resource = useSearch(listed, text, where);
  return (
    <Loaded resource={resource}>
      {({ hits, searched, keys, next, isDone, latest }) => {
        const isDated = listed.revision === undefined && !followsAllWrites(searched);
        const count = formatCount(searched, 'key') + (isDated ? ` at ${atRevision(latest)}` : '');
        const progress = `Searching… ${formatNumber(searched)}${keys === undefined ? '' : ` of ${formatNumber(keys)}`} keys`;
        const again = isDone && isDated && (
          <Button small onClick={resource.reload}>
            Search again
          </Button>
        );
        const footer = (
          <>
            <span role="status">
              {isDone
                ? `${formatCount(hits.length, 'hit')} ${next || listed.from ? 'on this page, which covers' : 'in'} ${count}`
                : progress}
            </span>
            {again}
            <Paging next={isDone ? next : undefined} />
          </>
        );

        const empty = isDone && listed.from === undefined && (
          <NothingFound title="Nothing found" onClear={() => setParams({ search: undefined, ...FIRST_PAGE })}>
            The search went through {count}.
          </NothingFound>
        );

        return (
          <KeyTable
            prefix={listed.prefix}
            rows={hits}
            isPast={listed.revision !== undefined}
            empty={empty}
            footer={footer}
          />
        );
      }}
    </Loaded>
  );
}

/** A change of the search or the separators begins at the first page again. */
function setListParams(params: Record<string, string | undefined>): void {
  setParams({ ...params, ...FIRST_PAGE }, { replace: true });
}

function setSeparators(typed: string): void {
  savedSeparators.value = typed;
  setListParams({ separators: typed === '/' ? undefined : typed });
}

function Toolbar({
  onUp,
  text,
  where,
  separators,
  children,
}: {
  readonly text: string;
  readonly where: SearchTarget;
  readonly separators: string;
  readonly onUp: (() => void) | undefined;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <div class="row keys-toolbar">
      {onUp && <Button icon="back" label="Go up one folder" onClick={onUp} />}
      <SearchInput
        label="Search names and values"
        value={text}
        onInput={(typed) => setListParams({ search: typed || undefined })}
      />
      {text !== '' && (
        <Segmented
          label="Search in"
          options={SEARCH_TARGETS}
          value={where}
          onChange={(chosen) => setListParams({ in: chosen === 'both' ? undefined : chosen })}
        />
      )}
      <span class="grow" />
      {children}
      {text === '' && (
        <label class="row label" title="Put spaces between several separators. Leave the field empty for a flat list.">
          <span class="keys-word">Separator</span>
          <input
            class="keys-separator mono"
            aria-label="Separator"
            value={separators}
            placeholder="none"
            spellcheck={false}
            autocapitalize="off"
            onInput={(event) => setSeparators(event.currentTarget.value)}
          />
        </label>
      )}
    </div>
  );
}

function Actions(props: ListingQuery & { keys: number | undefined; latest: number | undefined }): VNode {
  const { prefix, revision, keys, latest } = props;
  return (
    <>
      <Button
        kind="quiet"
        icon="history"
        label="History of this folder"
        onClick={() => navigate('history', asParam('prefix', prefix))}
      >
        <span class="keys-word">History</span>
      </Button>
      {revision === undefined && (
        <>
          <BackInTime latest={latest} />
          {prefix.base64 !== '' && (
            <Button
              kind="quiet"
              icon="trash"
              label="Delete this folder"
              writes={{ all: prefix }}
              disabled={!keys}
              onClick={() => deleteFolder(prefix)}
            />
          )}
          <Button
            kind={param('key') ? undefined : 'primary'}
            icon="plus"
            writes={{ some: prefix }}
            onClick={() => openNewKey(prefix)}
          >
            New key
          </Button>
        </>
      )}
    </>
  );
}

export function KeysPage(): VNode {
  const { search = '', in: given, separators: typed = savedSeparators.value } = route.value.params;
  const where = SEARCH_TARGETS.find(({ value }) => value === given)?.value ?? 'both';
  const separators = typed.split(' ').filter(Boolean).slice(0, SEPARATORS_MAX);
  const [prefix, key, revision] = [param('prefix') ?? EMPTY_BYTES, param('key'), usePastRevision()];
  const listed = { prefix, from: param('from'), revision };

  const resource = useFolder(listed, separators);
  const folder = resource.data;
  const isCovered = (row: ListingRow): boolean => folder?.next === undefined || rawOf(nameOf(row)) < rawOf(folder.next);
  const steady = useStableRows<ListingRow>(folder?.children ?? [], {
    idOf,
    scope: folder?.scope ?? '',
    latest: folder?.latest ?? 0,
    isCovered,
  });

  const path = useMemo(() => crumbsOf(prefix, separators), [prefix.base64, typed, revision]);
  const isRoot = prefix.base64 === '';
  const keys = resource.isLoading ? undefined : folder?.keys;
  const up = (): void => {
    location.hash = path.at(-2)?.href ?? href('keys', { revision, separators: route.value.params['separators'] });
  };

  return (
    <Page
      title={isRoot ? 'Keys' : <KeyText value={prefix} />}
      summary={keys !== undefined && <Flash key={prefix.base64} value={formatCount(keys, 'key')} />}
      path={path}
      actions={<Actions {...listed} keys={keys} latest={folder?.latest} />}
      past={revision !== undefined && <PastRevisionBanner place={{ prefix, key }} revision={revision} />}
      panel={key && <KeyPanel key={key.base64} name={key} revision={revision} />}
    >
      <Toolbar onUp={isRoot ? undefined : up} text={search} where={where} separators={typed}>
        {search === '' && steady.hiddenCount === 0 && steady.gone.size > 0 && (
          <Button small onClick={steady.showAll}>
            Hide {steady.gone.size} deleted
          </Button>
        )}
        {search === '' && <NewRows count={steady.hiddenCount} onShow={steady.showAll} />}
      </Toolbar>
      {search === '' ? (
        <Loaded resource={resource}>{(data) => <FolderTable listed={listed} folder={data} steady={steady} />}</Loaded>
      ) : (
        <SearchTable key={prefix.base64} listed={listed} text={search} where={where} />
      )}
      {newKey.value && <NewKey typed={newKey.value} />}
    </Page>
  );
}
