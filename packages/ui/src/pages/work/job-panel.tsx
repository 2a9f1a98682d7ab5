/** One job: its value, its result, its last error and its attempts. */
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { formatCount, formatNumber, formatSize } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import { type Resource, useCall } from '../../common/resource.js';
import { setParams } from '../../common/route.js';
import {
  AllDone,
  Code,
  CopyButton,
  KeyText,
  Loaded,
  Panel,
  PropertyList,
  Section,
  Status,
  Time,
} from '../../kit/index.js';
import type { Job, JobText, PagedByState, PartRow, QueueRow, Worker } from '../../protocol/work.js';
import { JobActions } from './job-actions.js';
import { JobLink, PARTS_LIST, Parts } from './job-parts.js';
import { Countdown, ErrorText, LIST_POLLING, namesRequest, POLLING } from './parts.js';
import { STATE_LABELS, TONES } from './queue-state.js';
import { obstacleOf } from './why-jobs-wait.js';

/** Maximum number of a value's characters that are rendered. More would make the panel slow. */
const RENDERED_CHARS_MAX = 20_000;

function indented(json: string): string {
  try {
    return JSON.stringify(JSON.parse(json), undefined, 2);
  } catch {
    // The member does not parse a long value, which may be wrong or nested too deeply.
    return json;
  }
}

export function Json({ title, json, bytes }: JobText & { readonly title: string }): VNode {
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
  // A crash beside other jobs is not held against a job, which may therefore exceed its limit.
  const attempt = `${formatNumber(failures + 1)}${limit === undefined || failures >= limit ? '' : ` of ${formatNumber(limit)}`}`;
  return { [state === 'running' ? 'Attempt' : 'Next attempt']: attempt };
}

function hasParts(job: Job | undefined): boolean {
  return job?.parts !== undefined && job.state !== 'done';
}

function Details(props: {
  readonly job: Job;
  readonly parts: Resource<PagedByState<PartRow>>;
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
      {hasParts(job) && <Loaded resource={parts}>{(page) => <Parts page={page} />}</Loaded>}
      {job.result && <Json title="Result" {...job.result} />}
      <Json title="Value" json={job.json} bytes={job.bytes} />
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

export function JobPanel(props: {
  readonly queue: string;
  readonly id: string;
  readonly counts: QueueRow | undefined;
  readonly workers: readonly Worker[];
  readonly onChange: () => Promise<unknown>;
}): VNode {
  const { queue, id, counts, workers, onChange } = props;
  const found = useCall('job', { queue, id }, POLLING);
  const { job: shown, ahead } = found.data ?? {};
  // A removal deletes the parts first, which would look as if they were lost.
  const [isRemoving, setRemoving] = useState(false);
  const parts = useCall(
    'job/parts',
    hasParts(shown) && !isRemoving ? { queue, id, ...namesRequest(PARTS_LIST) } : undefined,
    LIST_POLLING,
  );
  const { pending: left = 0, lost = 0 } = parts.data?.counts ?? {};
  const pending = left + lost > 0 ? pendingPartsOf(left + lost, shown?.parts ?? 0) : undefined;
  const obstacle = pending ?? (shown?.waitsForParts ? 'its parts' : counts && obstacleOf(counts, workers, ahead));

  const reload = (): Promise<unknown> => Promise.all([found.reload(), parts.reload(), onChange()]);
  const footer = shown && (
    <JobActions
      {...{ queue, obstacle, lost }}
      onRemoving={setRemoving}
      job={shown}
      revision={found.data?.revision ?? 0}
      onChange={reload}
    />
  );

  return (
    <Panel
      title={<KeyText value={id} />}
      actions={<CopyButton text={id} label="Copy the id" />}
      footer={footer}
      onClose={() => setParams({ job: undefined })}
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
