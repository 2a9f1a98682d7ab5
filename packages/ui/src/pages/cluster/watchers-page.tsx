/** Watchers: who watches which keys, and how far behind, the worst first. */
import type { VNode } from 'preact';
import { formatCount, formatNumber } from '../../common/format.js';
import { overview as latest, watchers } from '../../common/overview.js';
import { endpoint } from '../../common/session.js';
import { type Column, KeyText, NothingYet, Notice, Page, Status, Table } from '../../kit/index.js';
import type { Overview, WatcherView } from '../../protocol/cluster.js';
import { AwaitingStream, Unknown, WithOverview } from './parts.js';
import { nameOf } from './sentence.js';

function Keys({ watcher: { range, key, rangeEnd, isCut } }: { readonly watcher: WatcherView }): VNode {
  if (range === 'all') return <span>All keys</span>;
  return (
    <span class="row">
      {(range === 'from' || range === 'between') && <span class="label">from</span>}
      <KeyText value={key} />
      {range === 'prefix' && <span class="label">prefix</span>}
      {rangeEnd && <span class="label">to</span>}
      {rangeEnd && <KeyText value={rangeEnd} />}
      {isCut && <span class="label">shortened</span>}
    </span>
  );
}

function State({ watcher: { isPaused, behind } }: { readonly watcher: WatcherView }): VNode {
  if (isPaused) return <Status tone="warn">Not reading</Status>;
  return behind > 0 ? <Status tone="accent">Catching up</Status> : <Status tone="ok">Live</Status>;
}

function columnsOf(overview: Overview, rows: readonly WatcherView[]): readonly Column<WatcherView>[] {
  const user: Column<WatcherView> = {
    title: 'User',
    width: 128,
    needs: 'wide',
    cell: (row) => (row.user ? <KeyText value={row.user} /> : <Unknown />),
  };

  return [
    { title: 'Keys', cell: (watcher) => <Keys watcher={watcher} /> },
    {
      title: 'Client',
      width: 192,
      needs: 'medium',
      cell: ({ address }) =>
        address === undefined ? <span class="muted">inside the member</span> : <KeyText value={address} />,
    },
    ...(rows.some((row) => row.user !== undefined) ? [user] : []),
    {
      title: 'Member',
      width: 128,
      needs: 'wide',
      cell: ({ memberId }) => <KeyText value={nameOf(overview, memberId)} />,
    },
    { title: 'State', width: 120, cell: (watcher) => <State watcher={watcher} /> },
    {
      title: 'Behind by',
      kind: 'number',
      width: 88,
      cell: ({ behind }) =>
        behind === 0 ? (
          <span class="muted">0</span>
        ) : (
          <span title={formatCount(behind, 'revision')}>{formatNumber(behind)}</span>
        ),
    },
  ];
}

function List({ overview, total }: { readonly overview: Overview; readonly total: number }): VNode {
  const rows = watchers.value;
  if (rows === undefined) return <AwaitingStream />;
  if (rows === 'denied') {
    return (
      <NothingYet icon="lock" title="Viewing this list requires the monitor permission">
        The list names other users' keys and addresses. The role root has that permission.
      </NothingYet>
    );
  }

  const samples = {
    TypeScript: `import { connect } from 'quorate/client';\n\nconst store = await connect('${endpoint()}');\nconst watch = store.watch({ prefix: 'config/' });\nfor await (const event of watch) console.log(event);`,
    etcdctl: `etcdctl --endpoints ${endpoint()} watch --prefix config/`,
  };

  return (
    <>
      <Table
        label="Watchers"
        columns={columnsOf(overview, rows)}
        rows={rows}
        rowKey={(row) => String(rows.indexOf(row))}
        empty={
          <NothingYet icon="eye" title="Nobody is watching" samples={samples}>
            A watch reports each change of a key or a prefix as it happens.
          </NothingYet>
        }
        footer={`${total > rows.length ? `The first ${rows.length} of ${formatNumber(total)}. ` : ''}Lag is counted in the store's revisions. The waiters of one lock share a row.`}
      />
      {rows.some(({ isPaused }) => isPaused) && (
        <Notice title="A stalled client does not delay other clients">
          Its watch resumes from the history when the client reads again. Compaction waits for the watch up to a limit;
          after that the watch is cancelled, and the client must reread its keys.
        </Notice>
      )}
    </>
  );
}

function countOf({ members }: Overview, name: 'watchers' | 'slowWatchers'): number {
  return members.reduce((count, { figures }) => count + (figures?.[name] ?? 0), 0);
}

function Content({ overview }: { readonly overview: Overview }): VNode {
  const missing = overview.members.filter(({ figures, contact }) => figures === undefined && contact !== 'asked');
  return (
    <>
      {missing.length > 0 && (
        <Notice tone="warn">
          There is no report from {missing.map(({ name }) => name).join(', ')}, so this list may be incomplete.
        </Notice>
      )}
      <List overview={overview} total={countOf(overview, 'watchers')} />
    </>
  );
}

function summaryOf(overview: Overview): string {
  const [total, slow] = [countOf(overview, 'watchers'), countOf(overview, 'slowWatchers')];
  return `${formatCount(total, 'watcher')}, ${slow === 0 ? 'none' : formatNumber(slow)} behind`;
}

export function WatchersPage(): VNode {
  return (
    <Page title="Watchers" summary={latest.value && summaryOf(latest.value)}>
      <WithOverview>{(overview) => <Content overview={overview} />}</WithOverview>
    </Page>
  );
}
