/** The list of leases, and a panel with the keys of one. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { formatCount, formatLeft, formatNumber } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { href, route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import {
  Button,
  type Column,
  CopyAsCode,
  confirm,
  KeyText,
  Loaded,
  NothingFound,
  NothingYet,
  Notice,
  Page,
  Panel,
  PropertyList,
  Section,
  Table,
  toast,
} from '../../kit/index.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { Lease } from '../../protocol/work.js';
import {
  Countdown,
  emptyStateOf,
  Filter,
  LIST_POLLING,
  namesRequest,
  POLLING,
  pagerOf,
  sampleProgram,
} from './parts.js';

const DELAY_KEY = /.\/delays\/(?!~repeat\/)./s;

const PURPOSES: readonly (readonly [RegExp, string])[] = [
  [/\/\.queue\/workers\/[0-9a-f]+$/, 'Worker of a queue'],
  [/^quorate\/schedules\/.*\/processes\/[0-9a-f]+$/s, 'Process of a schedule'],
  [/^quorate\/schedules\/.*\/requests\/[0-9a-f]+$/s, 'Request for a run'],
  [/^quorate\/schedules\//, 'Run of a schedule'],
  [/^quorate\/once\//, 'Ids of writes'],
  [/.\/delays\/~repeat\//s, 'Wait of a repeat'],
  [/^quorate\/limits\//, 'Rate limit'],
];

/** Infers a lease's purpose from its first key. */
function purposeOf({ id, keys, isOfKey, isLogout }: Lease): string | undefined {
  if (isLogout) return 'Logout';
  const key = keys[0]?.text ?? '';
  const known = PURPOSES.find(([pattern]) => pattern.test(key))?.[1];
  if (isOfKey && DELAY_KEY.test(key)) return 'Delay of a job';
  return known ?? (isOfKey ? 'Key that expires' : key.endsWith(`/${id}`) ? 'Lock or election' : undefined);
}

function FirstKey({ lease: { keys, keyCount } }: { readonly lease: Lease }): VNode {
  if (keys[0] === undefined) return <span class="muted">No keys</span>;
  return (
    <span class="work-line">
      <KeyText value={keys[0]} />
      {keyCount > 1 && <span class="muted">and {formatNumber(keyCount - 1)} more</span>}
    </span>
  );
}

function columnsOf(leases: readonly Lease[], loadedAt: number): readonly Column<Lease>[] {
  const user: Column<Lease> = {
    title: 'User',
    width: 120,
    needs: 'wide',
    cell: (lease) => lease.user !== undefined && <KeyText value={lease.user} />,
  };
  return [
    { title: 'Keys', cell: (lease) => <FirstKey lease={lease} /> },
    { title: 'Purpose', width: 164, needs: 'medium', cell: purposeOf },
    { title: 'Lease', width: 160, needs: 'wide', cell: ({ id }) => <span class="mono muted">{id}</span> },
    ...(leases.some((lease) => lease.user !== undefined) ? [user] : []),
    { title: 'Time to live', kind: 'number', width: 116, needs: 'wide', cell: ({ ttlMs }) => formatLeft(ttlMs) },
    { title: 'Ends in', width: 156, cell: (lease) => <Countdown lease={lease} loadedAt={loadedAt} /> },
  ];
}

function KeyLink({ value }: { readonly value: JsonBytes }): VNode {
  const { text } = value;
  const shown = <KeyText value={value} wrap />;
  return text === undefined ? (
    shown
  ) : (
    <a href={href('keys', { prefix: text.slice(0, text.lastIndexOf('/') + 1), key: text })}>{shown}</a>
  );
}

function Keys({ lease: { keys, keyCount }, hasLinks }: { readonly lease: Lease; readonly hasLinks?: boolean }): VNode {
  return (
    <ul class="work-names">
      {keys.map((key) => (
        <li key={key.base64}>{hasLinks ? <KeyLink value={key} /> : <KeyText value={key} wrap />}</li>
      ))}
      {keyCount > keys.length && <li class="muted">and {formatNumber(keyCount - keys.length)} more</li>}
    </ul>
  );
}

function close(): void {
  setParams({ id: undefined });
}

function confirmRevocation(lease: Lease): Promise<boolean> {
  const { keyCount } = lease;
  const hasDelays = lease.keys.some(({ text = '' }) => DELAY_KEY.test(text));
  const keys = formatCount(keyCount, 'key');
  const body =
    keyCount === 0 ? (
      <p>The lease has no keys. Its process cannot use it any more.</p>
    ) : (
      <>
        <p>
          Revoking deletes {keys}. {!lease.isOfKey && 'A process that holds a lock or a job with this lease loses it.'}
        </p>
        {(hasDelays || (lease.isOfKey && keyCount > lease.keys.length)) && (
          <Notice tone="warn" title={`Delayed jobs ${hasDelays ? 'will' : 'may'} start now.`}>
            Each key below a queue's <code>delays/</code> holds one job back. A job with pending parts goes on waiting
            for them. To cancel a job, remove it from its queue.
          </Notice>
        )}
        <Keys lease={lease} />
      </>
    );
  const action = keyCount === 0 ? 'Revoke the lease' : `Revoke and delete ${keys}`;
  return confirm({ title: 'Revoke this lease?', body, action, danger: true });
}

function LeasePanel({ id, onChange }: { readonly id: string; readonly onChange: () => Promise<void> }): VNode {
  const found = useCall('lease', { id }, POLLING);
  const shown = found.data?.lease;

  const revoke = async (lease: Lease): Promise<void> => {
    if (!(await confirmRevocation(lease))) return;
    await call('lease/revoke', { id, digest: lease.digest });
    toast('Lease revoked.');
    close();
    await onChange();
  };

  const samples = (): Record<string, string> => ({
    TypeScript: sampleProgram(
      `console.log(await store.leases.timeToLive(${id.replace(/^-?/, '$&0x')}n, { keys: true }));`,
    ),
    etcdctl: `etcdctl --endpoints ${endpoint()} lease timetolive --keys -- ${id}`,
  });
  const footer = shown && (
    <Button
      writes={{ keys: shown.keys }}
      disabled={shown.isLogout && 'This lease keeps a logged-out login from working again.'}
      icon="trash"
      onClick={() => revoke(shown)}
    >
      Revoke
    </Button>
  );

  return (
    <Panel
      title={<KeyText value={id} />}
      actions={shown && <CopyAsCode small samples={samples} />}
      footer={footer}
      onClose={close}
    >
      <Loaded resource={found}>
        {({ lease }) =>
          lease === undefined ? (
            <NothingFound title="There is no such lease">
              It may have ended, or it has keys that you may not read.
            </NothingFound>
          ) : (
            <>
              <PropertyList
                facts={{
                  'Ends in': <Countdown lease={lease} loadedAt={found.loadedAt} />,
                  'Time to live': formatLeft(lease.ttlMs),
                  Purpose: purposeOf(lease),
                  User: lease.user !== undefined && <KeyText value={lease.user} />,
                }}
              />
              <Section title="Keys" summary={lease.keyCount === 0 ? 'none' : formatNumber(lease.keyCount)}>
                <Keys lease={lease} hasLinks />
              </Section>
            </>
          )
        }
      </Loaded>
    </Panel>
  );
}

export function LeasesPage(): VNode {
  const { id } = route.value.params;
  const leases = useCall('leases', namesRequest(), LIST_POLLING);
  const total = leases.data?.total;

  const samples = {
    TypeScript: sampleProgram("await store.kv.put('sessions/anna', 'hello', { ttlMs: 60_000 });"),
    etcdctl: `etcdctl --endpoints ${endpoint()} lease grant 60`,
  };
  const nothing = (
    <NothingYet icon="lease" title="No leases" samples={samples}>
      A lease deletes its keys when its time is up, unless a process renews it.
    </NothingYet>
  );

  return (
    <Page
      title="Leases"
      summary={total ? formatNumber(total) : undefined}
      actions={<Filter label="Filter by key or id" />}
      panel={id && <LeasePanel key={id} id={id} onChange={leases.reload} />}
    >
      <Loaded resource={leases}>
        {(page) => (
          <Table
            label="Leases"
            columns={columnsOf(page.rows, leases.loadedAt)}
            rows={page.rows}
            rowKey={(row) => row.id}
            openKey={id}
            onOpen={(row) => setParams({ id: row.id })}
            empty={emptyStateOf('leases', nothing)}
            footer={pagerOf(page, 'oldest first')}
          />
        )}
      </Loaded>
    </Page>
  );
}
