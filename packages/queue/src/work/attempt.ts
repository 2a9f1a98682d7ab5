/**
 * One attempt at a claimed job. run() calls the handler under the job's time limit, and records one of three results:
 * the job is done, the attempt has failed, or the attempt does not count (attempt-rules.ts) and the job returns to the
 * queue.
 */

import { backoffMs } from '@quorate/common/backoff';
import { messageWithCauses, stackWithCauses } from '@quorate/recipes/common/error-text';
import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { callHook } from '@quorate/recipes/common/retry';
import { describeValue } from '@quorate/store/arguments/values';
import { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { octets } from '@quorate/store/common/octets';
import { withIdleTimeout } from '@quorate/store/common/progress';
import { type LinkedSignal, linkSignals } from '@quorate/store/common/signals';
import { JOB_TRACING } from '@quorate/store/common/tracing';
import { withRefusedKey } from '@quorate/store/writes/refused-keys';
import { CompletionWrites } from '../common/completion.js';
import { isJobError, JobError } from '../common/job-error.js';
import { CRASHED_MESSAGE, jobIn, type PartLink, QueueKeys, type StoredJob } from '../common/keys.js';
import type { JobHandler, JobWithParts, QueueSettings, WorkOptions } from '../common/options.js';
import {
  awaitAgainOperation,
  endLostPartOperations,
  forHandler,
  type JobPart,
  partEndOf,
  readParts,
  waitAgainOperation,
} from '../common/parts.js';
import { decoded, decodesReads } from '../common/values.js';
import { recordOf } from '../inspect/results.js';
import {
  earlierAttemptsOf,
  type HandlerOutcome,
  hasUsedAllAttempts,
  type Interruption,
  isExcused,
} from './attempt-rules.js';
import { type Claim, type DoneJob, withCrashes } from './claim.js';
import { type Claims } from './claims.js';

/** The state that the attempts of one worker share. */
export interface WorkerContext<Type> {
  readonly store: BasicStore;
  readonly queue: QueueSettings<Type>;
  readonly claims: Claims;
  readonly handler: JobHandler<Type>;
  readonly onFailure: WorkOptions<Type>['onFailure'];
  readonly allowFailedParts: boolean;
  /** Receives the errors that fail an attempt, except a handler's own JobError. */
  readonly onUnexpectedError: (error: unknown, id: string) => void;
  /** Aborted when the handlers must end, because the worker stops. */
  readonly interrupted: AbortSignal;
  /** The calls of `onFailure` that have not ended. They take no slot, but a worker that stops waits for them. */
  readonly hooks: Set<Promise<void>>;
}

interface HandlerResult {
  /** The writes that the handler has added to its completion. */
  readonly effects: CompletionWrites;
  readonly result: unknown;
}

/** Depth to which the causes of an error are searched for an abort. */
const CAUSES_MAX = 8;
/** Shortest pause in milliseconds for a part whose worker lacks a permission. */
const DENIED_DELAY_MS = 10_000;
const NO_PARTS: readonly JobPart[] = Object.freeze([]);

export class Attempt<Type> {
  readonly claim: Claim;
  readonly #worker: WorkerContext<Type>;
  readonly #job: StoredJob;
  /** Records a successful job whose completion has no writes. The worker batches these. */
  readonly #finish: (done: DoneJob) => Promise<void>;
  /** The number of this attempt, starting at 1. */
  readonly #number: number;
  readonly #attemptsMax: number;
  readonly #leaseSignal: AbortSignal;
  #parts = NO_PARTS;
  #handlerState: 'not-started' | 'running' | 'ended' = 'not-started';
  /** Created on first use, because creating a signal takes longer than many jobs do. */
  #handlerSignal: LinkedSignal | undefined;
  #hasUsedSignal = false;
  #isClaimLost = false;
  /** Set once the time limit has passed. */
  #timeoutError: StoreError | undefined;
  #forgetRevokedFence: (() => void) | undefined;

  constructor(worker: WorkerContext<Type>, claim: Claim, job: StoredJob, finish: (done: DoneJob) => Promise<void>) {
    this.#worker = worker;
    this.claim = claim;
    this.#job = job;
    this.#finish = finish;
    this.#number = earlierAttemptsOf(job, claim.crashes) + 1;
    this.#attemptsMax = job.attempts ?? worker.queue.attempts;
    this.#leaseSignal = claim.lease.signal;
  }

  /** Runs the job and records its result. The store's close() waits for both. */
  async run(): Promise<void> {
    const { store, claims } = this.#worker;
    const { crashes } = this.claim;
    const job = this.#job;
    if (job.parent !== undefined && !(await this.#mayEndPart(job.parent))) return;
    if (job.parts !== undefined && !(await this.#loadParts(job.parts))) return;
    if (hasUsedAllAttempts(job, crashes, this.#attemptsMax)) {
      const message = crashes.wasAlone || job.failures === 0 ? CRASHED_MESSAGE : (job.error ?? CRASHED_MESSAGE);
      return await this.#fail(new Error(message), this.#number - 1, 0);
    }
    const recording = this.#callWithTimeout().then(
      (returned) => this.#recordSuccess(returned),
      (error: unknown) => this.#recordError(error),
    );
    const isRecorded = await store.running(recording);
    if (!isRecorded) await claims.releasing.release(this.claim);
  }

  /** Postpones a part whose end the worker's user may not record, because each attempt would repeat its work. */
  async #mayEndPart(link: PartLink): Promise<boolean> {
    const [{ store, queue, claims }, parent] = [this.#worker, link.queue];
    if (await claims.writer.parts.mayWrite(new QueueKeys(parent), this.claim.lease.signal)) {
      const awaiting = link.isRetried && [awaitAgainOperation(link, { id: this.claim.id, queue: queue.keys.name })];
      if (awaiting) await claims.writer.withRetries(this.#leaseSignal, () => commitWithReserve(store, [], awaiting));
      return true;
    }
    const reason = `the job is a part of a job in ${parent}, so its worker needs READ and WRITE on ${parent}/`;
    this.#worker.onUnexpectedError(new StoreError('permission-denied', 'rejected', reason), this.claim.id);
    await claims.releasing.release(this.claim, Math.max(queue.retryAfterMs, DENIED_DELAY_MS), reason);
    return false;
  }

  /** Reads how the job's parts have ended. Ends the claim and returns false if the handler cannot start. */
  async #loadParts(count: number): Promise<boolean> {
    const { store, queue, claims, interrupted } = this.#worker;
    const [{ keys }, { claim }, call] = [queue, this, withIdleTimeout({ signal: interrupted })];
    const { id, crashes } = claim;
    const parts = await claims.writer.withRetries(interrupted, () => readParts(store, keys, id, count, call));
    const isPending = parts?.some(({ state }) => state === 'pending');
    const missing = this.#worker.allowFailedParts ? undefined : parts?.find(({ state }) => state !== 'done');

    // The crashes go into the job's record first. The job then comes back here at once.
    if (parts === undefined || (isPending && crashes.alone + crashes.shared > 0)) await claims.releasing.release(claim);
    else if (parts.length < count) {
      await this.#recordFailure(new JobError("the keys of the job's parts have been deleted", { retry: false }));
    } else if (isPending) {
      // A user may run a job without a permission on the queues of its parts. The next check then tries again.
      await commitWithReserve(store, [], endLostPartOperations(keys, id, parts), [], call).catch(() => {});
      await claims.releasing.putBack(claim, [waitAgainOperation(keys, id, count)]);
    } else if (missing !== undefined) {
      const end = missing.state === 'failed' ? `has failed: ${missing.error}` : 'was removed';
      await this.#recordFailure(new JobError(`the part ${describeValue(missing.id)} ${end}`, { retry: false }));
    } else this.#parts = parts.map(forHandler);
    return this.#parts !== NO_PARTS;
  }

  /** Aborts the handler's signal, because the claim has been deleted. */
  onClaimLost(): void {
    this.#isClaimLost = true;
    this.#handlerSignal?.abort();
  }

  /** Call this when the claim has ended. */
  end(): void {
    this.#forgetRevokedFence?.();
  }

  /**
   * Call this when close() stops waiting for the handler. The end of the process would otherwise count as the job's
   * crash.
   */
  async abandon(): Promise<void> {
    if (this.#isExcused('outlasts close()')) await this.#worker.claims.releasing.deleteCrashMarker(this.claim);
  }

  /**
   * Rejects at the time limit without waiting for the handler, which may never end. Its later result and its writes are
   * dropped.
   */
  #callWithTimeout(): Promise<HandlerResult> {
    const { store, queue } = this.#worker;
    const timeoutMs = this.#job.timeoutMs ?? queue.timeoutMs;
    if (timeoutMs === undefined) return this.#callHandler();

    return new Promise((resolve, reject) => {
      const stopTimer = store.clock.after(timeoutMs, () => {
        this.#timeoutError = new StoreError(
          'timeout',
          'rejected',
          `the job has exceeded its time limit of ${timeoutMs} ms`,
        );
        reject(this.#timeoutError);

        // The claim lasts until the failure is recorded, which an outage can delay. Writes with `fence: job` must fail
        // from now on.
        const { id, revision } = this.claim;
        this.#forgetRevokedFence = BasicStore.writesOf(store).revoke({ key: queue.keys.of('claims', id), revision });
        this.#handlerSignal?.abort(this.#timeoutError);
        this.#handlerSignal?.end();
      });

      void this.#callHandler().then(resolve, reject).finally(stopTimer);
    });
  }

  async #callHandler(): Promise<HandlerResult> {
    const { queue, handler } = this.#worker;
    const stored = this.#job.value;
    const value = (queue.codec ? await queue.codec.decode(octets(JSON.stringify(stored))) : stored) as Type;

    // An aborted signal fires no further event, so a handler that started now could wait for ever.
    if (this.#interruption !== 'none' || this.#timeoutError !== undefined) {
      throw new Error('the worker has lost the job, or is stopping');
    }

    this.#handlerState = 'running';
    const completion = new CompletionWrites();
    const context = handlerContextOf(completion, () => this.#signalForHandler());

    try {
      const job = this.#jobForHandler(value);
      const result = await JOB_TRACING.run({ name: queue.keys.name, id: job.id, attempt: job.attempt }, () =>
        handler(job, context),
      );
      // The handler `() => completion.do(...)` returns the completion itself, which is not meant as a result.
      return { effects: completion, result: result === completion ? undefined : result };
    } finally {
      completion.close();
      this.#handlerState = 'ended';
      this.#handlerSignal?.end();
      this.#handlerSignal = undefined;
    }
  }

  #jobForHandler(value: Type): JobWithParts<Type> {
    const { id, revision } = this.claim;
    const { group, addedAt, plannedAt } = this.#job;
    const key = this.#worker.queue.keys.of('claims', id);
    const job = { id, value, attempt: this.#number, parts: this.#parts, key, revision };
    if (plannedAt !== undefined) Object.assign(job, { plannedAt });
    if (group !== undefined) Object.assign(job, { group });
    if (addedAt !== undefined) Object.assign(job, { addedAt });
    return job;
  }

  /**
   * The handler may first ask for its signal after an abort, or after it has returned. The new signal then catches up.
   */
  #signalForHandler(): AbortSignal {
    const hasTimedOut = this.#timeoutError !== undefined;
    this.#hasUsedSignal = true;
    this.#handlerSignal ??= linkSignals(this.#leaseSignal, this.#worker.interrupted);
    if (this.#isClaimLost || hasTimedOut) this.#handlerSignal.abort(this.#timeoutError);
    if (this.#handlerState === 'ended' || hasTimedOut) this.#handlerSignal.end();
    return this.#handlerSignal.signal;
  }

  /** Resolves with false if nothing was written, because the job has changed meanwhile. */
  #recordSuccess({ effects, result }: HandlerResult): Promise<boolean> {
    const { store, queue, claims } = this.#worker;
    const { claim } = this;
    const resultRecord = queue.keepDoneMs === undefined ? undefined : recordOf(claim, result, store.clock.dateMs());
    if (resultRecord !== undefined) queue.eviction.add(resultRecord.length);
    const partEnd = this.#job.parent && partEndOf(queue.keys, claim.id, this.#job, 'done', { result });
    const done: DoneJob = { claim, job: this.#job, resultRecord, partEnd };
    if (effects.isEmpty) return this.#finish(done).then(() => true);
    // The handler's writes get a transaction of their own, so that their refusal or their size affects no other job.
    return claims.finishing.finishWith(done, effects).catch((cause: unknown) => {
      const error = withRefusedKey(cause, effects.operations);
      // The JobError below is the worker's own, so the handler has not expected this failure.
      this.#worker.onUnexpectedError(error, claim.id);
      return this.#recordFailure(withoutRetryIfInvalid(error, effects, queue.keys, claim.id));
    });
  }

  /** Records a failure, or returns the job to the queue if the attempt does not count. */
  async #recordError(error: unknown): Promise<true> {
    const { claims } = this.#worker;
    if (!this.#isExcused(this.#outcomeOf(error))) return await this.#recordFailure(error);
    if (!isJobError(error) || error.postponeMs === undefined) await claims.releasing.release(this.claim);
    else await claims.releasing.release(this.claim, error.postponeMs, messageWithCauses(error));
    return true;
  }

  #outcomeOf(error: unknown): HandlerOutcome {
    if (isJobError(error) && error.postponeMs !== undefined) return 'postponed the job';
    if (isJobError(error) || this.#timeoutError !== undefined) return 'threw JobError, or timed out';
    if (this.#handlerState === 'not-started') return 'never started';
    const mayBeAbort =
      this.#hasUsedSignal ||
      (error as Partial<Error> | undefined)?.name === 'AbortError' ||
      isAbort(error, this.#worker.interrupted);
    return mayBeAbort ? 'threw, perhaps for the abort' : 'threw';
  }

  get #interruption(): Interruption {
    if (this.#isClaimLost || this.#leaseSignal.aborted) return 'loss';
    return this.#worker.interrupted.aborted ? 'stop' : 'none';
  }

  #isExcused(outcome: HandlerOutcome): boolean {
    return isExcused(outcome, this.#interruption, this.#attemptsMax);
  }

  #recordFailure(error: unknown): Promise<true> {
    return this.#fail(error, this.#number, 1).then(() => true);
  }

  /**
   * Records a failed attempt. `newFailures` is 0 if the handler was not called, because the job had no attempt left.
   */
  async #fail(error: unknown, attempt: number, newFailures: 0 | 1): Promise<void> {
    const { store, queue, claims, onFailure, hooks } = this.#worker;
    const { claim } = this;
    // The job is parsed again, because the handler may have changed its value.
    const before = withCrashes(jobIn(claim.stored) as StoredJob, claim.crashes);
    const failures = Math.max(1, before.failures + newFailures);
    const jobError = isJobError(error) ? error : undefined;
    if (jobError === undefined) this.#worker.onUnexpectedError(error, claim.id);
    const isLast = newFailures === 0 || jobError?.retry === false || failures >= (before.attempts ?? queue.attempts);

    // The error of a crash or a time limit is the worker's own, so its stack says nothing about the handler.
    const text = newFailures === 0 || error === this.#timeoutError ? undefined : stackWithCauses(error);
    const failedAt = store.clock.dateMs();
    const stack = text === undefined ? undefined : { at: failedAt, text };
    // A job with a single attempt fails for a crash that would otherwise be excused, and that crash counts once.
    const excused = before.failures + newFailures === 0 ? undefined : before.excused;
    const job = { ...before, failures, excused, error: messageWithCauses(error), stack, failedAt };

    const pauseMs = backoffMs(failures - 1, queue.retryAfterMs, queue.retryAfterMaxMs);
    const retryAfterMs = isLast ? undefined : (jobError?.retryAfterMs ?? pauseMs);
    const outcome = retryAfterMs === undefined ? { keepMs: queue.keepFailedMs } : { retryAfterMs };

    // The hook may pause the queue or end the process, so the next job is not claimed before it is called.
    if (onFailure !== undefined) claims.writer.slots.delete(claim);
    if (!(await claims.releasing.record(claim, job, outcome))) return;

    const { group, value } =
      onFailure !== undefined && decodesReads(queue.codec) ? await decoded(queue.codec, job) : job;
    const failed = { id: claim.id, value: value as Type, attempt, retryAfterMs, ...(group && { group }) };
    const hook = store.running(callHook(`onFailure of the queue ${queue.keys.name}`, () => onFailure?.(error, failed)));
    hooks.add(hook);
    void hook.then(() => hooks.delete(hook));
  }
}

const SIGNAL_OF = Symbol('signalOf');
/**
 * All contexts share this getter. V8 puts an object's own getters into the old generation, from where they would keep
 * each finished job alive until the next full collection.
 */
const SIGNAL_GETTER: PropertyDescriptor = {
  get(this: { [SIGNAL_OF](): AbortSignal }): AbortSignal {
    return this[SIGNAL_OF]();
  },
  enumerable: true,
  configurable: true,
};

function handlerContextOf(completion: CompletionWrites, signalOf: () => AbortSignal): Parameters<JobHandler<never>>[1] {
  // Handlers pass their context on as the options of a call, which refuses any unknown enumerable property.
  const context = Object.defineProperty({}, 'completion', { value: completion, writable: true, configurable: true });
  Object.defineProperty(context, SIGNAL_OF, { value: signalOf, configurable: true });
  return Object.defineProperty(context, 'signal', SIGNAL_GETTER) as Parameters<JobHandler<never>>[1];
}

function isAbort(error: unknown, signal: AbortSignal, depth = 0): boolean {
  if (error === undefined || depth > CAUSES_MAX) return false;
  const { cause } = Object(error) as Partial<Error>;
  const isClosed = error instanceof StoreError && error.code === 'stopped';
  return error === signal.reason || isClosed || isAbort(cause, signal, depth + 1);
}

/**
 * An invalid completion fails the job for good: a retry would repeat the handler's work, and the store would refuse it
 * again.
 */
function withoutRetryIfInvalid(error: unknown, completion: CompletionWrites, keys: QueueKeys, id: string): unknown {
  if (!(error instanceof StoreError) || error.kind !== 'invalid') return error;

  const { repeatedKey } = completion;
  let fault = repeatedKey === undefined ? 'is invalid' : `writes the key ${repeatedKey} twice`;
  if (completion.puts(keys.of('jobs', id))) {
    fault = `adds a job with its own id ${describeValue(id)}; give the next job another id, or none`;
  }
  return new JobError(`the job's completion ${fault}`, { retry: false, cause: error });
}
