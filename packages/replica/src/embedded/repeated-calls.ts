/**
 * Retries the calls of an embedded member until their deadline while it has no leader, and gives each write a request id so that it is
 * applied once.
 */

import { type CallOptions, type Clock, type NumberedWrite, Numbering, type Setback } from '@quorate/api';
import { backoffMs } from '@quorate/api/common';
import {
  type Failure,
  type FailureCode,
  type LongListener,
  outcomeUnknown,
  type ReadDone,
  type Result,
} from '@quorate/core';
import { nodePlatform } from '@quorate/io/node';
import { type Command, encodeCommand, type Response, withTicket } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import { storeError } from '../member/key-value.js';
import { ownStoreOf } from '../member/owner-door.js';
import type { ServedDoor } from '../member/user-door.js';

/** Milliseconds before the second retry. The pause doubles. */
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 200;
/** Milliseconds by which the attempts end before the caller's own timer, which cannot know that a write has had no effect. */
const LEAD_MS = 5;
const PASSING: ReadonlySet<FailureCode> = new Set(['outcome-unknown', 'no-leader', 'not-leader', 'timeout']);

export interface RepeatOptions {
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
class Attempts {
  isOver = false;
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  readonly #endMs: number;
  readonly #giveUp: () => void;
  #retries = 0;
  #cancelDeadline: (() => void) | undefined;
  #cancelPause: (() => void) | undefined;

  constructor(
    { clock, timeoutMs }: RepeatOptions,
    { deadlineMs = timeoutMs, signal }: CallOptions,
    giveUp: () => void,
  ) {
    this.#clock = clock;
    this.#signal = signal;
    this.#endMs = clock.nowMs() + deadlineMs - LEAD_MS;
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

export class RepeatedCalls {
  readonly #options: RepeatOptions;
  readonly #numbering: Numbering;
  /** The writes that wait for the member to catch up, in their order. */
  readonly #early: ReadDone[] = [];

  constructor(options: RepeatOptions) {
    this.#options = options;
    this.#numbering = new Numbering(options.clock);
  }

  /** Calls `done` once a read of the local store is linearizable. */
  read(door: ServedDoor, call: CallOptions, done: ReadDone): void {
    let last: Result<undefined>;
    const end = (): void => {
      attempts.end();
      done(last);
    };
    const attempts = new Attempts(this.#options, call, end);
    const answered: ReadDone = (result) => {
      if (attempts.isOver) return;
      last = result;
      if (result.ok || !PASSING.has(result.code)) end();
      else attempts.retry(() => door.read('linearizable', answered));
    };
    door.read('linearizable', answered);
  }

  execute(door: ServedDoor, command: Command, call: WriteCall, done: Done, long: LongListener | undefined): void {
    if (this.#options.hasPeers() || this.#isEarly(door)) this.#write(door, command, call, done, long);
    else door.execute(command, done, long);
  }

  #write(door: ServedDoor, command: Command, call: WriteCall, done: Done, long: LongListener | undefined): void {
    const bytes = encodeCommand(nodePlatform, command);
    let write: NumberedWrite | undefined;
    let failureAtDeadline: Failure = outcomeUnknown;
    const attempts = new Attempts(this.#options, call, () => finish(failureAtDeadline));
    const finish: Done = (result) => {
      const marked = result.ok || write?.ticket === undefined ? result : { ...result, isNumbered: true };
      end(() => done(marked));
    };
    const end = (report: () => void): void => {
      if (attempts.isOver) return;
      attempts.end();
      write?.end();
      report();
    };
    const answered: Done = (result) => {
      if (attempts.isOver) return;
      const verdict = verdictOf(setbackOf(door, result, write?.isInDoubt === true), write);
      if (!result.ok && write?.isInDoubt !== true) failureAtDeadline = result;
      if (verdict === 'resend') send();
      else if (verdict === 'retry') attempts.retry(begin);
      else finish(verdict === 'unknown' ? unknownAfter(result) : result);
    };
    const begin = (): void => {
      if (this.#isEarly(door)) this.#catchUp(door, (read) => (read.ok ? send() : answered(read)));
      else send();
    };
    const send = (): void => {
      if (attempts.isOver) return;
      if (this.#takesTickets(door)) write ??= this.#numbering.begin();
      const ticket = write?.ticket;
      if (write?.isInDoubt !== true) call.onSend?.();
      failureAtDeadline = outcomeUnknown;
      // Each attempt needs bytes of its own, because the log keeps them.
      door.put(ticket === undefined ? Buffer.from(bytes) : withTicket(nodePlatform, bytes, ticket), {
        put: (revision) => answered({ ok: true, value: { kind: 'put', revision, previous: undefined } }),
        done: answered,
        long: long && ((answer, resultsMax) => end(() => long(answer, resultsMax))),
      });
    };
    begin();
  }

  #takesTickets(door: ServedDoor): boolean {
    return ownStoreOf(door).clusterVersion >= SINCE.sessions && this.#options.hasPeers();
  }

  /** A member that has just started may not have applied the entries that add its peers and raise the cluster version. */
  #isEarly(door: ServedDoor): boolean {
    return this.#early.length > 0 || (this.#options.isBehind() && !this.#takesTickets(door));
  }

  #catchUp(door: ServedDoor, done: ReadDone): void {
    if (this.#early.push(done) > 1) return;
    door.read('linearizable', (result) => {
      for (const waiter of this.#early.splice(0)) waiter(result);
    });
  }
}

/** Decides whether to retry. A write without a request id is retried only if it has had no effect. */
function verdictOf(
  setback: Setback | undefined,
  write: NumberedWrite | undefined,
): ReturnType<NumberedWrite['failed']> | 'done' {
  if (write === undefined) return setback?.kind === 'refused' && setback.isPassing ? 'retry' : 'done';
  if (setback !== undefined) return write.failed(setback);
  write.succeeded();
  return 'done';
}

/** Returns undefined for a success. */
function setbackOf(door: ServedDoor, result: Result<Response>, isInDoubt: boolean): Setback | undefined {
  if (!result.ok) {
    // `busy` is retried only after an unknown outcome, because a program that writes too fast would otherwise fill its heap with waiting
    // writes.
    const isPassing = PASSING.has(result.code) || (result.code === 'busy' && isInDoubt);
    return { kind: result.outcome === 'unknown' ? 'unknown' : 'refused', isPassing };
  }
  const response = result.value;
  if (response.kind !== 'error') return undefined;
  if (response.isFinal === true) return { kind: 'final' };
  if (response.code === 'session-lost')
    return { kind: 'session-lost', openingMs: ownStoreOf(door).numbered.openingMs(door.user) };
  return { kind: response.code === 'result-not-kept' ? 'unknown' : 'refused', isPassing: false };
}

/** Returns the failure of a write that may have been applied, with the reason why its retry failed. */
function unknownAfter(result: Result<Response>): Result<Response> {
  if (!result.ok && result.outcome === 'unknown') return result;
  const response = result.ok ? result.value : undefined;
  const reason = result.ok ? (response?.kind === 'error' ? storeError(response).message : '') : result.message;
  return { ...outcomeUnknown, message: `${outcomeUnknown.message}; the retry failed: ${reason}` };
}
