/** One attempt at a claimed job: calls the handler, and records a failure. */

import { backoffMs } from '../../common/backoff.js';
import { StoreError } from '../../common/errors.js';
import { octets } from '../../common/octets.js';
import { type Linked, linked } from '../../common/signals.js';
import { JOBS } from '../../common/tracing.js';
import { BasicStore } from '../../store/basic-store.js';
import { messageWithCauses } from '../messages.js';
import { tell } from '../retry.js';
import { type Claim, type Claims, type DoneJob, withCrashes } from './claims.js';
import { Effects } from './completion.js';
import { isJobError, JobError } from './job-error.js';
import { CRASHED, jobIn, type StoredJob } from './keys.js';
import type { JobHandler, WorkedQueue, WorkOptions } from './options.js';
import { recordOf } from './results.js';

/** The state that the attempts of one worker share. */
export interface Workplace<Type> {
  readonly store: BasicStore;
  readonly queue: WorkedQueue<Type>;
  readonly claims: Claims;
  readonly handler: JobHandler<Type>;
  readonly onFailure: WorkOptions<Type>['onFailure'];
  /** Aborted when the handlers must end, because the worker stops. */
  readonly interrupted: AbortSignal;
  /** The calls of `onFailure` that have not ended. They take no slot, but a worker that stops waits for them. */
  readonly hooks: Set<Promise<void>>;
}

/** Why the handler's signal was aborted: `stop` of the worker, or `loss` of the claim. */
type Interruption = 'none' | 'stop' | 'loss';

/**
 * The end of an attempt that has not succeeded. An `excused` attempt does not count. With `excused-unless-only`, it counts for a job
 * with one attempt, which applications choose for work that must not be repeated.
 */
type End = 'failed' | 'excused' | 'excused-unless-only';

const ENDS = {
  'never started': { none: 'failed', stop: 'excused', loss: 'excused' },
  'put the job off': { none: 'excused', stop: 'excused', loss: 'excused' },
  'threw JobError, or timed out': { none: 'failed', stop: 'failed', loss: 'failed' },
  'threw the abort': { none: 'failed', stop: 'excused', loss: 'excused-unless-only' },
  // Many libraries turn an abort into an error of their own.
  'threw, perhaps for the abort': { none: 'failed', stop: 'excused-unless-only', loss: 'excused-unless-only' },
  threw: { none: 'failed', stop: 'failed', loss: 'excused-unless-only' },
  'outlasts close()': { none: 'failed', stop: 'excused-unless-only', loss: 'failed' },
} as const satisfies Record<string, Record<Interruption, End>>;

interface Returned {
  readonly effects: Effects;
  readonly result: unknown;
}

/** Depth to which the causes of an error are searched for an abort. */
const CAUSES_MAX = 8;

export class Attempt<Type> {
  readonly claim: Claim;
  readonly #place: Workplace<Type>;
  readonly #leased: AbortSignal;
  /** The handler's signal. It is made when the handler asks for it, because that takes longer than many jobs do. */
  #ends: Linked | undefined;
  #isLost = false;
  #hasStarted = false;
  #hasSignal = false;
  #isOnly = true;
  /** Set once the time limit has passed. */
  #timeout: StoreError | undefined;
  #endRevocation: (() => void) | undefined;

  constructor(place: Workplace<Type>, claim: Claim) {
    this.#place = place;
    this.claim = claim;
    this.#leased = claim.lease.signal;
  }

  /** Tells the handler that its claim has been deleted. */
  lose(): void {
    this.#isLost = true;
    this.#ends?.abort();
  }

  /** Runs the job and records its result, a success without writes through `finish`. close() waits for both. */
  async run(job: StoredJob, finish: (done: DoneJob) => Promise<void>): Promise<void> {
    const { store, queue, claims } = this.#place;
    const { alone, shared, wasAlone } = this.claim.crashes;
    const attempts = job.attempts ?? queue.attempts;
    this.#isOnly = attempts === 1;
    const earlier = job.failures + (job.excused ?? 0) + alone + shared;
    // Applications choose one attempt for work that must not be repeated, so no crash is excused then.
    if (attempts === 1 ? earlier > 0 : job.failures + (wasAlone ? alone + shared : 0) >= attempts) {
      return await this.#fail(new Error(wasAlone || job.failures === 0 ? CRASHED : (job.error ?? CRASHED)), earlier, 0);
    }
    const record = (error: unknown): Promise<boolean> => this.#fail(error, earlier + 1, 1).then(() => true);
    const failed = async (error: unknown): Promise<boolean> => {
      if (!this.#isExcused(this.#conductOf(error))) return await record(error);
      if (!isJobError(error) || error.postponeMs === undefined) await claims.giveBack(this.claim);
      else await claims.giveBack(this.claim, error.postponeMs, messageWithCauses(error));
      return true;
    };
    const done = ({ effects, result }: Returned): Promise<boolean> => {
      const { claim } = this;
      const kept = queue.keepDoneMs === undefined ? undefined : recordOf(claim.stored, result, store.clock.dateMs());
      if (kept !== undefined) queue.eviction.add(kept.length);
      if (effects.isEmpty) return finish({ claim, job, kept }).then(() => true);
      // The writes get a transaction of their own, so that their refusal or their size concerns no other job.
      return claims
        .finishWith({ claim, job, kept }, effects)
        .catch((error: unknown) => record(finalIfInvalid(error, effects)));
    };
    const isRecorded = await store.running(this.#inTime(job, earlier + 1).then(done, failed));
    if (!isRecorded) await claims.giveBack(this.claim);
  }

  /** Call this when the claim has ended. */
  end(): void {
    this.#endRevocation?.();
  }

  /** Call this when close() waits no longer for the handler. The end of the process would otherwise count as the job's crash. */
  async abandon(): Promise<void> {
    if (this.#isExcused('outlasts close()')) await this.#place.claims.excuse(this.claim);
  }

  get #interruption(): Interruption {
    if (this.#isLost || this.#leased.aborted) return 'loss';
    return this.#place.interrupted.aborted ? 'stop' : 'none';
  }

  #conductOf(error: unknown): keyof typeof ENDS {
    if (isJobError(error) && error.postponeMs !== undefined) return 'put the job off';
    if (isJobError(error) || this.#timeout !== undefined) return 'threw JobError, or timed out';
    if (!this.#hasStarted) return 'never started';
    if (isAbort(error, this.#place.interrupted)) return 'threw the abort';
    const mayBeAbort = this.#hasSignal || (error as Partial<Error> | undefined)?.name === 'AbortError';
    return mayBeAbort ? 'threw, perhaps for the abort' : 'threw';
  }

  #isExcused(conduct: keyof typeof ENDS): boolean {
    const end = ENDS[conduct][this.#interruption];
    return end === 'excused' || (end === 'excused-unless-only' && !this.#isOnly);
  }

  /** Rejects at the time limit without waiting for the handler, which may never end. Its later result and its writes are dropped. */
  #inTime(job: StoredJob, attempt: number): Promise<Returned> {
    const { store, queue } = this.#place;
    const timeoutMs = job.timeoutMs ?? queue.timeoutMs;
    if (timeoutMs === undefined) return this.#call(job, attempt);
    return new Promise((resolve, reject) => {
      const stopTimer = store.clock.after(timeoutMs, () => {
        this.#timeout = new StoreError('timeout', 'rejected', `the job has exceeded its time limit of ${timeoutMs} ms`);
        reject(this.#timeout);
        // The claim lasts until the failure is recorded, which an outage can delay.
        const { id, revision } = this.claim;
        this.#endRevocation = BasicStore.writesOf(store).revoke({ key: queue.keys.of('claims', id), revision });
        this.#ends?.abort(this.#timeout);
        this.#ends?.end();
      });
      void this.#call(job, attempt).then(resolve, reject).finally(stopTimer);
    });
  }

  async #call(job: StoredJob, attempt: number): Promise<Returned> {
    const { queue, handler, interrupted } = this.#place;
    const { id, revision } = this.claim;
    const value = (queue.codec ? await queue.codec.decode(octets(JSON.stringify(job.value))) : job.value) as Type;
    // An aborted signal fires no further event, so a handler that started now could wait for ever.
    if (this.#interruption !== 'none' || this.#timeout !== undefined)
      throw new Error('the worker has lost the job, or is stopping');
    this.#hasStarted = true;
    let hasEnded = false;
    const signalOf = (): AbortSignal => {
      this.#hasSignal = true;
      this.#ends ??= linked(this.#leased, interrupted);
      if (this.#isLost || this.#timeout !== undefined) this.#ends.abort(this.#timeout);
      if (hasEnded || this.#timeout !== undefined) this.#ends.end();
      return this.#ends.signal;
    };
    const completion = new Effects();
    const context = {
      completion,
      get signal() {
        return signalOf();
      },
    };
    // Handlers pass their context on as the options of a call, which refuses any enumerable property that is no option.
    Object.defineProperty(context, 'completion', { enumerable: false });
    try {
      const given = { id, value, attempt, key: queue.keys.of('claims', id), revision };
      if (job.group !== undefined) Object.assign(given, { group: job.group });
      if (job.addedAt !== undefined) Object.assign(given, { addedAt: job.addedAt });
      const result = await JOBS.run({ name: queue.keys.name, id, attempt }, () => handler(given, context));
      // An arrow function without braces returns what completion.do() does, which is no result.
      return { effects: completion, result: result === completion ? undefined : result };
    } finally {
      completion.close();
      hasEnded = true;
      this.#ends?.end();
      this.#ends = undefined;
    }
  }

  /** Records a failed attempt. `added` is 0 if the attempt was an earlier one, and the job has none left. */
  async #fail(error: unknown, attempt: number, added: 0 | 1): Promise<void> {
    const { store, queue, claims, onFailure, hooks } = this.#place;
    const { claim } = this;
    // The job is parsed again, because the handler may have changed its value.
    const before = withCrashes(jobIn(claim.stored) as StoredJob, claim.crashes);
    const failures = Math.max(1, before.failures + added);
    const asked = isJobError(error) ? error : undefined;
    const isLast = added === 0 || asked?.retry === false || failures >= (before.attempts ?? queue.attempts);
    const job = { ...before, failures, error: messageWithCauses(error), failedAt: store.clock.dateMs() };
    const pauseMs = backoffMs(failures - 1, queue.retryAfterMs, queue.retryAfterMaxMs);
    const retryAfterMs = isLast ? undefined : (asked?.retryAfterMs ?? pauseMs);
    const outcome = retryAfterMs === undefined ? { keepMs: queue.keepFailedMs } : { retryAfterMs };
    // The hook may pause the queue or end the process, so the next job is not claimed before it is called.
    if (onFailure !== undefined) claims.slots.delete(claim);
    if (!(await claims.record(claim, job, outcome))) return;
    const { group } = job;
    const failed = { id: claim.id, value: job.value as Type, attempt, retryAfterMs, ...(group && { group }) };
    const hook = store.running(tell(`onFailure of the queue ${queue.keys.name}`, () => onFailure?.(error, failed)));
    hooks.add(hook);
    void hook.then(() => hooks.delete(hook));
  }
}

function isAbort(error: unknown, signal: AbortSignal, depth = 0): boolean {
  if (error === undefined || depth > CAUSES_MAX) return false;
  const { cause } = Object(error) as Partial<Error>;
  const isClosed = error instanceof StoreError && error.code === 'stopped';
  return error === signal.reason || isClosed || isAbort(cause, signal, depth + 1);
}

/** The store would refuse an invalid completion again, after the handler had done its work again. */
function finalIfInvalid(error: unknown, { repeatedKey }: Effects): unknown {
  if (!(error instanceof StoreError) || error.kind !== 'invalid') return error;
  const fault = repeatedKey === undefined ? 'is invalid' : `writes the key ${repeatedKey} twice`;
  return new JobError(`the job's completion ${fault}`, { retry: false, cause: error });
}
