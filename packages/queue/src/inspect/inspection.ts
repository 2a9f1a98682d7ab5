/** The reads that show a queue to people: counts, single jobs and workers. */

import type { CallOptions } from '@quorate/store/arguments/call-options';
import { prefixRange } from '@quorate/store/arguments/selection';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import { type FieldTypes, fieldsOf, parseRecord, truncateText } from '@quorate/store/common/records';
import {
  CRASHED_MESSAGE,
  crashesOf,
  jobIn,
  NO_ROOM_FOR_ERROR,
  type QueueKeys,
  REPEAT_IDS,
  RESULTS,
  type StoredJob,
  stackOf,
  textOfJob,
} from '../common/keys.js';
import type { QueueWorker } from '../common/options.js';
import { haveEnded, WAITS_FOR_PARTS } from '../common/parts.js';
import { QueueReader } from '../common/reader.js';

/** A job that is done is deleted, unless its queue has `keepDoneMs`. */
export type JobState = 'running' | 'waiting' | 'delayed' | 'failed' | 'done';

/** The states that a listing has by default. */
export const JOB_STATES: readonly Exclude<JobState, 'done'>[] = ['running', 'waiting', 'delayed', 'failed'];

/** The keys among which the jobs of each state are found. */
export const KEY_KIND_BY_STATE = {
  running: 'claims',
  waiting: 'jobs',
  delayed: 'delays',
  failed: 'failed',
  done: '.queue/results',
} as const;

/** The number of jobs in each state, all at one revision, and the ready jobs within about a second of that revision. */
export interface QueueCounts {
  readonly running: number;
  readonly waiting: number;
  readonly delayed: number;
  readonly failed: number;
  /** Number of finished jobs that are kept. Absent if there is none. */
  readonly done?: number;
  /** Number of repeats whose time has come, but whose run no worker has added yet. Absent if there is none. */
  readonly dueRepeats?: number;
  /** Number of running calls of work(). */
  readonly workers: number;
  readonly paused: boolean;
  /**
   * Number of waiting jobs that could start now: they have their group's turn, and the queue is not paused. In a
   * long queue, this is a lower bound.
   */
  readonly ready: number;
  /**
   * Milliseconds since the oldest ready job became ready. Absent if there is none. In a queue of over 250 jobs, a
   * sample decides.
   */
  readonly oldestReadyMs?: number;
}

/** A job as it is stored. Times are milliseconds since 1970, by the clock of the process that wrote them. */
export interface QueuedJob<Type> {
  readonly id: string;
  readonly state: JobState;
  /** The job's value as it is stored, unchecked. A schema from twoWay() decodes it if it can. */
  readonly value: Type;
  readonly priority: number;
  readonly group?: string;
  /** Number of attempts that have failed, or during which the process has crashed. */
  readonly failures: number;
  /** The job's own limit of attempts, if it was added with one. */
  readonly attempts?: number;
  /** The handler's return value, if the job is done. */
  readonly result?: unknown;
  /**
   * Message of the last error, also one that has postponed the job. A job that is done has one only if its result could
   * not be kept.
   */
  readonly error?: string;
  /** Up to 2 KB of the stack traces of that error and its causes, if it failed the attempt and the store had room. */
  readonly stack?: string;
  readonly addedAt?: number;
  /** Time of the last failure. */
  readonly failedAt?: number;
  readonly doneAt?: number;
  /** Time at which a delayed job may start. */
  readonly dueAt?: number;
  /** Host name and process id of the worker that runs the job. */
  readonly process?: string;
  /** True if the running job has started alone in its process, after a crash. Other jobs wait up to five minutes. */
  readonly runsAlone?: true;
  /** Planned time of a repeat's run. */
  readonly plannedAt?: number;
  /** Number of the job's parts, if it has any. `queue.parts()` lists them. */
  readonly parts?: number;
  /** True if the job cannot start before its parts have ended. It then has no `dueAt`. */
  readonly waitsForParts?: true;
  /** The job of which this job is a part. */
  readonly parent?: { readonly queue: string; readonly id: string };
}

/** Maximum workers that are read. */
const WORKERS_MAX = 10_000;

const WORKER_FIELDS: FieldTypes<Omit<QueueWorker, 'rateLimit'>> = {
  process: 'string',
  startedAt: 'number',
  parallel: 'number',
  ttlMs: 'number',
  attempts: 'number',
  retryAfterMs: 'number',
  retryAfterMaxMs: 'number',
  keepFailedMs: 'number',
  keepDoneMs: 'number',
};
const RATE_LIMIT_FIELDS: FieldTypes<NonNullable<QueueWorker['rateLimit']>> = { count: 'number', perMs: 'number' };

export async function stateCountsOf(
  store: BasicStore,
  keys: QueueKeys,
  call: CallOptions,
): Promise<Omit<QueueCounts, 'ready'>> {
  const kinds = ['jobs', 'claims', 'delays', 'failed', RESULTS] as const;
  const repeats = kinds.slice(0, 3).map((kind) => keys.of(kind, REPEAT_IDS));
  const prefixes = [...repeats, ...kinds.map((kind) => keys.of(kind, '')), keys.workers];
  const ranges = [...prefixes.map((prefix) => prefixRange(octets(prefix))), { key: octets(keys.paused) }];
  const reader = new QueueReader(store, keys, shareDeadline(store.clock, call));
  const counts = (await reader.read(ranges.map((range) => ({ ...range, countOnly: true })))).map(({ count }) => count);

  const ofRepeats = counts.splice(0, repeats.length);
  const [jobs = 0, running = 0, delayed = 0, failed = 0, done = 0, workers = 0, paused = 0] = counts.map(
    (count, at) => count - (at < 3 ? (ofRepeats[at] ?? 0) : 0),
  );
  const waiting = Math.max(0, jobs - running - delayed);
  // A paused repeat has neither a claim nor a delay.
  let dueRepeats = ofRepeats.reduce((left, count) => left - count);
  if (dueRepeats > 0) {
    const pauses = reader.range({ ...prefixRange(octets(keys.behind(REPEAT_IDS))), countOnly: true });
    // A user who only counts may lack that permission.
    dueRepeats -= await pauses.then(
      ({ count }) => count,
      (error: unknown) => (error instanceof StoreError && error.kind === 'denied' ? 0 : Promise.reject(error)),
    );
  }
  const optional = { ...(done > 0 && { done }), ...(dueRepeats > 0 && { dueRepeats }) };
  return { running, waiting, delayed, failed, ...optional, workers, paused: paused > 0 };
}

/** With another `parse` than jobIn(), the result stays JSON text too. */
export async function jobOf<Type>(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  call: CallOptions,
  parse: (bytes: Uint8Array) => StoredJob | undefined = jobIn,
): Promise<QueuedJob<Type> | undefined> {
  return (await readJobs<Type>(store, keys, [id], undefined, call, parse))[0];
}

/** The keys that describe a job. */
const JOB_KEYS = ['jobs', 'failed', RESULTS, 'claims', 'delays', 'alone', 'shared', 'postponed'] as const;
type JobKey = (typeof JOB_KEYS)[number];
/** The keys that tell whether a job is in a state, and describe it if so. */
const KEYS_BY_STATE: Readonly<Record<JobState, readonly JobKey[]>> = {
  running: ['jobs', 'claims', 'alone', 'shared', 'postponed'],
  waiting: ['jobs', 'claims', 'delays', 'alone', 'shared', 'postponed'],
  delayed: ['jobs', 'claims', 'delays', 'alone', 'shared', 'postponed'],
  failed: ['jobs', 'failed', 'alone'],
  done: ['jobs', 'failed', RESULTS, 'alone'],
};

/** Reads jobs with one request, if the server's limits allow it. Leaves out those that are not in `state`. */
export async function readJobs<Type>(
  store: BasicStore,
  keys: QueueKeys,
  ids: readonly string[],
  state: JobState | undefined,
  call: CallOptions,
  parse: (bytes: Uint8Array) => StoredJob | undefined = jobIn,
): Promise<QueuedJob<Type>[]> {
  const kinds = state === undefined ? JOB_KEYS : KEYS_BY_STATE[state];
  const nameOf = (kind: JobKey, id: string): string =>
    kind === 'alone' || kind === 'shared' || kind === 'postponed' ? keys.marker(kind, id) : keys.of(kind, id);
  const ranges = ids.flatMap((id) => kinds.map((kind) => ({ key: octets(nameOf(kind, id)), keysOnly: false })));
  const results = await new QueueReader(store, keys, () => call).read(ranges, kinds.length);

  const jobs = ids.map((id, at) => {
    const found = (kind: JobKey): KeyValue | undefined =>
      kinds.includes(kind) ? results[at * kinds.length + kinds.indexOf(kind)]?.keyValues[0] : undefined;
    return describeJob<Type>(store, keys, id, JOB_KEYS.map(found), call, parse);
  });
  return (await Promise.all(jobs)).filter(
    (job): job is QueuedJob<Type> => job !== undefined && job.state === (state ?? job.state),
  );
}

async function describeJob<Type>(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  [queued, failed, done, claim, delay, alone, shared, postponed]: readonly (KeyValue | undefined)[],
  call: CallOptions,
  parse: (bytes: Uint8Array) => StoredJob | undefined,
): Promise<QueuedJob<Type> | undefined> {
  const found = queued ?? failed ?? done;
  const job = found && parse(found.value);
  if (job === undefined || job.repeat !== undefined) return undefined;

  const ended = failed === undefined ? 'done' : 'failed';
  const state = queued === undefined ? ended : claim ? 'running' : delay ? 'delayed' : 'waiting';
  const counted = crashesOf({ alone, shared, claim });
  const crashes = counted.alone + counted.shared;
  const { group, attempts, addedAt, failedAt, doneAt, plannedAt, parts, parent } = job;

  // A stored `postponed` marker can be older than its job's last failure, and then says nothing. An import writes the
  // marker before the job's first version.
  const isPostponed = queued && postponed && (queued.version === 1 || postponed.modRevision >= queued.modRevision);
  const error = isPostponed ? truncateText(decodeUtf8(postponed.value)) : errorOf(job);

  // The delay of a parent also ends for a check of its parts, which may have to wait for a worker.
  const waitsForParts =
    state === 'waiting' && parts !== undefined
      ? !(
          await store
            .txn()
            .when(haveEnded(keys, id, 0, parts))
            .commit(call)
        ).succeeded
      : state === 'delayed' && decodeUtf8((delay as KeyValue).value) === WAITS_FOR_PARTS;

  const optional = {
    group,
    attempts,
    result: parse === jobIn ? resultOf(job) : job.result,
    error: state === 'done' ? job.error : crashes > 0 ? CRASHED_MESSAGE : error,
    stack: state === 'done' || crashes > 0 || isPostponed ? undefined : stackOf(job),
    doneAt,
    addedAt,
    failedAt,
    dueAt: state === 'delayed' ? Number(decodeUtf8((delay as KeyValue).value)) || undefined : undefined,
    process: state === 'running' ? truncateText(decodeUtf8((claim as KeyValue).value)) : undefined,
    runsAlone: (state === 'running' && crashes > 0 && alone?.modRevision === claim?.createRevision) || undefined,
    plannedAt,
    parts,
    waitsForParts: waitsForParts || undefined,
    parent: parent && { queue: parent.queue, id: parent.id },
  };
  return {
    id,
    state,
    value: job.value as Type,
    priority: job.priority ?? 0,
    failures: job.failures + (job.excused ?? 0) + crashes,
    ...Object.fromEntries(Object.entries(optional).filter(([, value]) => value !== undefined)),
  };
}

function resultOf({ result }: StoredJob): unknown {
  return result === undefined ? undefined : jobIn(octets(textOfJob(result, { failures: 0 })))?.value;
}

export function errorOf({ error, failures }: StoredJob): string | undefined {
  return error ?? (failures > 0 ? NO_ROOM_FOR_ERROR : undefined);
}

export async function workersOf(
  store: BasicStore,
  keys: QueueKeys,
  call: CallOptions,
): Promise<readonly QueueWorker[]> {
  return (await workerRecordsOf(store, keys, call)).filter((worker) => worker !== undefined);
}

/** Returns the oldest workers, and undefined for each record that describes none. */
export async function workerRecordsOf(
  store: BasicStore,
  keys: QueueKeys,
  call: CallOptions,
): Promise<readonly (QueueWorker | undefined)[]> {
  const range = { prefix: keys.workers, sort: { by: 'create' }, limit: WORKERS_MAX } as const;
  const { keyValues } = await store.kv.range({ ...range, ...call });
  return keyValues.map(({ value }) => {
    const record = parseRecord(value);
    const worker = fieldsOf(record, WORKER_FIELDS, ['process']);
    const rateLimit =
      worker && fieldsOf((record as { rateLimit?: unknown }).rateLimit, RATE_LIMIT_FIELDS, ['count', 'perMs']);
    return worker && { ...worker, ...(rateLimit && { rateLimit }) };
  });
}
