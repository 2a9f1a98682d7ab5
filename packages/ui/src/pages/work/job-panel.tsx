/** One job: its value, its result, its last error and its attempts. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { formatCount, formatNumber, formatSize } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import { useCall } from '../../common/resource.js';
import { href, setParams } from '../../common/route.js';
import {
  AllDone,
  Button,
  Code,
  type Column,
  CopyButton,
  confirm,
  KeyText,
  Loaded,
  Panel,
  PropertyList,
  Section,
  Status,
  Table,
  Time,
  toast,
} from '../../kit/index.js';
import type { Job, JobChange, JobParts, JobText, PartRow, QueueRow, Worker } from '../../protocol/work.js';
import { Countdown, ErrorText, POLLING } from './parts.js';
import { STATE_LABELS, TONES } from './queue-state.js';
import { withSameGuard } from './same-guard.js';
import { obstacleOf } from './why-jobs-wait.js';

/** Maximum number of a value's characters that are rendered. More would make the panel slow. */
const RENDERED_CHARS_MAX = 20_000;
const SUCCESS_MESSAGES: Readonly<Record<JobChange, string>> = {
  retry: 'The job is back in the queue.',
  promote: 'The delay has ended.',
  remove: 'Job removed.',
};

function indented(json: string): string {
  try {
    return JSON.stringify(JSON.parse(json), undefined, 2);
  } catch {
    // The member does not parse a long value, which may be wrong or nested too deeply.
    return json;
  }
}

function Json({ title, json, bytes }: JobText & { readonly title: string }): VNode {
  const text = useMemo(() => (json.length > RENDERED_CHARS_MAX ? json : indented(json)), [json]);
  const isCut = text.length > RENDERED_CHARS_MAX;
  return (
    <Section
      title={title}
      summary={isCut ? `the beginning of ${formatSize(bytes)}` : formatSize(bytes)}
      actions={isCut && <CopyButton text={json} label={`Copy the whole ${title.toLowerCase()}`} />}
    >
      <Code text={isCut ? `${text.slice(0, RENDERED_CHARS_MAX)}…` : text} />
    </Section>
  );
}

/** Formats the attempt count. A job without its own `attempts` limit has that of the worker that takes it. */
function attemptsOf({ state, failures, attempts }: Job, workers: readonly Worker[]): Record<string, string> {
  if (state === 'failed' || state === 'done') return { 'Failed attempts': formatNumber(failures) };
  const limits = new Set(workers.map((worker) => worker.attempts));
  const limit = attempts ?? (limits.size === 1 ? workers[0]?.attempts : undefined);
  const attempt = `${formatNumber(failures + 1)}${limit === undefined ? '' : ` of ${formatNumber(limit)}`}`;
  return { [state === 'running' ? 'Attempt' : 'Next attempt']: attempt };
}

function JobLink({ queue, id }: Pick<PartRow, 'queue' | 'id'>): VNode {
  return (
    <a href={href('queues', { name: queue, job: id })} title={`In the queue ${queue}`}>
      <KeyText value={id} />
    </a>
  );
}

const PART_STATES = {
  pending: <Status>Pending</Status>,
  done: <Status tone="ok">Done</Status>,
  failed: <Status tone="bad">Failed</Status>,
  removed: <Status tone="warn">Removed</Status>,
} as const;
const PART_COLUMNS: readonly Column<PartRow>[] = [
  { title: 'Part', cell: (part) => <JobLink {...part} /> },
  { title: 'State', width: 104, cell: ({ state }) => PART_STATES[state] },
  { title: 'Error', cell: ({ error }) => <span title={error}>{error}</span> },
];

function Parts({ parts: { rows }, count }: { readonly parts: JobParts; readonly count: number }): VNode {
  return (
    <Section title="Parts" summary={count > rows.length ? `${rows.length} of ${formatNumber(count)}` : undefined}>
      <Table
        label="Parts"
        columns={PART_COLUMNS.slice(0, rows.some(({ error }) => error) ? 3 : 2)}
        rows={rows}
        rowKey={({ queue, id }) => `${queue}/jobs/${id}`}
      />
    </Section>
  );
}

function Details(props: {
  readonly job: Job;
  readonly parts: JobParts | undefined;
  readonly workers: readonly Worker[];
  readonly countdown: VNode | undefined;
  readonly obstacle: string | undefined;
}): VNode {
  const { job, parts, workers, countdown, obstacle } = props;

  return (
    <>
      <PropertyList
        facts={{
          State: isLive.value ? (
            <Status tone={TONES[job.state]}>{STATE_LABELS[job.state]}</Status>
          ) : (
            <Status>Unknown</Status>
          ),
          'Waits for': (job.state === 'waiting' || job.waitsForParts) && obstacle,
          'Part of': job.parent && <JobLink {...job.parent} />,
          ...attemptsOf(job, workers),
          Group: job.group !== undefined && <KeyText value={job.group} wrap />,
          Priority: job.priority !== 0 && formatNumber(job.priority),
          Planned: job.plannedAt !== undefined && <Time at={job.plannedAt} />,
          Added: job.addedAt !== undefined && <Time at={job.addedAt} />,
          'Last failure': job.failedAt !== undefined && <Time at={job.failedAt} />,
          Finished: job.doneAt !== undefined && <Time at={job.doneAt} />,
          Due: job.dueAt !== undefined && <Time at={job.dueAt} />,
          Worker: job.process !== undefined && <KeyText value={job.process} />,
          Lease: countdown,
        }}
      />
      {job.error !== undefined && (
        <Section title={job.state === 'done' ? 'The result was not kept' : 'Last error'}>
          <ErrorText text={job.error} />
        </Section>
      )}
      {job.result && <Json title="Result" {...job.result} />}
      <Json title="Value" json={job.json} bytes={job.bytes} />
      {parts && <Parts parts={parts} count={job.parts ?? 0} />}
      {job.stack !== undefined && (
        <Section title="Stack trace">
          <Code text={job.stack} />
        </Section>
      )}
    </>
  );
}

function pendingPartsOf(pending: number, total: number): string {
  return total === 1 ? 'its only part' : `${formatNumber(pending)} of its ${formatCount(total, 'part')}`;
}

function close(): void {
  setParams({ job: undefined });
}

function confirmRemoval({ id, state, parts, parent }: Job): Promise<boolean> {
  const effect = state === 'running' ? 'Its worker is told to stop.' : 'No worker will run it.';
  const body = (
    <p>
      The job <KeyText value={id} wrap /> is deleted with its value
      {state === 'done' ? ' and its result.' : `. ${effect}`}
      {parts !== undefined && state !== 'done' && ' Its pending parts are deleted too.'}
      {parent && state !== 'done' && ' The job of which it is a part goes on without it.'}
    </p>
  );
  return confirm({ title: 'Remove this job?', body, action: 'Remove the job', danger: true });
}

export function JobPanel(props: {
  readonly queue: string;
  readonly id: string;
  readonly counts: QueueRow | undefined;
  readonly workers: readonly Worker[];
  readonly onChange: () => Promise<unknown>;
}): VNode {
  const { queue, id, counts, workers, onChange } = props;
  const found = useCall('job', { queue, id }, POLLING);
  const { job: shown, parts, ahead } = found.data ?? {};
  const state = shown?.state;
  const pending = parts?.pending ? pendingPartsOf(parts.pending, shown?.parts ?? 0) : undefined;
  const obstacle = pending ?? (shown?.waitsForParts ? 'its parts' : counts && obstacleOf(counts, workers, ahead));

  const apply = async (change: JobChange): Promise<void> => {
    const revision = found.data?.revision ?? 0;
    // A repeated request has an older revision, to which the state on the screen does not belong.
    await withSameGuard([change, queue, id], revision, (seenRevision) =>
      call('job/change', { queue, id, change, seenRevision, seenState: seenRevision === revision ? state : undefined }),
    );
    const rest = change !== 'remove' && obstacle ? ` The job still waits for ${obstacle}.` : '';
    const isCheck = change === 'promote' && shown?.waitsForParts;
    toast(isCheck ? 'A worker will check whether the pending parts still exist.' : SUCCESS_MESSAGES[change] + rest);
    await Promise.all([found.reload(), onChange()]);
  };

  const remove = async (): Promise<void> => {
    if (shown === undefined || !(await confirmRemoval(shown))) return;
    await apply('remove');
    close();
  };

  const footer = state && (
    <>
      {state === 'failed' && (
        <Button writes kind="primary" icon="retry" onClick={() => apply('retry')}>
          Retry
        </Button>
      )}
      {state === 'delayed' && (
        <Button writes kind="primary" icon="play" onClick={() => apply('promote')}>
          {shown?.waitsForParts ? 'Check its parts' : 'Run now'}
        </Button>
      )}
      <Button writes icon="trash" onClick={remove}>
        Remove
      </Button>
    </>
  );

  return (
    <Panel
      title={<KeyText value={id} />}
      actions={<CopyButton text={id} label="Copy the id" />}
      footer={footer}
      onClose={close}
    >
      <Loaded resource={found}>
        {({ job, lease }) =>
          job === undefined ? (
            <AllDone title="This job is not in the queue">A job leaves the queue when it is done or removed.</AllDone>
          ) : (
            <Details
              job={job}
              parts={parts}
              workers={workers}
              obstacle={obstacle}
              countdown={lease && <Countdown lease={lease} loadedAt={found.loadedAt} />}
            />
          )
        }
      </Loaded>
    </Panel>
  );
}
