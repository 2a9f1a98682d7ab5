/** One queue: its jobs by state, and its workers. */
import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { call, type PageResponseOf } from '../../common/calls.js';
import { formatNumber, formatSetting } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import { shellQuote } from '../../common/text.js';
import {
  AllDone,
  Button,
  type Column,
  CopyAsCode,
  Escaped,
  KeyText,
  Loaded,
  NothingFound,
  Page,
  SearchInput,
  Section,
  Table,
  Tabs,
  Time,
} from '../../kit/index.js';
import type { Job, JobState, QueueRow, Worker } from '../../protocol/work.js';
import { AddJob, ListActions } from './job-changes.js';
import { JobPanel } from './job-panel.js';
import { ErrorLine, LIST_POLLING, namesRequest, POLLING, pagerOf, sampleProgram, timeWidth } from './parts.js';
import { usePauseToggle } from './pause-toggle.js';
import { Groups } from './queue-groups.js';
import { REPEATS_LIST, RepeatPanel, Repeats } from './queue-repeats.js';
import { OldestAge, QueueState, STATE_LABELS, STATES } from './queue-state.js';
import { OverdueRepeats, WhyJobsWait } from './why-jobs-wait.js';

const TABS: readonly JobState[] = [...STATES, 'done'];

function timeColumn<Row>(title: string, timeOf: (row: Row) => number | undefined): Column<Row> {
  const cell = (row: Row): VNode | undefined => {
    const at = timeOf(row);
    return at === undefined ? undefined : <Time at={at} />;
  };
  return { title, kind: 'number', width: timeWidth(), needs: 'medium', cell };
}

const VALUE: Column<Job> = {
  title: 'Value',
  cell: ({ json }) => (
    <span class="mono muted">
      <Escaped value={json} />
    </span>
  ),
};
const ERROR: Column<Job> = { title: 'Error', cell: ({ error }) => <ErrorLine text={error} /> };
const WORKER: Column<Job> = { title: 'Worker', cell: ({ process = '' }) => <KeyText value={process} /> };
const RESULT: Column<Job> = {
  title: 'Result',
  cell: (job) =>
    job.result ? (
      <span class="mono">
        <Escaped value={job.result.json} />
      </span>
    ) : (
      ERROR.cell(job)
    ),
};
const GROUP: Column<Job> = {
  title: 'Group',
  width: 140,
  needs: 'medium',
  cell: ({ group }) => group && <KeyText value={group} />,
};
const PRIORITY: Column<Job> = {
  title: 'Priority',
  kind: 'number',
  width: 84,
  needs: 'medium',
  cell: ({ priority }) => formatNumber(priority),
};

function jobColumns(state: JobState, jobs: readonly Job[]): readonly Column<Job>[] {
  // Narrow the column if the ids are short, to leave more space for errors and values.
  const isShort = jobs.every(({ id }) => id.length <= 18);
  const id: Column<Job> = { title: 'Job', ...(isShort && { width: 164 }), cell: (job) => <KeyText value={job.id} /> };
  const names = jobs.some((job) => job.group !== undefined) ? [id, GROUP] : [id];
  const added = timeColumn<Job>('Added', (job) => job.addedAt);

  if (state === 'failed') {
    return [...names, ERROR, { ...VALUE, needs: 'wide' }, timeColumn('Failed', (job) => job.failedAt)];
  }
  if (state === 'done') {
    return [...names, RESULT, { ...VALUE, needs: 'wide' }, timeColumn('Finished', (job) => job.doneAt)];
  }
  if (state === 'running') return [...names, { ...VALUE, needs: 'wide' }, WORKER, added];
  if (state === 'delayed') {
    const details: readonly Column<Job>[] = jobs.some((job) => job.error !== undefined || job.waitsForParts)
      ? [
          { title: 'Reason', cell: (job) => (job.waitsForParts ? 'Waits for its parts' : ERROR.cell(job)) },
          { ...VALUE, needs: 'wide' },
        ]
      : [VALUE];
    return [...names, ...details, timeColumn('Due', (job) => job.dueAt)];
  }
  return [...names, VALUE, ...(jobs.some((job) => job.priority !== 0) ? [PRIORITY] : []), added];
}

const RATE_LIMIT: Column<Worker> = {
  title: 'Rate limit',
  kind: 'number',
  width: 132,
  cell: ({ rateLimit }) =>
    rateLimit ? `${formatNumber(rateLimit.count)} per ${formatSetting(rateLimit.perMs)}` : 'None',
};
const KEEPS_DONE: Column<Worker> = {
  title: 'Keeps results',
  kind: 'number',
  width: 112,
  needs: 'wide',
  cell: ({ keepDoneMs }) => (keepDoneMs ? formatSetting(keepDoneMs) : 'No'),
};

function workerColumns(workers: readonly Worker[]): readonly Column<Worker>[] {
  return [
    { title: 'Process', cell: ({ process }) => <KeyText value={process} /> },
    { title: 'Jobs at a time', kind: 'number', width: 120, cell: ({ parallel }) => formatNumber(parallel) },
    { title: 'Attempts', kind: 'number', width: 96, needs: 'medium', cell: ({ attempts }) => formatNumber(attempts) },
    ...(workers.some((worker) => worker.rateLimit) ? [RATE_LIMIT] : []),
    ...(workers.some((worker) => worker.keepDoneMs) ? [KEEPS_DONE] : []),
    timeColumn('Started', (worker) => worker.startedAt),
  ];
}

function FindJob({ queue }: { readonly queue: string }): VNode {
  const [id, setId] = useState('');
  const open = async (event: Event): Promise<void> => {
    event.preventDefault();
    // A pasted id often brings a space with it, but an id may also have one.
    const isAsTyped = id === id.trim() || (await call('job', { queue, id }).catch(() => undefined))?.job !== undefined;
    if (id !== '') setParams({ job: isAsTyped ? id : id.trim() });
  };
  return (
    <form onSubmit={(event) => void open(event)}>
      <SearchInput label="Open a job by its id" value={id} onInput={setId} />
    </form>
  );
}

function setGroup(group: string): void {
  setParams({ group: group || undefined, after: undefined }, { replace: true });
}

function Filters({ queue }: { readonly queue: string }): VNode {
  // A pasted name often brings a space with it. A typed space stays, because a group may have one.
  const trimPasted = ({ inputType, target }: InputEvent): void => {
    if (inputType === 'insertFromPaste') setGroup((target as HTMLInputElement).value.trim());
  };
  return (
    <div class="row">
      <FindJob queue={queue} />
      <div onInput={trimPasted}>
        <SearchInput label="Show one group" value={route.value.params.group ?? ''} onInput={setGroup} isSecond />
      </div>
    </div>
  );
}

function samplesOf(name: string, state: JobState, group: string | undefined): Record<string, string> {
  const [option, flag] =
    group === undefined ? ['', ''] : [`, group: ${JSON.stringify(group)}`, ` --group ${shellQuote(group)}`];
  return {
    TypeScript: sampleProgram(
      `for await (const job of store.queue(${JSON.stringify(name)}).jobs({ state: '${state}'${option} })) console.log(job);`,
    ),
    quorate: `quorate queue jobs --state ${state}${flag} --endpoint ${endpoint()} -- ${shellQuote(name)}`,
  };
}

function StateTabs({ counts, state }: { readonly counts: QueueRow; readonly state: JobState }): VNode {
  // Most queues keep no finished job, and "Done 0" would suggest that none has finished.
  const tabs = counts.done || state === 'done' ? TABS : STATES;
  return (
    <Tabs
      label="State of the jobs"
      options={tabs.map((value) => ({
        value,
        label: STATE_LABELS[value],
        count: counts[value] ?? 0,
        tone: value === 'failed' && counts.failed > 0 ? 'bad' : undefined,
      }))}
      value={state}
      onChange={(value) => setParams({ state: value, after: undefined })}
    />
  );
}

function Workers({ workers, count }: { readonly workers: readonly Worker[]; readonly count: number }): VNode {
  return (
    <Section
      title="Workers"
      summary={count > workers.length && `the first ${workers.length} of ${formatNumber(count)}`}
    >
      <Table
        label="Workers"
        columns={workerColumns(workers)}
        rows={workers}
        rowKey={(worker) => String(workers.indexOf(worker))}
      />
    </Section>
  );
}

function Summary({ queue }: { readonly queue: QueueRow }): VNode {
  return (
    <span class="row">
      <QueueState queue={queue} />
      {queue.oldest && (
        <span>
          · The oldest ready job has waited <OldestAge queue={queue} />
        </span>
      )}
    </span>
  );
}

const UNKNOWN_QUEUE = (
  <NothingFound title="There is no queue with this name">A queue appears with its first job or worker.</NothingFound>
);

export function QueueView({ name }: { readonly name: string }): VNode {
  const { params } = route.value;
  const [isAdding, setAdding] = useState(false);
  const details = useCall('queue', { name }, POLLING);
  const queue = details.data?.isUnknown ? undefined : details.data?.queue;
  const workers = details.data?.workers ?? [];

  const state = TABS.find((one) => one === params.state) ?? (queue && (TABS.find((one) => queue[one]) ?? 'waiting'));
  // Store the initial tab in the URL. The selected tab would otherwise change with the job counts.
  useEffect(() => {
    if (state !== undefined && state !== params.state) setParams({ state }, { replace: true });
  }, [state, params.state]);

  const group = params.group || undefined;
  const jobs = useCall('jobs', state && { queue: name, state, group, after: params.after }, POLLING);
  const groups = useCall('queue/groups', { name }, LIST_POLLING);
  const repeats = useCall('repeats', { queue: name, ...namesRequest(REPEATS_LIST) }, LIST_POLLING);
  const path = useMemo(() => [{ label: <KeyText value={name} /> }], [name]);

  const reload = (): Promise<unknown> =>
    Promise.all([details.reload(), jobs.reload(), groups.reload(), repeats.reload()]);
  const toggle = usePauseToggle('Queue', queue?.paused, (change) => call('queue/change', { name, change }), reload);

  const summary = queue && <Summary queue={queue} />;
  const writes = { some: `${name}/` };
  const actions = queue && state && (
    <>
      <CopyAsCode samples={() => samplesOf(name, state, group)} />
      <Button writes={writes} icon={queue.paused ? 'play' : 'pause'} onClick={toggle}>
        {queue.paused ? 'Resume' : 'Pause'}
      </Button>
      <Button writes={writes} icon="plus" onClick={() => setAdding(true)}>
        Add job
      </Button>
    </>
  );
  const panel = params.job ? (
    <JobPanel key={params.job} queue={name} id={params.job} counts={queue} workers={workers} onChange={reload} />
  ) : (
    params.repeat && <RepeatPanel key={params.repeat} queue={name} id={params.repeat} onChange={reload} />
  );

  return (
    <Page title={<KeyText value={name} />} path={path} summary={summary} actions={actions} panel={panel}>
      <Loaded resource={details}>
        {({ queue: counts, isUnknown, revision }) =>
          isUnknown || !state ? (
            UNKNOWN_QUEUE
          ) : (
            <>
              <WhyJobsWait queue={counts} workers={workers} groups={groups.data?.rows ?? []} />
              <OverdueRepeats queue={counts} workers={workers} count={repeats.data?.counts.overdue ?? 0} />
              <StateTabs counts={counts} state={state} />
              <div class="work-tools row">
                <Filters queue={name} />
                <ListActions
                  queue={name}
                  state={state}
                  group={group}
                  count={group === undefined ? counts.failed : Number(Boolean(jobs.data?.rows[0] ?? jobs.data?.next))}
                  seenRevision={revision}
                  onChange={reload}
                />
              </div>
              <Loaded resource={jobs}>{(page) => <Jobs state={state} page={page} />}</Loaded>
              {repeats.data && <Repeats page={repeats.data} />}
              {groups.data && <Groups groups={groups.data} />}
              {workers.length > 0 && <Workers workers={workers} count={counts.workers} />}
            </>
          )
        }
      </Loaded>
      {isAdding && <AddJob queue={name} onAdded={reload} onClose={() => setAdding(false)} />}
    </Page>
  );
}

function Jobs({ state, page }: { readonly state: JobState; readonly page: PageResponseOf<'jobs'> }): VNode {
  const { job, group, after } = route.value.params;
  const isWhole = after === undefined && page.next === undefined;
  const further = (
    <Button onClick={() => setParams({ after: page.next })}>
      {page.next === undefined ? 'First page' : 'Look further'}
    </Button>
  );

  return (
    <Table
      label={`${STATE_LABELS[state]} jobs`}
      columns={jobColumns(state, page.rows)}
      rows={page.rows}
      rowKey={({ id }) => id}
      openKey={job}
      onOpen={({ id }) => setParams({ job: id, repeat: undefined })}
      empty={
        isWhole && group ? (
          <NothingFound title={`No ${state} jobs in this group`} onClear={() => setGroup('')} />
        ) : isWhole ? (
          <AllDone title={state === 'done' ? 'No finished jobs are kept' : `No ${state} jobs`} />
        ) : (
          <NothingFound title={`No ${state} jobs in this part of the queue`} actions={further} />
        )
      }
      footer={pagerOf(page, page.order === 'id' ? 'in the order of their ids' : undefined)}
    />
  );
}
