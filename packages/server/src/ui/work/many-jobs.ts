/**
 * Retries or removes many jobs, a part in each call. Jobs after `seenRevision` stay, so the work ends even if retried
 * jobs fail again.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Store } from '@quorate/api';
import { changeJobs, type JobState, type JobWindow, QueueKeys, stateCountsOf, windowOf } from '@quorate/queue/internal';
import type { WorkCalls } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { boundedStore } from './bounded-store.js';
import { READ_BYTES_MAX } from './queues.js';

type Call = WorkCalls['jobs/change-failed'];
type Request = Call['request'] & { readonly state: JobState; readonly countOnly?: boolean | undefined };
type JobRef = JobWindow['jobs'][number];

/** Number of jobs, and milliseconds of changes, after which a call returns a cursor. */
const JOBS_PER_CALL_MAX = 512;
const CALL_MS_MAX = 1_000;
/**
 * Fraction of the failed jobs that one call may retry if that is more than JOBS_PER_CALL_MAX, because each call reads
 * all their keys.
 */
const RETRIED_SHARE = 1 / 4;
/** Maximum jobs that one call retries. More would not be done within CALL_MS_MAX. */
const RETRIED_MAX = 50_000;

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
  const { failed } = await stateCountsOf(reader, new QueueKeys(queue), { signal });
  const most = Math.max(JOBS_PER_CALL_MAX, Math.min(Math.floor(failed * RETRIED_SHARE), RETRIED_MAX));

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
  return changeSome({ ...request, state: 'failed' }, context);
}

export function removeGroup(
  request: WorkCalls['jobs/remove-group']['request'],
  context: PageCallContext,
): Promise<Call['response']> {
  return changeSome({ ...request, change: 'remove' }, context);
}

async function changeSome(request: Request, context: PageCallContext): Promise<Call['response']> {
  const { store, signal } = context;
  const { state, group, change, seenRevision, after } = request;
  const reader = boundedStore(context, READ_BYTES_MAX);
  const keys = new QueueKeys(request.queue);
  const { jobs, next } = await (change === 'retry'
    ? oldestOf(request, reader, signal)
    : windowOf(reader, keys, { state, after, keysMax: JOBS_PER_CALL_MAX, signal }));

  const endMs = store.clock.nowMs() + CALL_MS_MAX;
  const seen = jobs.filter(({ revision }) => revision <= seenRevision);
  const [ids, selection] = [seen.map(({ id }) => id), { state, group, seenRevision }];
  let [changed, taken] = [0, 0];
  for await (const batch of changeJobs(store, keys, request.countOnly ? 'count' : change, ids, selection, { signal })) {
    changed += batch.changed;
    taken += batch.taken;
    if (taken < ids.length && store.clock.nowMs() >= endMs) {
      return { changed, next: cursorOf(request, seen[taken - 1] as JobRef) };
    }
    await nextTurn();
  }

  return { changed, next };
}
