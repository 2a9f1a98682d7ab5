/** Says why the waiting jobs and overdue repeats of a queue do not start. */
import type { VNode } from 'preact';
import { formatCount, formatNumber, formatSetting } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import { useCall } from '../../common/resource.js';
import { setParams } from '../../common/route.js';
import { LAYOUT, visibleText } from '../../common/text.js';
import { Button, KeyText, Notice, Time } from '../../kit/index.js';
import type { JobGroup, QueueRow, Worker } from '../../protocol/work.js';
import { POLLING } from './parts.js';
import { hasNoWorkers, isLate } from './queue-state.js';

const UNKNOWN_CAUSE =
  'The page does not know why. Likely causes: the handler of a removed job has not returned, a process is blocked or ' +
  'has just died, or a job runs alone after a crash, perhaps in another queue.';

interface Props {
  readonly queue: QueueRow;
  readonly workers: readonly Worker[];
  readonly groups: readonly JobGroup[];
}

export function WhyJobsWait(facts: Props): VNode | null {
  const { queue } = facts;
  if (!isLive.value) return null;
  if (queue.problem !== undefined) {
    return (
      <Notice tone="bad" title="A stored record is invalid.">
        {queue.problem}
      </Notice>
    );
  }

  if (queue.paused) {
    return (
      <Notice title="This queue is paused.">
        Workers will not start new jobs. Running jobs continue, and jobs can still be added.
      </Notice>
    );
  }

  if (queue.waiting === 0) return queue.delayed > 0 ? <DelayedJobs {...facts} /> : null;
  if (hasNoWorkers(queue)) {
    return (
      <>
        <Notice tone="warn" title={`No worker is available for the ${formatCount(queue.waiting, 'waiting job')}.`}>
          {queue.ready !== undefined && `${queue.ready === 0 ? 'None' : formatNumber(queue.ready)} could start now. `}
          <Cause {...facts} />
        </Notice>
        <JobsBlockedByGroup {...facts} />
      </>
    );
  }

  return (
    <>
      <ReadyJobs {...facts} />
      <JobsBlockedByGroup {...facts} />
    </>
  );
}

function waitOf(count: number, noun: string): string {
  return `${formatCount(count, noun)} ${count === 1 ? 'is waiting' : 'are waiting'}`;
}

function areAllBusy(queue: QueueRow, workers: readonly Worker[]): boolean {
  return workers.length === queue.workers && queue.running >= workers.reduce((sum, { parallel }) => sum + parallel, 0);
}

/** Names what a job waits for, apart from a delay. `ahead` is the first job of its group, if that is another. */
export function obstacleOf(queue: QueueRow, workers: readonly Worker[], ahead: string | undefined): string | undefined {
  if (queue.paused) return "the end of the queue's pause";
  if (ahead !== undefined) return 'the earlier jobs of its group';
  if (hasNoWorkers(queue)) return 'a worker';
  if (queue.usedUp) return 'the rate limit';
  return areAllBusy(queue, workers) ? 'a free worker' : undefined;
}

function DelayedJobs({ queue }: Props): VNode | null {
  const job = useCall('jobs', { queue: queue.name, state: 'delayed' }, POLLING).data?.rows[0];
  // Beside running jobs, a planned delay is no news. A backoff after an error is.
  if (queue.running > 0 && job?.error === undefined) return null;
  return (
    <Notice
      title={`${formatCount(queue.delayed, 'job is', 'jobs are')} delayed, and no ${queue.running > 0 ? 'further ' : ''}job can start now.`}
    >
      {job?.waitsForParts && (
        <>
          The job <KeyText value={job.id} wrap /> waits for its parts.
        </>
      )}
      {job?.dueAt !== undefined && (
        <>
          The job <KeyText value={job.id} wrap /> is due <Time at={job.dueAt} />
          {job.error === undefined ? '.' : `: ${visibleText(job.error, LAYOUT)}`}
        </>
      )}
    </Notice>
  );
}

/** Says why the workers start nothing further, or that the page does not know. */
function Cause({ queue, workers }: Omit<Props, 'groups'>): VNode {
  const { name, usedUp } = queue;
  const mayRunAlone = queue.running > 0 && obstacleOf(queue, workers, undefined) === undefined;
  const running = useCall('jobs', mayRunAlone ? { queue: name, state: 'running' } : undefined, POLLING);
  const alone = running.data?.rows.find(({ runsAlone }) => runsAlone);
  if (hasNoWorkers(queue)) {
    return (
      <>
        Start a process that calls <code>work()</code> on this queue.
      </>
    );
  }
  if (usedUp !== undefined) {
    return (
      <>
        The workers have used up their rate limit of {formatCount(usedUp.count, 'job')} per{' '}
        {formatSetting(usedUp.perMs)}.
      </>
    );
  }
  if (areAllBusy(queue, workers)) {
    return (
      <>
        All workers are busy. Start another, or raise <code>parallel</code>. If the same jobs stay under Running, their
        handlers may hang: set <code>timeoutMs</code>.
      </>
    );
  }
  if (alone === undefined) return <>{UNKNOWN_CAUSE}</>;
  return (
    <>
      The job <KeyText value={alone.id} wrap /> runs alone after a crash, so its process holds back other jobs.
    </>
  );
}

function ReadyJobs({ queue, workers }: Props): VNode | null {
  const { ready } = queue;
  const obstacle = obstacleOf(queue, workers, undefined);
  if (ready === 0 || (obstacle === undefined && !isLate(queue))) return null;
  const waiting = ready === undefined ? 'Any ready job is waiting' : waitOf(ready, 'ready job');
  return (
    <Notice tone={obstacle ? undefined : 'warn'} title={obstacle ? `${waiting} for ${obstacle}.` : `${waiting}.`}>
      <Cause queue={queue} workers={workers} />
    </Notice>
  );
}

export function OverdueRepeats({ count, ...facts }: Omit<Props, 'groups'> & { count: number }): VNode | null {
  if (count === 0 || facts.queue.paused || !isLive.value) return null;
  return (
    <Notice tone="warn" title={count === 1 ? 'A repeat is overdue.' : `${formatCount(count, 'repeat')} are overdue.`}>
      A worker adds each run. <Cause {...facts} />
    </Notice>
  );
}

function JobsBlockedByGroup({ queue, groups }: Props): VNode | null {
  const behind = queue.waiting - (queue.ready ?? queue.waiting);
  const held = groups.find(({ jobs, places, isHeldByRemovedJob }) => jobs > places && isHeldByRemovedJob);
  if (behind > 0 && held !== undefined) {
    return (
      <Notice tone="warn" title={`${waitOf(behind, 'job')} for ${behind === 1 ? 'its' : 'their'} group.`}>
        The group <KeyText value={held.name} /> waits for the handler of a removed job, for up to ten minutes.
      </Notice>
    );
  }

  const lines = groups.filter(({ jobs, places, first }) => jobs > places && first !== undefined);
  // Prefer a group that is blocked by a delayed job: it explains the wait better than a larger group that makes
  // progress.
  const group = lines.find(({ first }) => first?.state === 'delayed') ?? lines[0];
  if (behind <= 0 || group?.first === undefined) return null;

  const { id, state, dueAt, error, waitsForParts } = group.first;
  const hasPlaces = group.parallel > 1 || group.places > 1;
  return (
    <Notice
      title={`${waitOf(behind, 'job')} behind the first ${hasPlaces ? 'jobs' : 'job'} of ${behind === 1 ? 'its' : 'their'} group.`}
      actions={<Button onClick={() => setParams({ job: id })}>Open the first job</Button>}
    >
      The group <KeyText value={group.name} /> has {formatCount(group.jobs, 'job')}
      {hasPlaces && `, may run ${formatNumber(group.parallel)} at a time`}, and its first{' '}
      {waitsForParts ? 'waits for its parts' : `is ${state}`}
      {dueAt !== undefined && (
        <>
          {' '}
          (due <Time at={dueAt} />)
        </>
      )}
      {error === undefined ? '.' : `: ${visibleText(error, LAYOUT)}`}
    </Notice>
  );
}
