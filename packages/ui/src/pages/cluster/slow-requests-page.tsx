/** Slow requests: the latest of all members, with their callers and the time of each phase. */
import type { VNode } from 'preact';
import { formatCount, formatDuration, formatSize } from '../../common/format.js';
import { overview as latest, samples, slowRequests } from '../../common/overview.js';
import { route, setParams } from '../../common/route.js';
import {
  AllDone,
  type Column,
  KeyText,
  Meter,
  NothingYet,
  Notice,
  Page,
  Panel,
  PropertyList,
  Section,
  Table,
  Time,
} from '../../kit/index.js';
import type { Overview } from '../../protocol/cluster.js';
import type { Phase, SlowRequestView } from '../../protocol/operations.js';
import { AwaitingStream, WithOverview } from './parts.js';
import { Problems } from './problems.js';
import { nameOf } from './sentence.js';

const PHASES: Readonly<Record<Phase, { readonly name: string; readonly meaning: string }>> = {
  wait: {
    name: 'Waiting',
    meaning: 'Time spent waiting for the request body, a password check, a leader, or a busy member.',
  },
  disk: { name: 'Disk', meaning: "Time spent writing the log to the member's own disk." },
  replication: {
    name: 'Replication',
    meaning: 'Time spent waiting for a majority to store the write or confirm the read.',
  },
  apply: { name: 'Applying', meaning: 'Time spent reading or changing the store, including applying earlier writes.' },
  response: { name: 'Response', meaning: "A long response is sent at the client's pace." },
};

function When({ request }: { readonly request: SlowRequestView }): VNode {
  return <Time at={(samples.value.at(-1)?.atMs ?? Date.now()) - request.agoMs} />;
}

function columnsOf(overview: Overview): readonly Column<SlowRequestView>[] {
  return [
    { title: 'When', width: 96, cell: (request) => <When request={request} /> },
    {
      title: 'Request',
      cell: ({ method, key, isKeyCut }) => (
        <span class="row">
          <span>{method}</span>
          {key !== undefined && <KeyText value={isKeyCut ? `${key}…` : key} />}
        </span>
      ),
    },
    { title: 'Caller', width: 168, needs: 'medium', cell: ({ user, address }) => <KeyText value={user ?? address} /> },
    {
      title: 'Member',
      width: 112,
      needs: 'wide',
      cell: ({ memberId }) => <KeyText value={nameOf(overview, memberId)} />,
    },
    { title: 'Result', width: 160, needs: 'wide', cell: ({ outcome }) => outcome },
    { title: 'Mostly', width: 104, needs: 'medium', cell: ({ longestPhase }) => PHASES[longestPhase].name },
    { title: 'Took', kind: 'number', width: 80, cell: ({ milliseconds }) => formatDuration(milliseconds) },
  ];
}

function Details({ overview, request }: { readonly overview: Overview; readonly request: SlowRequestView }): VNode {
  const { method, key, user, address, protocol, outcome, milliseconds, phases, longestPhase } = request;
  const bars = (Object.keys(PHASES) as Phase[]).map((phase) => [
    PHASES[phase].name,
    <span key={phase} class="cluster-phase">
      <Meter
        label={`${Math.round((100 * phases[phase]) / milliseconds)} %`}
        max={milliseconds}
        parts={[{ value: phases[phase] }]}
      />
      <span>{formatDuration(phases[phase])}</span>
    </span>,
  ]);

  return (
    <Panel title={method} onClose={() => setParams({ request: undefined })}>
      <PropertyList
        facts={{
          Ended: <When request={request} />,
          [request.isKeyCut ? 'Start of the key' : 'Key']: key !== undefined && <KeyText value={key} wrap />,
          User: user !== undefined && <KeyText value={user} wrap />,
          Client: <KeyText value={address} wrap />,
          Member: <KeyText value={nameOf(overview, request.memberId)} />,
          Protocol: protocol,
          Result: outcome,
          Request: formatSize(request.requestBytes),
          Response: formatSize(request.responseBytes),
        }}
      />
      <Section title="Phases" summary={formatDuration(milliseconds)}>
        <PropertyList facts={Object.fromEntries(bars)} />
        <p class="muted">{PHASES[longestPhase].meaning}</p>
      </Section>
    </Panel>
  );
}

function List({ overview }: { readonly overview: Overview }): VNode {
  const rows = slowRequests.value;
  if (rows === undefined) return <AwaitingStream />;
  if (rows === 'denied') {
    return (
      <NothingYet icon="lock" title="Viewing this list requires the monitor permission">
        The list names other users' keys and addresses. The role root has that permission.
      </NothingYet>
    );
  }

  return (
    <Table
      label="Slow requests"
      columns={columnsOf(overview)}
      rows={rows}
      rowKey={({ id }) => id}
      openKey={route.value.params['request']}
      onOpen={({ id }) => setParams({ request: id })}
      empty={
        <AllDone title="No request has been slow">
          A request from the network is slow from <code>QUORATE_SLOW_REQUEST</code> on, which is 300 ms by default.
        </AllDone>
      }
      footer="Each member remembers its latest slow requests until it restarts."
    />
  );
}

function Content({ overview }: { readonly overview: Overview }): VNode {
  const missing = overview.members.filter(({ figures, contact }) => figures === undefined && contact !== 'asked');
  return (
    <>
      <Problems overview={overview} />
      {missing.length > 0 && (
        <Notice tone="warn">
          There is no report from {missing.map(({ name }) => name).join(', ')}, so this list may be incomplete.
        </Notice>
      )}
      <List overview={overview} />
    </>
  );
}

export function SlowRequestsPage(): VNode {
  const rows = typeof slowRequests.value === 'object' ? slowRequests.value : [];
  const request = rows.find(({ id }) => id === route.value.params['request']);
  return (
    <Page
      title="Slow requests"
      summary={rows.length > 0 && formatCount(rows.length, 'request')}
      panel={request && latest.value && <Details overview={latest.value} request={request} />}
    >
      <WithOverview>{(overview) => <Content overview={overview} />}</WithOverview>
    </Page>
  );
}
