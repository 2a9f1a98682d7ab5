/** The list of schedules, and a panel with one schedule's runs. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { formatCount, formatDuration, formatTime } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import { useCall } from '../../common/resource.js';
import { route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import { shellQuote } from '../../common/text.js';
import {
  Button,
  type Column,
  CopyAsCode,
  KeyText,
  Loaded,
  NothingFound,
  NothingYet,
  Notice,
  Page,
  Panel,
  Pill,
  PropertyList,
  Section,
  Status,
  Table,
  Time,
  toast,
} from '../../kit/index.js';
import type { Run, Schedule } from '../../protocol/work.js';
import {
  ErrorText,
  emptyStateOf,
  Filter,
  LIST_POLLING,
  namesRequest,
  POLLING,
  pagerOf,
  sampleProgram,
  summaryOf,
  timeWidth,
} from './parts.js';
import { usePauseToggle } from './pause-toggle.js';
import { factsOfPlan, nextRunTitle, When } from './plan.js';
import { randomId, withSameGuard } from './same-guard.js';

/** Number of runs that a schedule records. */
const RUNS_SHOWN = 10;
/** Number of processes that the panel names. */
const PROCESSES_MAX = 20;

function resultOf({ attempt, error }: Run): string {
  if (attempt === 0) return 'Missed';
  return error === undefined ? 'Done' : 'Failed';
}

/** A missed run has never started, so it is shown at its planned time. */
function timeOf(run: Run): number | undefined {
  return run.attempt === 0 ? run.plannedAt : run.startedAt;
}

function State({ schedule }: { readonly schedule: Schedule }): VNode {
  const { running, interrupted, paused, missedAt, triggeredAt, pattern, processes, runs } = schedule;
  if (!isLive.value) return <Status>Unknown</Status>;
  if (schedule.problem !== undefined) return <Pill tone="bad">Bad record</Pill>;
  if (running) return <Status tone="accent">Running</Status>;
  if (interrupted) return <Pill tone="warn">Interrupted</Pill>;
  if (missedAt !== undefined) return <Pill tone="bad">Overdue</Pill>;
  if (pattern === undefined) return <Status>Unknown</Status>;
  if (triggeredAt !== undefined && processes.length > 0) return <Status tone="accent">Starting</Status>;
  if (paused) return <Pill>Paused</Pill>;
  if (processes.length === 0) return <Pill tone="warn">No processes</Pill>;
  return runs[0]?.error === undefined ? (
    <Status tone="ok">On time</Status>
  ) : (
    <Pill tone="bad">{resultOf(runs[0])}</Pill>
  );
}

/** The last runs, oldest first. A failure's mark is taller, so that it differs by more than its colour. */
function RunHistoryBars({ runs }: { readonly runs: readonly Run[] }): VNode {
  const failed = runs.filter(({ error }) => error !== undefined).length;
  const slots = Array.from({ length: RUNS_SHOWN }, (_, at) => runs[RUNS_SHOWN - 1 - at]);
  return (
    <span class="schedule-marks" role="img" aria-label={`${formatCount(runs.length, 'run')}, ${failed} failed`}>
      {slots.map((run) =>
        run === undefined ? (
          <span />
        ) : (
          <span
            class={run.error === undefined ? 'ok' : 'bad'}
            title={`${formatTime(timeOf(run) ?? 0)}\n${run.error ?? 'Done'}`}
          />
        ),
      )}
    </span>
  );
}

const NONE = <span class="muted">–</span>;

/** Shows the overdue time if there is one, because without a process the next run will be missed too. */
function NextRun({ schedule: { nextAt, missedAt } }: { readonly schedule: Schedule }): VNode {
  if (missedAt !== undefined) {
    return (
      <span class="toned bad">
        due <Time at={missedAt} />
      </span>
    );
  }
  return nextAt === undefined ? NONE : <Time at={nextAt} />;
}

function columnsOf(): readonly Column<Schedule>[] {
  return [
    { title: 'Schedule', cell: ({ name }) => <KeyText value={name} /> },
    { title: 'State', width: 120, cell: (schedule) => <State schedule={schedule} /> },
    { title: 'When', needs: 'medium', cell: (schedule) => <When plan={schedule} /> },
    {
      title: nextRunTitle(),
      width: timeWidth() + 28,
      needs: 'medium',
      cell: (schedule) => <NextRun schedule={schedule} />,
    },
    { title: 'Last ten runs', width: 112, needs: 'wide', cell: ({ runs }) => <RunHistoryBars runs={runs} /> },
  ];
}

function Problem({ schedule }: { readonly schedule: Schedule }): VNode | null {
  const { missedAt, interrupted, processes, pattern, problem } = schedule;
  if (problem !== undefined) {
    return (
      <Notice tone="bad" title="A stored record is invalid.">
        {problem}
      </Notice>
    );
  }

  if (pattern === undefined) {
    return (
      <Notice>
        No process has registered this schedule, so its pattern is unknown, and it cannot be run or paused from here.
      </Notice>
    );
  }

  if (processes.length > 0) return null;
  const title = interrupted ? (
    'A run was interrupted and is waiting to be retried.'
  ) : missedAt === undefined ? (
    'No process is running this schedule.'
  ) : (
    <>
      The run that was due <Time at={missedAt} /> has not happened.
    </>
  );

  return (
    <Notice tone={missedAt === undefined ? 'warn' : 'bad'} title={title}>
      Start a process that calls <code>schedule()</code> with this name.
    </Notice>
  );
}

function RunItem({ run, isRunning }: { readonly run: Run; readonly isRunning?: boolean }): VNode {
  const at = timeOf(run);
  const { durationMs, process, triggered, attempt = 1, error } = run;
  const notes = [
    durationMs !== undefined && formatDuration(durationMs),
    triggered && 'on request',
    attempt > 1 && `attempt ${attempt}`,
  ];

  return (
    <li>
      <div class="row schedule-run">
        <Status tone={isRunning ? 'accent' : error === undefined ? 'ok' : 'bad'}>
          {isRunning ? 'Running' : resultOf(run)}
        </Status>
        {at !== undefined && <Time at={at} />}
        <span class="muted grow">{notes.filter(Boolean).join(' · ')}</span>
        <KeyText value={process} />
      </div>
      {error !== undefined && <ErrorText text={error} />}
    </li>
  );
}

function Details({ schedule }: { readonly schedule: Schedule }): VNode {
  const { pattern, nextAt, triggeredAt, running, runs, processes } = schedule;

  return (
    <>
      <Problem schedule={schedule} />
      <PropertyList
        facts={{
          State: <State schedule={schedule} />,
          ...factsOfPlan(schedule, nextAt && (schedule.missedAt ?? nextAt), <NextRun schedule={schedule} />),
          'Run requested': triggeredAt !== undefined && <Time at={triggeredAt} />,
          Processes: processes.length > 0 && (
            <ul class="work-names">
              {processes.slice(0, PROCESSES_MAX).map((one) => (
                <li>
                  <KeyText value={one.process} wrap />
                  {one.pattern !== pattern && (
                    <>
                      {' '}
                      <Pill tone="warn">Other pattern: {one.pattern}</Pill>
                    </>
                  )}
                </li>
              ))}
              {processes.length > PROCESSES_MAX && <li class="muted">and {processes.length - PROCESSES_MAX} more</li>}
            </ul>
          ),
        }}
      />
      <Section
        title="Last runs"
        summary={!running && runs.length === 0 && 'none yet'}
        actions={<RunHistoryBars runs={runs} />}
      >
        <ol class="work-list">
          {running && <RunItem run={running} isRunning />}
          {runs.map((run) => (
            <RunItem run={run} />
          ))}
        </ol>
      </Section>
    </>
  );
}

function SchedulePanel({ name, onChange }: { readonly name: string; readonly onChange: () => Promise<void> }): VNode {
  const found = useCall('schedule', { name }, POLLING);
  const shown = found.data?.schedule;

  const reload = (): Promise<unknown> => Promise.all([found.reload(), onChange()]);
  const toggle = usePauseToggle(
    'Schedule',
    shown?.paused,
    (change) => call('schedule/change', { name, change }),
    reload,
  );

  const trigger = async (): Promise<void> => {
    const { isRepeat } = await withSameGuard(['trigger', name], randomId(), (once) =>
      call('schedule/trigger', { name, once }),
    );
    const requested = shown?.processes.length
      ? 'Run requested.'
      : 'Run requested. It will start when a process is available.';
    toast(isRepeat ? 'The earlier request had arrived, so this one has started no second run.' : requested);
    await reload();
  };

  const samples = (): Record<string, string> => ({
    TypeScript: sampleProgram(`await store.scheduled(${JSON.stringify(name)}).trigger();`),
    quorate: `quorate schedule trigger --endpoint ${endpoint()} -- ${shellQuote(name)}`,
  });
  const writes = { some: `quorate/schedules/${name}/` };
  const footer = shown?.pattern !== undefined && (
    <>
      <Button writes={writes} kind="primary" icon="bolt" onClick={trigger}>
        Run now
      </Button>
      <Button writes={writes} icon={shown.paused ? 'play' : 'pause'} onClick={toggle}>
        {shown.paused ? 'Resume' : 'Pause'}
      </Button>
    </>
  );

  return (
    <Panel
      title={<KeyText value={name} />}
      actions={<CopyAsCode small samples={samples} />}
      footer={footer}
      onClose={() => setParams({ name: undefined })}
    >
      <Loaded resource={found}>
        {({ schedule }) =>
          schedule ? <Details schedule={schedule} /> : <NothingFound title="There is no schedule with this name" />
        }
      </Loaded>
    </Panel>
  );
}

export function SchedulesPage(): VNode {
  const { name } = route.value.params;
  const schedules = useCall('schedules', namesRequest(), LIST_POLLING);
  const summary = summaryOf(schedules.data, {
    overdue: ({ missedAt }) => missedAt !== undefined,
    'whose last run failed': ({ runs }) => runs[0]?.error !== undefined && runs[0].attempt !== 0,
    'missed the last run': ({ runs }) => runs[0]?.attempt === 0,
    paused: ({ paused }) => paused,
  });

  const code = sampleProgram("await store.schedule('report', '0 3 * * *', () => console.log('03:00'));");
  const nothing = (
    <NothingYet icon="schedule" title="No schedules yet" samples={{ TypeScript: code }}>
      A schedule runs a function at set times, in one of the processes that take part.
    </NothingYet>
  );

  return (
    <Page
      title="Schedules"
      summary={summary}
      actions={<Filter label="Filter schedules" />}
      panel={name && <SchedulePanel key={name} name={name} onChange={schedules.reload} />}
    >
      <Loaded resource={schedules}>
        {(page) => (
          <Table
            label="Schedules"
            columns={columnsOf()}
            rows={page.rows}
            rowKey={(row) => row.name}
            openKey={name}
            onOpen={(row) => setParams({ name: row.name })}
            empty={emptyStateOf('schedules', nothing)}
            footer={pagerOf(page)}
          />
        )}
      </Loaded>
    </Page>
  );
}
