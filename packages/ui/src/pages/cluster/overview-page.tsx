/** The Overview: the cluster's health in one sentence, its problems, its members, its load, and what has happened. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { connection } from '../../common/connection.js';
import { formatAge, formatCount, formatDuration, formatNumber } from '../../common/format.js';
import { events, HEALTH_LABELS, samples } from '../../common/overview.js';
import { navigate } from '../../common/route.js';
import { session } from '../../common/session.js';
import { Button, type Column, Page, Section, Table, Time } from '../../kit/index.js';
import type { MemberView, Overview, Problem } from '../../protocol/cluster.js';
import { Charts } from './charts.js';
import { Leaders } from './leaders.js';
import { Lag, MemberName, MemberState, Memory, Unknown, WithOverview } from './parts.js';
import { Problems } from './problems.js';
import { durationsIn, percentile, windowOf } from './rates.js';
import { Ring } from './ring.js';
import { healthSentence, nameOf } from './sentence.js';
import { WorkProblems } from './work-problems.js';

const EVENTS_SHOWN = 5;
/** Seconds over which the table's percentile of disk syncs is computed. An idle member syncs rarely. */
const SYNC_SECONDS = 60;

function Headline({ overview }: { readonly overview: Overview }): VNode {
  const { health, leaderships, revision, keys, leases, selfId } = overview;
  const { isUp } = connection.value;
  const facts = [
    leaderships.length > 0 && `Term ${leaderships.at(-1)?.term}`,
    `Revision ${formatNumber(revision)}`,
    keys !== undefined && formatCount(keys, 'key'),
    formatCount(leases, 'lease'),
  ];
  const word = HEALTH_LABELS[health.state];

  return (
    <div class="cluster-headline">
      <Ring overview={overview} />
      <div>
        <p class="sentence">
          <strong role="status" class={`toned ${isUp ? health.level : 'neutral'}`}>
            {isUp ? word : 'Unknown'}.
          </strong>{' '}
          {isUp
            ? healthSentence(overview)
            : `${nameOf(overview, selfId)}, which serves this page, has stopped reporting.${overview.members.length > 1 ? ' The state of the other members is unknown.' : ''}`}
        </p>
        <p class="facts-line muted">{facts.map((fact) => fact && <span key={fact}>{fact}</span>)}</p>
      </div>
    </div>
  );
}

const ROOT_ONLY_LOGIN_PROBLEM: Problem = {
  level: 'warn',
  title: 'only users with the root role can log in right now',
  remedy:
    'this member checks logins against its last known list of users. Existing sessions stay valid until they expire',
};

function problemsOf({ health, problems }: Overview): readonly Problem[] {
  return health.state === 'no-quorum' && session.value?.isAuthEnabled
    ? [...problems, ROOT_ONLY_LOGIN_PROBLEM]
    : problems;
}

function duration(ms: number | null | undefined): ComponentChildren {
  return typeof ms === 'number' ? formatDuration(ms) : <Unknown />;
}

function columnsOf({ selfId, members, leaderId }: Overview): readonly Column<MemberView>[] {
  const window = windowOf(samples.value, samples.value.length - 1, SYNC_SECONDS);
  const leader = members.find(({ id }) => id === leaderId);

  return [
    { title: 'Member', cell: (member) => <MemberName member={member} selfId={selfId} /> },
    { title: 'Role', cell: (member) => <MemberState member={member} /> },
    { title: 'Lag', kind: 'number', width: 144, cell: (member) => <Lag member={member} /> },
    {
      title: 'To the leader',
      kind: 'number',
      width: 112,
      needs: 'wide',
      cell: ({ figures }) => duration(leader && figures?.roundTripMs[leader.id]),
    },
    {
      title: 'Disk sync, p99',
      kind: 'number',
      width: 120,
      needs: 'wide',
      cell: ({ id }) => duration(percentile(durationsIn(window, 'syncSeconds', id), 0.99)),
    },
    {
      title: 'Running for',
      kind: 'number',
      width: 104,
      needs: 'wide',
      cell: ({ figures }) => (figures ? formatAge(figures.uptimeMs) : <Unknown />),
    },
    {
      title: 'Memory',
      kind: 'number',
      width: 248,
      needs: 'medium',
      cell: ({ figures }) => (figures ? <Memory figures={figures} /> : <Unknown />),
    },
  ];
}

function Events(): VNode {
  const [isAll, setAll] = useState(false);
  const all = events.value;
  const more = (
    <Button kind="quiet" small onClick={() => setAll(!isAll)}>
      {isAll ? 'Show fewer' : `Show all ${all.length}`}
    </Button>
  );

  return (
    <Section title="Events" actions={all.length > EVENTS_SHOWN && more}>
      <ol class="cluster-events card">
        {all.slice(0, isAll ? undefined : EVENTS_SHOWN).map(({ key, level, text, atMs }) => (
          <li key={key}>
            <span class={`status ${level === 'warn' ? 'warn' : 'neutral'}`}>
              {level === 'warn' && <span class="unseen">Warning</span>}
            </span>
            <span class="grow">{text}</span>
            <span class="label">
              <Time at={atMs} />
            </span>
          </li>
        ))}
        {all.length === 0 && <li class="muted">Nothing has happened yet.</li>}
      </ol>
    </Section>
  );
}

function Content({ overview }: { readonly overview: Overview }): VNode {
  const hasLeader = overview.health.state !== 'electing' && overview.health.state !== 'no-quorum';
  const elections = overview.leaderships.length;

  return (
    <div class={connection.value.isUp ? 'cluster-overview' : 'cluster-overview stale'}>
      <Headline overview={overview} />
      {connection.value.isUp && <Problems overview={overview} problems={problemsOf(overview)} />}
      {hasLeader && <WorkProblems />}
      <Table
        label="Members"
        columns={columnsOf(overview)}
        rows={overview.members}
        rowKey={({ id }) => id}
        onOpen={({ id }) => navigate('members', { member: id })}
      />
      <Charts />
      <div class="cluster-past">
        <Section title="Leaders" summary={elections > 0 && formatCount(elections, 'election')}>
          <Leaders overview={overview} />
        </Section>
        <Events />
      </div>
    </div>
  );
}

export function OverviewPage(): VNode {
  return (
    <Page title="Overview">
      <WithOverview>{(overview) => <Content overview={overview} />}</WithOverview>
    </Page>
  );
}
