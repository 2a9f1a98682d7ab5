/** Reads queues and their jobs. No read costs more in a long queue than in one of SORTED_MAX jobs. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { op, type QueuedJob, when } from '@quorate/api';
import { idsOf } from '@quorate/api/recipes/queue/inspection';
import { QueueKeys } from '@quorate/api/recipes/queue/keys';
import { PREFIX, queuesIn } from '@quorate/api/recipes/queue/registry';
import { windowOf } from '@quorate/api/recipes/queue/windows';
import type { Job, NamesRequest, Paged, QueueRow, WorkCalls } from '@quorate/ui/protocol/work';
import type { CallContext } from '../common/call.js';
import { conflict, notFound } from '../common/errors.js';
import { timesOf } from './leases.js';
import { PAGE_ROWS, pageOf, readableNames, rowsOf } from './pages.js';

type RequestOf<Name extends keyof WorkCalls> = WorkCalls[Name]['request'];
type ResponseOf<Name extends keyof WorkCalls> = WorkCalls[Name]['response'];

/** Most jobs that a list sorts by their turn. A longer list is in the order of ids. */
const SORTED_MAX = 2_000;
/** Number of jobs among which the oldest is sought. */
const SAMPLE_JOBS = 500;
/** Most windows of SORTED_MAX jobs that one call looks through for a page of waiting jobs. */
const WINDOWS_MAX = 10;
/** Bytes of values after which a page of jobs ends early. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** Number of characters of a value that a list has. */
const PREVIEW_CHARS = 160;
const WORKERS_MAX = 100;

/** Begins the cursor of a sorted list, which is a position. The cursor of any other list is `>` and the last id. */
const POSITION = '#';

async function rowOf(name: string, { store, signal }: CallContext): Promise<QueueRow> {
  const queue = store.queue(name);
  const counts = await queue.counts({ signal });
  if (counts.waiting === 0) return { name, ...counts };
  const { jobs, next } = await windowOf(store, new QueueKeys(name), { state: 'waiting', keysMax: SAMPLE_JOBS, signal });
  const revision = Math.min(...jobs.map((job) => job.revision));
  const first = jobs.find((job) => job.revision === revision);
  const addedAt = first && (await queue.get(first.id, { signal }))?.addedAt;
  return {
    name,
    ...counts,
    oldest: typeof addedAt === 'number' ? { addedAt, isExact: next === undefined } : undefined,
  };
}

export async function listQueues(request: NamesRequest, context: CallContext): Promise<Paged<QueueRow>> {
  const { store, signal } = context;
  const names = await readableNames(context, {
    prefix: PREFIX,
    namesIn: (keys) => queuesIn(store, keys, { signal }),
    homeOf: (name) => new QueueKeys(name).prefix,
  });
  const page = pageOf(names, request);
  return { ...page, rows: await rowsOf(page.rows, (name) => rowOf(name, context)) };
}

export async function showQueue({ name }: RequestOf<'queue'>, context: CallContext): Promise<ResponseOf<'queue'>> {
  const { store, signal } = context;
  const { revision } = context.door.header;
  const queue = await rowOf(name, context);
  const workers = (await store.queue(name).workers({ signal })).slice(0, WORKERS_MAX);
  return {
    queue,
    revision,
    workers: workers.map(({ process, startedAt, parallel, attempts }) => ({ process, startedAt, parallel, attempts })),
  };
}

function numberOf(field: unknown): number | undefined {
  return typeof field === 'number' ? field : undefined;
}

function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // JSON.parse() takes any depth, but JSON.stringify() runs out of stack.
    return '"(a value that is nested too deeply to be shown)"';
  }
}

/** Any client can write a job's key, so each field may have any type. */
function jobOf({ id, state, value, ...stored }: QueuedJob<unknown>): Job {
  const json = jsonOf(value);
  return {
    id,
    state,
    json,
    bytes: Buffer.byteLength(json),
    priority: numberOf(stored.priority) ?? 0,
    failures: stored.failures,
    attempts: numberOf(stored.attempts),
    error: typeof stored.error === 'string' ? stored.error.slice(0, 1_000) : undefined,
    addedAt: numberOf(stored.addedAt),
    failedAt: numberOf(stored.failedAt),
    dueAt: stored.dueAt,
    process: stored.process?.slice(0, 1_000),
  };
}

interface Candidates {
  readonly order: 'turn' | 'id';
  readonly ids: readonly string[];
  /** Returns the cursor that follows the first `count` ids, or undefined at the end of the list. */
  readonly after: (count: number) => string | undefined;
}

async function candidatesOf(request: RequestOf<'jobs'>, { store, signal }: CallContext): Promise<Candidates> {
  const { queue, state, after = '' } = request;
  const keys = new QueueKeys(queue);
  const counts = await store.queue(queue).counts({ signal });
  const keyCount = state === 'waiting' ? counts.waiting + counts.running + counts.delayed : counts[state];
  let last = after.startsWith('>') ? after.slice(1) : undefined;
  if (keyCount <= SORTED_MAX && last === undefined) {
    const from = Math.max(0, Math.trunc(Number(after.slice(POSITION.length))) || 0);
    const ids = (await idsOf(store, keys, state, { signal })).slice(from);
    return { order: 'turn', ids, after: (count) => (count < ids.length ? POSITION + (from + count) : undefined) };
  }
  const ids: string[] = [];
  for (let windows = 0; windows < WINDOWS_MAX; windows += 1) {
    // Most lists fill a page with their first window, so that one is small.
    const keysMax = windows === 0 ? PAGE_ROWS + 1 : SORTED_MAX;
    const { jobs, next } = await windowOf(store, keys, { state, after: last, keysMax, signal });
    ids.push(...jobs.map(({ id }) => id));
    last = next;
    if (last === undefined || ids.length >= PAGE_ROWS) break;
  }
  return { order: 'id', ids, after: (count) => (count < ids.length ? `>${ids[count - 1]}` : last && `>${last}`) };
}

export async function listJobs(request: RequestOf<'jobs'>, context: CallContext): Promise<ResponseOf<'jobs'>> {
  const { store, signal } = context;
  const queue = store.queue(request.queue);
  const { order, ids, after } = await candidatesOf(request, context);
  const rows: Job[] = [];
  let [read, bytes] = [0, 0];
  while (read < Math.min(ids.length, PAGE_ROWS) && bytes < PAGE_BYTES) {
    // Small jobs are read together, and large ones each in a turn of its own.
    const together = read === 0 || bytes > 16_384 * read ? 1 : 7;
    const some = ids.slice(read, Math.min(read + together, PAGE_ROWS));
    for (const found of await Promise.all(some.map((id) => queue.get(id, { signal })))) {
      if (found?.state !== request.state) continue;
      const job = jobOf(found);
      bytes += job.bytes;
      rows.push({ ...job, json: job.json.slice(0, PREVIEW_CHARS) });
    }
    read += some.length;
    await nextTurn();
  }
  return { rows, order, next: after(read) };
}

export async function showJob({ queue, id }: RequestOf<'job'>, context: CallContext): Promise<ResponseOf<'job'>> {
  const { store, signal } = context;
  const job = await store.queue(queue).get(id, { signal });
  if (job?.state !== 'running') return { job: job && jobOf(job) };
  const claim = await store.kv.get(new QueueKeys(queue).of('claims', id), { signal });
  return { job: jobOf(job), lease: claim && timesOf(claim.lease, context) };
}

/** `json` is the parsed value. */
type NewJob = Omit<RequestOf<'job/add'>, 'json'> & { readonly json: unknown };

export async function addJob(request: NewJob, { store, signal }: CallContext): Promise<ResponseOf<'job/add'>> {
  const { queue, json, id, delayMs = 0, priority = 0 } = request;
  const job = await store.queue(queue).add(json, { ...(id !== undefined && { id }), delayMs, priority, signal });
  if (!job.added) throw conflict('a job with this id exists, or was done a short while ago');
  return { id: job.id };
}

const STATE_FOR = { retry: 'failed ', promote: 'delayed ', remove: '' } as const;

export async function changeJob({ queue, id, change }: RequestOf<'job/change'>, context: CallContext): Promise<void> {
  const { store, signal } = context;
  const isChanged = await store.queue(queue)[change](id, { signal });
  if (!isChanged) throw notFound(`the queue has no ${STATE_FOR[change]}job with this id any more`);
}

/** Number of jobs that are changed at a time. */
const CHANGED_TOGETHER = 16;
/** Number of jobs, and milliseconds, after which a call that changes all failed jobs returns a cursor. */
const CHANGED_MAX = 512;
const CHANGING_MS = 1_000;

/** Goes by the ids, so that the work ends even if the retried jobs fail again at once. */
export async function changeFailed(
  request: RequestOf<'jobs/change-failed'>,
  { store, signal }: CallContext,
): Promise<ResponseOf<'jobs/change-failed'>> {
  const [queue, keys] = [store.queue(request.queue), new QueueKeys(request.queue)];
  // Queue.remove() would also delete a job that somebody has retried meanwhile.
  const remove = async (id: string, revision: number): Promise<boolean> => {
    const key = keys.of('failed', id);
    const isSeen = [when.createRevision(key, '=', revision), when.modRevision(key, '<', request.seenRevision + 1)];
    const deletions = [key, keys.mark('alone', id), keys.mark('shared', id)].map((one) => op.delete(one));
    const txn = store.txn().when(...isSeen);
    return (await txn.do(...deletions).commit({ signal })).succeeded;
  };
  const endMs = store.clock.nowMs() + CHANGING_MS;
  let [after, changed, seen] = [request.after, 0, 0];
  do {
    const { jobs, next } = await windowOf(store, keys, { state: 'failed', after, keysMax: CHANGED_TOGETHER, signal });
    const results = await Promise.all(
      jobs
        .filter(({ revision }) => revision <= request.seenRevision)
        .map(({ id, revision }) => (request.change === 'remove' ? remove(id, revision) : queue.retry(id, { signal }))),
    );
    changed += results.filter(Boolean).length;
    seen += jobs.length;
    after = next;
    await nextTurn();
  } while (after !== undefined && seen < CHANGED_MAX && store.clock.nowMs() < endMs);
  return { changed, next: after };
}
