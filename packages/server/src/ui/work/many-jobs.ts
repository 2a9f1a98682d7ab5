/**
 * Retries or removes many jobs, a part in each call. Jobs after `seenRevision` stay, so the work ends even if retried
 * jobs fail again.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { op, type Store, when } from '@quorate/api';
import {
  changeInOrder,
  type JobState,
  type JobWindow,
  jobOf,
  QueueKeys,
  removeJob,
  unparsedJobIn,
  windowOf,
} from '@quorate/api/internal';
import type { WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { boundedStore } from './bounded-store.js';
import { READ_BYTES_MAX } from './queues.js';

type Call = WorkCalls['jobs/change-failed'];
type Request = Call['request'] & { readonly state: JobState; readonly countOnly?: boolean | undefined };
type JobRef = JobWindow['jobs'][number];

/** Number of jobs that are changed at a time. */
const BATCH_SIZE = 16;
/** Number of jobs, and milliseconds of changes, after which a call returns a cursor. */
const JOBS_PER_CALL_MAX = 512;
const CALL_MS_MAX = 1_000;
/**
 * Fraction of the failed jobs that one call may retry if that is more than JOBS_PER_CALL_MAX, because each call reads
 * all their keys.
 */
const RETRIED_SHARE = 1 / 32;

function byAge(one: JobRef, other: JobRef): number {
  return one.revision - other.revision || Number(one.id > other.id) - Number(one.id < other.id);
}

function cursorOf({ change }: Request, { id, revision }: JobRef): string {
  return change === 'retry' ? `${revision} ${id}` : id;
}

/**
 * Returns the oldest jobs after the cursor. A group's jobs fail one after another, so their age is the group's order.
 */
async function oldestOf(request: Request, reader: Store, signal: AbortSignal): Promise<JobWindow> {
  const { queue, state, seenRevision } = request;
  const [, revision = 0, id = ''] = /^(\d+) (.*)$/s.exec(request.after ?? '') ?? [];
  const cursor = { id, revision: Number(revision) };
  const { failed } = await reader.queue(queue).counts({ signal });
  const most = Math.max(JOBS_PER_CALL_MAX, Math.floor(failed * RETRIED_SHARE));

  let jobs: JobRef[] = [];
  let after: string | undefined;
  do {
    const window = await windowOf(reader, new QueueKeys(queue), { state, after, keysMax: JOBS_PER_CALL_MAX, signal });
    jobs.push(...window.jobs.filter((job) => job.revision <= seenRevision && byAge(job, cursor) > 0));
    after = window.next;
    if (after === undefined || jobs.length > 2 * most) jobs = jobs.toSorted(byAge).slice(0, most);
    await nextTurn();
  } while (after !== undefined);

  const last = jobs[most - 1];
  return { jobs, next: last && cursorOf(request, last) };
}

export function changeFailed(request: Call['request'], context: PageCallContext): Promise<Call['response']> {
  return changeJobs({ ...request, state: 'failed' }, context);
}

export function removeGroup(
  request: WorkCalls['jobs/remove-group']['request'],
  context: PageCallContext,
): Promise<Call['response']> {
  return changeJobs({ ...request, change: 'remove' }, context);
}

async function changeJobs(request: Request, context: PageCallContext): Promise<Call['response']> {
  const { store, signal } = context;
  const { state, group, change, seenRevision, after } = request;
  const reader = boundedStore(context, READ_BYTES_MAX);
  const [queue, keys] = [store.queue(request.queue), new QueueKeys(request.queue)];

  const withGroup = async (found: JobRef): Promise<JobRef & { readonly group?: string | undefined }> => {
    if (change === 'remove' && group === undefined) return found;
    const job = await jobOf(store, keys, found.id, { signal }, unparsedJobIn);
    return job?.state === state ? { ...found, group: job.group } : found;
  };

  const retry = ({ id }: JobRef): Promise<boolean> => queue.retry(id, { signal });
  const remove = async ({ id, revision }: JobRef): Promise<boolean> => {
    if (request.countOnly === true) return true;
    const isIdle = state === 'running' ? [] : [when.absent(keys.of('claims', id))];
    if (state !== 'failed') return await removeJob(store, keys, id, () => ({ signal }), isIdle);
    // Queue.remove() would also delete a job that somebody has retried meanwhile.
    const key = keys.of('failed', id);
    const isUnchanged = [when.createRevision(key, '=', revision), when.modRevision(key, '<', seenRevision + 1)];
    const deletions = [key, keys.marker('alone', id), keys.marker('shared', id)].map((one) => op.delete(one));
    const txn = store.txn().when(...isUnchanged);
    return (await txn.do(...deletions, op.delete({ prefix: keys.parts(id) })).commit({ signal })).succeeded;
  };

  const { jobs, next } = await (change === 'retry'
    ? oldestOf(request, reader, signal)
    : windowOf(reader, keys, { state, after, keysMax: JOBS_PER_CALL_MAX, signal }));

  const endMs = store.clock.nowMs() + CALL_MS_MAX;
  let changed = 0;
  for (let from = 0; from < jobs.length; from += BATCH_SIZE) {
    if (from > 0 && store.clock.nowMs() >= endMs) return { changed, next: cursorOf(request, jobs[from - 1] as JobRef) };
    const seen = jobs.slice(from, from + BATCH_SIZE).filter(({ revision }) => revision <= seenRevision);
    const chosen = (await Promise.all(seen.map(withGroup))).filter((job) => group === undefined || job.group === group);
    const results = await (change === 'retry' ? changeInOrder(chosen, retry) : Promise.all(chosen.map(remove)));
    changed += results.filter(Boolean).length;
    await nextTurn();
  }

  return { changed, next };
}
