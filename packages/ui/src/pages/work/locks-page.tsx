/** The locks, semaphores, barriers and elections that somebody holds, and a panel with the wait queue of one. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { formatNumber } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { href, route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import {
  AllDone,
  Button,
  type Column,
  confirm,
  Flash,
  KeyText,
  Loaded,
  NothingYet,
  Page,
  Panel,
  Section,
  Table,
  Time,
  toast,
} from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { Lock, LockWaiter } from '../../protocol/work.js';
import {
  Countdown,
  emptyStateOf,
  Filter,
  LIST_POLLING,
  namesRequest,
  POLLING,
  pagerOf,
  sampleProgram,
  summaryOf,
} from './parts.js';

const KINDS: Readonly<Record<Lock['kind'], { readonly word: string; readonly holders: string }>> = {
  lock: { word: 'Lock', holders: 'Holder' },
  semaphore: { word: 'Semaphore', holders: 'Holders' },
  barrier: { word: 'Barrier', holders: 'Arrived' },
  election: { word: 'Election', holders: 'Leader' },
};

function holderCountOf({ kind, count, length }: Lock): number {
  return kind === 'barrier' ? length : Math.min(count, length);
}

function kindOf({ kind, count }: Lock): string {
  return kind === 'lock' || kind === 'election' ? KINDS[kind].word : `${KINDS[kind].word} for ${formatNumber(count)}`;
}

function ProcessName({ place: { process, lease } }: { readonly place: LockWaiter }): VNode {
  return process ? (
    <KeyText value={process} />
  ) : (
    <span class="muted">
      Lease <span class="mono">{lease.id}</span>
    </span>
  );
}

function holderCell(lock: Lock): VNode | undefined {
  return (
    lock.places[0] && (
      <span class="work-line">
        <ProcessName place={lock.places[0]} />
        {holderCountOf(lock) > 1 && <span class="muted">and {formatNumber(holderCountOf(lock) - 1)} more</span>}
      </span>
    )
  );
}

function waitingCell(lock: Lock): VNode {
  const count = lock.length - holderCountOf(lock);
  return (
    <Flash value={count}>
      <span class={count === 0 ? 'muted' : undefined}>{formatNumber(count)}</span>
    </Flash>
  );
}

function columnsOf(loadedAt: number): readonly Column<Lock>[] {
  return [
    { title: 'Name', cell: ({ name }) => <KeyText value={name} /> },
    { title: 'Kind', width: 140, needs: 'medium', cell: kindOf },
    { title: 'Held by', cell: holderCell },
    { title: 'Waiting', kind: 'number', width: 84, needs: 'medium', cell: waitingCell },
    {
      title: 'Holder’s lease',
      width: 180,
      needs: 'wide',
      cell: ({ places: [first] }) => first && <Countdown lease={first.lease} loadedAt={loadedAt} />,
    },
  ];
}

function WaiterList(props: {
  readonly title: string;
  readonly places: readonly LockWaiter[];
  readonly count: number;
  readonly loadedAt: number;
  readonly name?: JsonBytes;
  readonly onBreak?: ((holder: LockWaiter) => Promise<void>) | undefined;
}): VNode {
  const { title, places, count, loadedAt, name = '', onBreak } = props;
  const summary =
    count === 0 ? 'nobody' : count > places.length && `the first ${places.length} of ${formatNumber(count)}`;

  return (
    <Section title={title} summary={summary}>
      <ol class="work-list" aria-label={title}>
        {places.map((place, at) => (
          <li key={place.revision}>
            <div class="row">
              {count > 1 && <span class="muted">{at + 1}.</span>}
              <span class="grow work-line">
                <ProcessName place={place} />
              </span>
              <a href={href('leases', { id: place.lease.id })}>Lease</a>
              <Countdown lease={place.lease} loadedAt={loadedAt} />
              {onBreak && (
                <Button small writes={{ some: name }} kind="danger" onClick={() => onBreak(place)}>
                  Break
                </Button>
              )}
            </div>
            <p class="label">
              {place.askedAt !== undefined && (
                <>
                  Asked <Time at={place.askedAt} /> ·{' '}
                </>
              )}
              {place.lease.user !== undefined && (
                <>
                  User <KeyText value={place.lease.user} /> ·{' '}
                </>
              )}
              Revision {place.revision}
            </p>
          </li>
        ))}
      </ol>
    </Section>
  );
}

function confirmBreak({ name }: Lock, holder: LockWaiter): Promise<boolean> {
  const body = (
    <>
      <p>
        <ProcessName place={holder} /> loses <KeyText value={name} wrap />, and the next waiter takes over at once. The
        holder keeps its other locks.
      </p>
      <p>
        Both may work at the same time until the old holder stops. Quorate's client aborts the holder's signal, but
        etcd's clients do not notice the loss, so stop such a process too.
      </p>
    </>
  );
  return confirm({ title: 'Break this lock?', body, action: 'Break the lock', danger: true });
}

function LockPanel({ name, onChange }: { readonly name: string; readonly onChange: () => Promise<void> }): VNode {
  const found = useCall('lock', { name: { base64: name } }, POLLING);
  const shown = found.data?.lock;

  const breakLock = async (holder: LockWaiter): Promise<void> => {
    if (shown === undefined || !(await confirmBreak(shown, holder))) return;
    const request = { name: { base64: name }, lease: holder.lease.id, revision: holder.revision };
    await call('lock/break', request);
    toast('Lock broken.');
    await Promise.all([found.reload(), onChange()]);
  };

  return (
    <Panel title={shown ? <KeyText value={shown.name} /> : 'Lock'} onClose={() => setParams({ lock: undefined })}>
      <Loaded resource={found}>
        {({ lock }) =>
          lock === undefined ? (
            <AllDone title="Nobody holds this lock" />
          ) : (
            <>
              <p class="muted">{kindOf(lock)}. A process keeps its place until it leaves, or until its lease ends.</p>
              <WaiterList
                title={KINDS[lock.kind].holders}
                places={lock.places.slice(0, holderCountOf(lock))}
                count={holderCountOf(lock)}
                name={lock.name}
                onBreak={lock.kind === 'barrier' ? undefined : breakLock}
                loadedAt={found.loadedAt}
              />
              {lock.kind !== 'barrier' && (
                <WaiterList
                  title="Waiting"
                  places={lock.places.slice(holderCountOf(lock))}
                  count={lock.length - holderCountOf(lock)}
                  loadedAt={found.loadedAt}
                />
              )}
            </>
          )
        }
      </Loaded>
    </Panel>
  );
}

export function LocksPage(): VNode {
  const { lock } = route.value.params;
  const locks = useCall('locks', namesRequest(), LIST_POLLING);
  const summary = summaryOf(locks.data, { 'with waiters': (row) => row.length > holderCountOf(row) });

  const samples = {
    TypeScript: sampleProgram("await store.lock('deploy', () => new Promise((done) => setTimeout(done, 60_000)));"),
    etcdctl: `etcdctl --endpoints ${endpoint()} lock deploy`,
  };
  const nothing = (
    <NothingYet icon="lock" title="Nobody holds a lock" samples={samples}>
      Locks, semaphores, barriers and elections appear here for as long as a process takes part.
    </NothingYet>
  );

  return (
    <Page
      title="Locks and elections"
      summary={summary}
      actions={<Filter label="Filter locks" />}
      panel={lock && <LockPanel key={lock} name={lock} onChange={locks.reload} />}
    >
      <Loaded resource={locks}>
        {(page) => (
          <Table
            label="Locks"
            columns={columnsOf(locks.loadedAt)}
            rows={page.rows}
            rowKey={({ name }) => name.base64}
            openKey={lock}
            onOpen={({ name }) => setParams({ lock: name.base64 })}
            empty={emptyStateOf('locks', nothing)}
            footer={pagerOf(page)}
          />
        )}
      </Loaded>
    </Page>
  );
}
