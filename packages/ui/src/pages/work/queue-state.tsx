/** Shows the state of a queue, in the list of queues and on the queue's own page. */
import type { VNode } from 'preact';
import { formatAge } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import { Pill, Status, type Tone } from '../../kit/index.js';
import type { JobState, QueueRow, UnfinishedJobState } from '../../protocol/work.js';

const LATE_MS = 5_000;

/** The states that count towards a queue's length, in the order of the tabs. */
export const STATES: readonly UnfinishedJobState[] = ['failed', 'waiting', 'running', 'delayed'];
export const STATE_LABELS: Readonly<Record<JobState, string>> = {
  failed: 'Failed',
  waiting: 'Waiting',
  running: 'Running',
  delayed: 'Delayed',
  done: 'Done',
};
export const TONES: Readonly<Record<JobState, Tone>> = {
  failed: 'bad',
  waiting: 'neutral',
  running: 'accent',
  delayed: 'neutral',
  done: 'ok',
};

export function hasNoWorkers({ workers, running }: QueueRow): boolean {
  return workers === 0 && running === 0;
}

/** Whether a ready job has waited for longer than a free worker needs to start it. */
export function isLate({ oldest }: QueueRow): boolean {
  return oldest !== undefined && oldest.waitedMs >= LATE_MS;
}

export function QueueState({ queue }: { readonly queue: QueueRow }): VNode {
  if (!isLive.value) return <Status>Unknown</Status>;
  if (queue.problem !== undefined) return <Pill tone="bad">Bad record</Pill>;
  if (queue.paused) return <Pill>Paused</Pill>;
  if (hasNoWorkers(queue)) {
    return <Pill tone={queue.waiting > 0 || queue.dueRepeats ? 'warn' : 'neutral'}>No workers</Pill>;
  }
  if (queue.running > 0) return <Status tone="accent">Working</Status>;
  if (queue.ready !== 0 || queue.dueRepeats) {
    return queue.usedUp ? <Pill>Rate limit</Pill> : <Pill tone={isLate(queue) ? 'warn' : 'neutral'}>Waiting</Pill>;
  }
  // A job may have started between the two counts, so only the queue's own page says that a group holds it.
  if (queue.waiting > 0) return <Pill>Waiting</Pill>;
  return queue.delayed > 0 ? <Pill>Delayed</Pill> : <Status tone="ok">Ready</Status>;
}

export function OldestAge({ queue: { oldest, ready } }: { readonly queue: QueueRow }): VNode {
  if (oldest === undefined) return <span class="muted">{ready === 0 ? '–' : 'unknown'}</span>;
  const age = formatAge(oldest.waitedMs);
  return oldest.isExact ? <span>{age}</span> : <span title="The queue is too large to scan every job.">≥ {age}</span>;
}
