/** Says why the waiting jobs of a queue do not start. */
import type { VNode } from 'preact';
import { formatCount, formatNumber, formatSetting } from '../../common/format.js';
import { setParams } from '../../common/route.js';
import { Button, KeyText, Notice, Time } from '../../kit/index.js';
import type { JobGroup, QueueRow, Worker } from '../../protocol/work.js';
import { hasNoWorkers } from './queue-state.js';

interface Props {
  readonly queue: QueueRow;
  readonly workers: readonly Worker[];
  readonly usedUp: Worker['rateLimit'];
  readonly groups: readonly JobGroup[];
}

export function WhyJobsWait(facts: Props): VNode | null {
  const { queue } = facts;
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

  if (queue.waiting === 0) return null;
  if (hasNoWorkers(queue)) {
    return (
      <>
        <Notice tone="warn" title={`No worker is available for the ${formatCount(queue.waiting, 'waiting job')}.`}>
          {queue.ready === 0 ? 'None' : formatNumber(queue.ready)} could start now. Start a process that calls{' '}
          <code>work()</code> on this queue.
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

function ReadyJobs({ queue, workers, usedUp }: Props): VNode | null {
  if (queue.ready === 0) return null;
  if (usedUp !== undefined) {
    return (
      <Notice title={`${waitOf(queue.ready, 'ready job')} for the rate limit.`}>
        The workers start at most {formatCount(usedUp.count, 'job')} per {formatSetting(usedUp.perMs)}.
      </Notice>
    );
  }

  const slots = workers.reduce((sum, { parallel }) => sum + parallel, 0);
  if (workers.length !== queue.workers || queue.running < slots) return null;
  return (
    <Notice title={`${waitOf(queue.ready, 'ready job')} for a free worker.`}>
      All workers are busy. Start another, or raise <code>parallel</code>.
    </Notice>
  );
}

function JobsBlockedByGroup({ queue, groups }: Props): VNode | null {
  const behind = queue.waiting - queue.ready;
  const lines = groups.filter(({ jobs, first }) => jobs > 1 && first !== undefined);
  // Prefer a group that is blocked by a delayed job: it explains the wait better than a larger group that makes
  // progress.
  const group = lines.find(({ first }) => first?.state === 'delayed') ?? lines[0];
  if (behind <= 0 || group?.first === undefined) return null;

  const { id, state, dueAt, error } = group.first;
  return (
    <Notice
      title={`${waitOf(behind, 'job')} behind the first job of ${behind === 1 ? 'its' : 'their'} group.`}
      actions={<Button onClick={() => setParams({ job: id })}>Open the first job</Button>}
    >
      The group <KeyText value={group.name} /> has {formatCount(group.jobs, 'job')}, and its first is {state}
      {dueAt !== undefined && (
        <>
          {' '}
          (due <Time at={dueAt} />)
        </>
      )}
      {error === undefined ? '.' : `: ${error}`}
    </Notice>
  );
}
