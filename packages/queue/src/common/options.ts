/** The types and checks of what applications pass to a queue, and of what its handlers receive. */

import type { SchemaCodec } from '@quorate/recipes/codecs/codecs';
import type { Schema } from '@quorate/recipes/codecs/schema';
import { standardSchema } from '@quorate/recipes/codecs/schema';
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { Operation } from '@quorate/store/backend/backend';
import type { SharedLeases } from '@quorate/store/leases/shared-leases';
import type { Completion } from './completion.js';
import { delay } from './delay-check.js';
import type { Eviction } from './eviction.js';
import { GROUP_LENGTH_MAX, isGroup, type QueueKeys, REPEAT_IDS } from './keys.js';
import type { JobPart } from './parts.js';

export interface QueueOptions<Type, Input = Type> {
  /** Schema that validates each job's value, both when the job is added and before it runs. Default: any JSON. */
  readonly schema?: Schema<Input, Type> | undefined;
  /** Pause before a job that has failed is tried again, in milliseconds. Default: 10,000. */
  readonly retryAfterMs?: number | undefined;
  /**
   * Exponential backoff: the pause doubles with each further failure, up to this many milliseconds. Default:
   * `retryAfterMs`.
   */
  readonly retryAfterMaxMs?: number | undefined;
  /**
   * Maximum attempts per job, after which failed() lists it. A job keeps the value of the queue that added it, and
   * otherwise gets its worker's. Default: 5.
   */
  readonly attempts?: number | undefined;
  /**
   * Time limit of an attempt in milliseconds. The handler's signal is then aborted, and the attempt fails. A job keeps
   * the value of the queue that added it, and otherwise gets its worker's. Default: none.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long workers keep the given `id` of a completed job for deduplication, in milliseconds. 0 frees the id at once.
   * Default: one hour.
   */
  readonly rememberMs?: number | undefined;
  /**
   * How long a job is kept after its last attempt has failed, in milliseconds. Default: until it is retried or removed.
   */
  readonly keepFailedMs?: number | undefined;
  /**
   * How long a finished job and the result of its handler are kept, for get() and finished(), in milliseconds. Default:
   * not at all.
   */
  readonly keepDoneMs?: number | undefined;
  /**
   * At most `count` jobs start in any `perMs` milliseconds, across all workers. Jobs carry it to workers that have
   * none. Default: no limit.
   */
  readonly rateLimit?: { readonly count: number; readonly perMs: number } | undefined;
}

/** Largest `count` of a rate limit. Each start within `perMs` takes a key, which dispatchers keep in memory too. */
const PERMITS_MAX = 100_000;

export const QUEUE_CHECKS: OptionChecks<QueueOptions<unknown>> = {
  schema: standardSchema,
  retryAfterMs: checks.ttlMs(0),
  retryAfterMaxMs: checks.ttlMs(0),
  attempts: checks.integer(1),
  timeoutMs: checks.ttlMs(1),
  rememberMs: (name, value) => (value === 0 ? 0 : checks.ttlMs(1_000)(`${name}, unless 0,`, value)),
  keepFailedMs: checks.ttlMs(1),
  keepDoneMs: checks.ttlMs(1),
  rateLimit: checks.record({ count: checks.integer(1, PERMITS_MAX), perMs: checks.ttlMs(1) }),
};

export interface JobSettings {
  /**
   * An id for deduplication: adding another job with the same id has no effect. After the job is done, the id is
   * remembered for at least `rememberMs` and at most twice as long. Default: a random UUID, which is not remembered.
   */
  readonly id?: string | undefined;
  /** Delay in milliseconds before the job may start. On etcd, the delay is rounded up to whole seconds. */
  readonly delayMs?: number | undefined;
  /** An integer from -2,097,152 to 2,097,152. Jobs with a higher priority start first. Default: 0. */
  readonly priority?: number | undefined;
  /**
   * The jobs of one group run one at a time, in the order in which they were added. setGroupParallel() lets several
   * run. At most 256 characters. Default: no group.
   */
  readonly group?: string | undefined;
  /** Maximum attempts for this job. Default: the queue's `attempts`. */
  readonly attempts?: number | undefined;
  /** Time limit of an attempt at this job in milliseconds. Default: the queue's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /**
   * Jobs from `prepare()` of any queue, which are added together with this job. The job starts when each part is done,
   * and fails if one has failed for good or was removed. A part may have parts. Default: none.
   */
  readonly parts?: readonly Operation[] | undefined;
}

export interface NewJobOptions extends CallOptions, JobSettings {}

/** A job for addMany(). */
export interface NewJob<Type> extends JobSettings {
  readonly value: Type;
}

export const PRIORITY_MAX = 2_097_152;

export const JOB_CHECKS: OptionChecks<JobSettings> = {
  id(name, value) {
    const id = checks.name(name, value);
    if (id.startsWith(REPEAT_IDS)) {
      throw checks.invalidValue(name, id, `an id that does not begin with "${REPEAT_IDS}"`);
    }
    return id;
  },
  delayMs: delay,
  priority: checks.integer(-PRIORITY_MAX, PRIORITY_MAX),
  group: checks.kind(`a well-formed Unicode string of 1 to ${GROUP_LENGTH_MAX} characters`, isGroup),
  attempts: QUEUE_CHECKS.attempts,
  timeoutMs: QUEUE_CHECKS.timeoutMs,
  parts: checks.kind('a list of jobs, each from `await queue.prepare(value)`', Array.isArray),
};

export const ADD_CHECKS: OptionChecks<NewJobOptions> = { ...CALL_OPTION_CHECKS, ...JOB_CHECKS };

export const NEW_JOB_CHECKS: OptionChecks<NewJob<unknown>> = { value: (_, value) => value, ...JOB_CHECKS };

/**
 * One attempt at a job. Pass this object as a write's `fence` option, so that the write fails if this worker has lost
 * the job.
 */
export interface Job<Type> {
  readonly id: string;
  readonly value: Type;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** The job's group, if it has one. */
  readonly group?: string;
  /**
   * Time of `add()` or `prepare()` by the producer's clock, in milliseconds since 1970. Retries keep that time. A
   * stored job may lack it, for example after a retry at the size limit.
   */
  readonly addedAt?: number;
  /** Planned time in milliseconds since 1970, if the job is a run of a repeat. */
  readonly plannedAt?: number;
  /** Key of this worker's claim on the job. */
  readonly key: string;
  /** Revision at which the job was claimed. Increases with each attempt, so it can serve as a fencing token. */
  readonly revision: number;
}

/** A job as its handler gets it. `PartResult` is the type of its parts' results. */
export interface JobWithParts<Type, PartResult = unknown> extends Job<Type> {
  /** How the job's parts have ended, in the order in which they were given. Empty for a job without parts. */
  readonly parts: readonly JobPart<PartResult>[];
}

/**
 * Job handler. `signal` is aborted when the worker loses its claim on the job or is stopping, and at the job's time
 * limit.
 */
export type JobHandler<Type, PartResult = unknown> = (
  job: JobWithParts<Type, PartResult>,
  context: { readonly signal: AbortSignal; readonly completion: Completion },
) => unknown;

/** Job handler that uses no completion. */
export type JobWork<Type> = (job: Job<Type>, context: { readonly signal: AbortSignal }) => unknown;

/** An attempt that has failed. */
export interface FailedAttempt<Type> {
  readonly id: string;
  /** The job's value, as `queue.get()` returns it. */
  readonly value: Type;
  /** Attempt number, starting at 1. */
  readonly attempt: number;
  /** The job's group, if it has one. */
  readonly group?: string;
  /** Pause before the next attempt in milliseconds, or undefined if this attempt was the last. */
  readonly retryAfterMs: number | undefined;
}

export interface WorkOptions<Type = unknown> {
  /** Number of jobs that this process works on at the same time. Default: 1. */
  readonly parallel?: number | undefined;
  /** If this process dies, other workers take over its jobs after this many milliseconds. Default: 10,000. */
  readonly ttlMs?: number | undefined;
  /**
   * Timeout in milliseconds for the first contact with the store. During later outages, the worker waits indefinitely.
   * Default: no timeout.
   */
  readonly deadlineMs?: number | undefined;
  /**
   * Abort this signal to stop the worker. If a handler throws because its own signal is aborted, the attempt does not
   * count, unless the job has `attempts: 1`.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Time in milliseconds from the worker's stop until the signals of its running jobs are aborted. May be Infinity.
   * Default: 0.
   */
  readonly graceMs?: number | undefined;
  /**
   * Called after a failed attempt has been recorded, and when a job is given up because it crashed its processes.
   * Default: a warning at the worker's first error that is not a JobError.
   */
  readonly onFailure?: ((error: unknown, attempt: FailedAttempt<Type>) => unknown) | undefined;
  /** Whether the handler also gets jobs with a part that has failed or was removed. Default: such a job fails. */
  readonly allowFailedParts?: boolean | undefined;
}

export const WORK_CHECKS: OptionChecks<WorkOptions> = {
  parallel: checks.integer(1),
  ttlMs: checks.ttlMs(1),
  ...CALL_OPTION_CHECKS,
  graceMs: checks.milliseconds(0),
  onFailure: checks.callback(),
  allowFailedParts: checks.flag,
};

/** A queue's options with their defaults, as its workers need them. */
export interface QueueSettings<Type> {
  readonly keys: QueueKeys;
  /** Undefined without a schema. */
  readonly codec: SchemaCodec<unknown, Type> | undefined;
  /** The leases of the `done` keys. Undefined if no id is remembered. */
  readonly doneLeases: SharedLeases | undefined;
  readonly eviction: Eviction;
  readonly attempts: number;
  readonly timeoutMs: number | undefined;
  readonly retryAfterMs: number;
  readonly retryAfterMaxMs: number;
  readonly keepFailedMs: number | undefined;
  readonly keepDoneMs: number | undefined;
  readonly rateLimit: QueueOptions<Type>['rateLimit'];
}

/** A running call of work(), with its settings. */
export interface QueueWorker {
  /** Host name and process id. */
  readonly process: string;
  /** Time at which work() was called, in milliseconds since 1970. */
  readonly startedAt: number;
  readonly parallel: number;
  readonly ttlMs: number;
  readonly attempts: number;
  readonly retryAfterMs: number;
  readonly retryAfterMaxMs: number;
  readonly keepFailedMs?: number | undefined;
  readonly keepDoneMs?: number | undefined;
  readonly rateLimit?: { readonly count: number; readonly perMs: number } | undefined;
}

export type RunSettings = Pick<JobSettings, 'priority' | 'group' | 'attempts' | 'timeoutMs'>;
