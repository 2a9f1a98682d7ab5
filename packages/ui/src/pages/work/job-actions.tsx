/** The buttons of a job's panel, and their dialogs. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { route, setParams } from '../../common/route.js';
import { Button, confirm, KeyText, toast, withProgress } from '../../kit/index.js';
import type { Job, JobChange, PagedByState, PartRow } from '../../protocol/work.js';
import { PART_REMOVAL } from './parts.js';
import { withSameGuard } from './same-guard.js';

const PROGRESS_MS = 500;
const SUCCESS_MESSAGES: Readonly<Record<JobChange, string>> = {
  retry: 'The job is back in the queue.',
  promote: 'The delay has ended.',
  remove: 'Job removed.',
};

function confirmRetry(failed: number, removed: number): Promise<boolean> {
  const body = (
    <p>
      A retry of this job does not run its parts again.{' '}
      {failed > 0 && 'Open each failed part and retry it first, or use Retry all in its queue. '}
      {removed > 0 && 'A removed part cannot be retried. '}
      Without all its parts, this job fails again, unless its worker has <code>allowFailedParts</code>.
    </p>
  );
  const title = `${formatCount(failed + removed, 'part has', 'parts have')} failed or been removed`;
  return confirm({ title, body, action: 'Retry only this job' });
}

/** Reports how many of a job's pending parts are gone, while `removal` runs. */
function followRemoval(job: { queue: string; id: string }, total: number, removal: Promise<void>): Promise<void> {
  return withProgress(async (show) => {
    const ended = removal.then(() => 'ended');
    for (let left = total; ; ) {
      show(
        `Removing the job's parts: ${formatNumber(total - left)} of ${formatNumber(total)}, each with its own parts.`,
      );
      if (await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, PROGRESS_MS))])) return;
      left = (await call('job/parts', job).catch(() => undefined))?.counts.pending ?? left;
    }
  });
}

function confirmRemoval({ id, state, parent }: Job, pending: number): Promise<boolean> {
  const effect = state === 'running' ? 'Its worker is told to stop.' : 'No worker will run it.';
  const body = (
    <p>
      The job <KeyText value={id} wrap /> is deleted with its value
      {state === 'done' ? ' and its result.' : `. ${effect}`}
      {pending > 0 &&
        ` This also deletes its ${formatCount(pending, 'pending part')} and their own parts, except those in queues that you may not change.`}
      {parent && state !== 'done' && ` It is a part. ${PART_REMOVAL}`}
    </p>
  );
  return confirm({ title: 'Remove this job?', body, action: 'Remove the job', danger: true });
}

export function JobActions(props: {
  readonly queue: string;
  readonly job: Job;
  /** The revision at which the job was read. */
  readonly revision: number;
  readonly obstacle: string | undefined;
  /** Number of lost parts. */
  readonly lost: number;
  readonly onRemoving: (isRemoving: boolean) => void;
  readonly onChange: () => Promise<unknown>;
}): VNode {
  const { queue, job, revision, obstacle, lost, onRemoving, onChange } = props;
  const { id, state } = job;

  const apply = async (change: JobChange): Promise<void> => {
    // A repeated request has an older revision, to which the state on the screen does not belong.
    await withSameGuard([change, queue, id], revision, (seenRevision) =>
      call('job/change', { queue, id, change, seenRevision, seenState: seenRevision === revision ? state : undefined }),
    );
    const rest = change !== 'remove' && obstacle ? ` The job still waits for ${obstacle}.` : '';
    const isCheck = change === 'promote' && job.waitsForParts;
    toast(isCheck ? 'The next free worker will record the lost parts as removed.' : SUCCESS_MESSAGES[change] + rest);
    await onChange();
  };

  // The panel's list of parts may not have arrived yet.
  const countParts = async (): Promise<PagedByState<PartRow>['counts']> =>
    job.parts ? (await call('job/parts', { queue, id })).counts : {};
  const remove = async (): Promise<void> => {
    const { pending = 0 } = await countParts();
    if (!(await confirmRemoval(job, pending))) return;
    onRemoving(true);
    const removal = apply('remove').finally(() => onRemoving(false));
    await (pending === 0 ? removal : followRemoval({ queue, id }, pending, removal));
    if (route.peek().params.job === id) setParams({ job: undefined });
  };
  const retry = async (): Promise<void> => {
    const { failed = 0, removed = 0 } = await countParts();
    if (failed + removed === 0 || (await confirmRetry(failed, removed))) await apply('retry');
  };

  const writes = { some: `${queue}/` };
  return (
    <>
      {state === 'failed' && (
        <Button writes={writes} kind="primary" icon="retry" onClick={retry}>
          Retry
        </Button>
      )}
      {state === 'delayed' && (!job.waitsForParts || lost > 0) && (
        <Button writes={writes} kind="primary" icon="play" onClick={() => apply('promote')}>
          {job.waitsForParts ? 'Check its parts' : 'Run now'}
        </Button>
      )}
      <Button writes={writes} icon="trash" onClick={remove}>
        Remove
      </Button>
    </>
  );
}
