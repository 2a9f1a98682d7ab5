/**
 * Retries the calls of an embedded member until their deadline while it has no leader, and gives each write a request
 * id so that it is applied once.
 */

import {
  type AttemptFailure,
  type CallOptions,
  type Clock,
  type DeduplicatedWrite,
  RequestIdIssuer,
} from '@quorate/api';
import { backoffMs } from '@quorate/common/backoff';
import { nodePlatform } from '@quorate/io/node';
import {
  type Failure,
  type FailureCode,
  type LongListener,
  outcomeUnknown,
  type ReadDone,
  type Result,
} from '@quorate/replica';
import { type Command, encodeCommand, type Response, withRequestId } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { storeError } from '../member/key-value.js';
import { uncheckedStoreOf } from '../member/privileged-executor.js';
import type { ServedExecutor } from '../member/user-executor.js';

/** Milliseconds before the second retry. The pause doubles. */
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 200;
/**
 * Milliseconds by which the attempts end before the caller's own timer, which cannot know that a write has had no
 * effect.
 */
const DEADLINE_MARGIN_MS = 5;
const TRANSIENT_CODES: ReadonlySet<FailureCode> = new Set(['outcome-unknown', 'no-leader', 'not-leader', 'timeout']);

export interface CallRetrierOptions {
  readonly clock: Clock;
  /** The deadline of a call that has none of its own. */
  readonly timeoutMs: number;
  /** Whether another member could become the leader. A sole member saves the cost of write deduplication. */
  hasPeers(): boolean;
  /** Whether the member has not caught up since its start. */
  isBehind(): boolean;
}

export interface WriteCall extends CallOptions {
  /** Called before each attempt, unless an earlier one may have been applied. A lease's time counts from then. */
  readonly onSend?: (() => void) | undefined;
}

type Done = (result: Result<Response>) => void;

/** The pauses between the attempts of one call, and its deadline. A call that succeeds at once sets no timer. */
class RetryTimer {
  isOver = false;
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  readonly #endMs: number;
  readonly #giveUp: () => void;
  #retries = 0;
  #cancelDeadline: (() => void) | undefined;
  #cancelPause: (() => void) | undefined;

  constructor(
    { clock, timeoutMs }: CallRetrierOptions,
    { deadlineMs = timeoutMs, signal }: CallOptions,
    giveUp: () => void,
  ) {
    this.#clock = clock;
    this.#signal = signal;
    this.#endMs = clock.nowMs() + deadlineMs - DEADLINE_MARGIN_MS;
    this.#giveUp = giveUp;
  }

  retry(send: () => void): void {
    const clock = this.#clock;
    if (this.#endMs !== Infinity) this.#cancelDeadline ??= clock.after(this.#endMs - clock.nowMs(), this.#giveUp);
    const pauseMs = this.#retries === 0 ? 0 : backoffMs(this.#retries - 1, PAUSE_MS, PAUSE_MS_MAX);
    this.#cancelPause = clock.after(pauseMs, () => (this.#signal?.aborted === true ? this.#giveUp() : send()));
    this.#retries += 1;
  }

  end(): void {
    this.isOver = true;
    this.#cancelDeadline?.();
    this.#cancelPause?.();
  }
}

export class CallRetrier {
  readonly #options: CallRetrierOptions;
  readonly #requestIds: RequestIdIssuer;
  /** The writes that wait for the member to catch up, in their order. */
  readonly #awaitingCatchUp: ReadDone[] = [];

  constructor(options: CallRetrierOptions) {
    this.#options = options;
    this.#requestIds = new RequestIdIssuer(options.clock);
  }

  /** Calls `done` once a read of the local store is linearizable. */
  read(executor: ServedExecutor, call: CallOptions, done: ReadDone): void {
    let last: Result<undefined>;
    const end = (): void => {
      attempts.end();
      done(last);
    };
    const attempts = new RetryTimer(this.#options, call, end);
    const onResult: ReadDone = (result) => {
      if (attempts.isOver) return;
      last = result;
      if (result.ok || !TRANSIENT_CODES.has(result.code)) end();
      else attempts.retry(() => executor.read('linearizable', onResult));
    };
    executor.read('linearizable', onResult);
  }

  execute(
    executor: ServedExecutor,
    command: Command,
    call: WriteCall,
    done: Done,
    long: LongListener | undefined,
  ): void {
    if (this.#options.hasPeers() || this.#mustCatchUp(executor)) this.#write(executor, command, call, done, long);
    else executor.execute(command, done, long);
  }

  #write(
    executor: ServedExecutor,
    command: Command,
    call: WriteCall,
    done: Done,
    long: LongListener | undefined,
  ): void {
    const bytes = encodeCommand(nodePlatform, command);
    let write: DeduplicatedWrite | undefined;
    let failureAtDeadline: Failure = outcomeUnknown;
    const attempts = new RetryTimer(this.#options, call, () => finish(failureAtDeadline));

    const finish: Done = (result) => {
      const marked = result.ok || write?.requestId === undefined ? result : { ...result, isNumbered: true };
      end(() => done(marked));
    };
    const end = (report: () => void): void => {
      if (attempts.isOver) return;
      attempts.end();
      write?.end();
      report();
    };

    const onResult: Done = (result) => {
      if (attempts.isOver) return;
      const decision = retryDecisionOf(attemptFailureOf(executor, result, write?.isOutcomeUnknown === true), write);
      if (!result.ok && write?.isOutcomeUnknown !== true) failureAtDeadline = result;
      if (decision === 'resend') send();
      else if (decision === 'retry') attempts.retry(begin);
      else finish(decision === 'unknown' ? unknownOutcomeAfter(result) : result);
    };

    const begin = (): void => {
      if (this.#mustCatchUp(executor)) this.#catchUp(executor, (read) => (read.ok ? send() : onResult(read)));
      else send();
    };

    const send = (): void => {
      if (attempts.isOver) return;
      if (this.#usesRequestIds(executor)) write ??= this.#requestIds.begin();
      const requestId = write?.requestId;
      if (write?.isOutcomeUnknown !== true) call.onSend?.();
      failureAtDeadline = outcomeUnknown;

      // Each attempt needs bytes of its own, because the log keeps them.
      executor.put(requestId === undefined ? Buffer.from(bytes) : withRequestId(nodePlatform, bytes, requestId), {
        put: (revision) => onResult({ ok: true, value: { kind: 'put', revision, previous: undefined } }),
        done: onResult,
        long: long && ((response, resultsMax) => end(() => long(response, resultsMax))),
      });
    };

    begin();
  }

  #usesRequestIds(executor: ServedExecutor): boolean {
    return uncheckedStoreOf(executor).clusterVersion >= SINCE.sessions && this.#options.hasPeers();
  }

  /**
   * A member that has just started may not have applied the entries that add its peers and raise the cluster version.
   */
  #mustCatchUp(executor: ServedExecutor): boolean {
    return this.#awaitingCatchUp.length > 0 || (this.#options.isBehind() && !this.#usesRequestIds(executor));
  }

  #catchUp(executor: ServedExecutor, done: ReadDone): void {
    if (this.#awaitingCatchUp.push(done) > 1) return;
    executor.read('linearizable', (result) => {
      for (const waiter of this.#awaitingCatchUp.splice(0)) waiter(result);
    });
  }
}

/** Decides whether to retry. A write without a request id is retried only if it has had no effect. */
function retryDecisionOf(
  attemptFailure: AttemptFailure | undefined,
  write: DeduplicatedWrite | undefined,
): ReturnType<DeduplicatedWrite['failed']> | 'done' {
  if (write === undefined) return attemptFailure?.kind === 'refused' && attemptFailure.isTransient ? 'retry' : 'done';
  if (attemptFailure !== undefined) return write.failed(attemptFailure);
  write.succeeded();
  return 'done';
}

/** Returns undefined for a success. */
function attemptFailureOf(
  executor: ServedExecutor,
  result: Result<Response>,
  isOutcomeUnknown: boolean,
): AttemptFailure | undefined {
  if (!result.ok) {
    // `busy` is retried only after an unknown outcome, because a program that writes too fast would otherwise fill its
    // heap with waiting writes.
    const isTransient = TRANSIENT_CODES.has(result.code) || (result.code === 'busy' && isOutcomeUnknown);
    return { kind: result.outcome === 'unknown' ? 'unknown' : 'refused', isTransient };
  }

  const response = result.value;
  if (response.kind !== 'error') return undefined;
  if (response.isFinal === true) return { kind: 'final' };
  if (response.code === 'session-lost') {
    return {
      kind: 'session-lost',
      openingMs: uncheckedStoreOf(executor).deduplicator.newSessionStartMs(executor.user),
    };
  }
  return { kind: response.code === 'result-not-kept' ? 'unknown' : 'refused', isTransient: false };
}

/** Returns the failure of a write that may have been applied, with the reason why its retry failed. */
function unknownOutcomeAfter(result: Result<Response>): Result<Response> {
  if (!result.ok && result.outcome === 'unknown') return result;
  const response = result.ok ? result.value : undefined;
  const reason = result.ok ? (response?.kind === 'error' ? storeError(response).message : '') : result.message;
  return { ...outcomeUnknown, message: `${outcomeUnknown.message}; the retry failed: ${reason}` };
}
