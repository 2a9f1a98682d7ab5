/**
 * Sends the writes of one client process to the members, in runs with sessions. The real client's retry code
 * (retries.ts) decides whether and with which request id a write is resent, and what its caller gets. This file only
 * simulates the network and the server: it loses responses, disconnects from unresponsive members, refuses attempts,
 * and gives each failure its gRPC status.
 */

import type { Failure, Result } from '@quorate/replica';
import { type Command, encodeCommand, type Response, ROOT, type StateMachine } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { comparable } from '@quorate/state-machine/reference/model-format';
import {
  type CallFailure,
  ETCD_ERRORS,
  type EtcdErrorName,
  GRPC_CODES,
  outcomeOf,
  sessionLostMessage,
} from '@quorate/store/common';
import {
  type AttemptFailure,
  classifyFailure,
  type DeduplicatedWrite,
  decideRetry,
  mayAbandonMember,
  RequestIdIssuer,
  type RetryContext,
} from '@quorate/store/internal';
import { type AppliedOnceChecker, withoutFinalFlag } from '../../checks/applied-once.js';
import type { Oracle } from '../../checks/oracle.js';
import type { RecordedRequest } from '../../checks/requests.js';
import { WALL_CLOCK_START_MS } from '../../world/devices/faulty-wall-clock.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum one-way latency between client and member, in milliseconds. */
const CLIENT_LATENCY_MS_MAX = 2;
/** Probability that a member refuses a retry for an unrelated reason, such as a quota. */
const REFUSAL_CHANCE = 0.05;
/** Probability that a request whose connection broke is delayed, rather than delivered now. */
const DELAY_CHANCE = 0.3;
const SESSION_ID_BOUND = 2 ** 52;
const AUTH_REFUSALS: ReadonlySet<string> = new Set(['user-empty', 'auth-old', 'permission-denied']);

const CONNECTION_CLOSED: CallFailure = {
  grpcCode: GRPC_CODES.UNAVAILABLE,
  message: 'the connection has closed',
  stage: 'sent',
};
const UNREACHABLE: CallFailure = { grpcCode: GRPC_CODES.UNAVAILABLE, message: 'no connection', stage: 'unsent' };
const REQUEST_IDS_UNSUPPORTED: CallFailure = serverError(
  GRPC_CODES.UNIMPLEMENTED,
  'the cluster does not support request ids',
);
const UNKNOWN: Failure = { ok: false, code: 'outcome-unknown', outcome: 'unknown', message: 'may have been applied' };
const REJECTED: Failure = { ok: false, code: 'busy', outcome: 'rejected', message: 'was not applied' };

const WRITE_CALL_DEFAULTS: RetryContext = { isRepeatable: false, isRepeatedByCaller: false, expectsVoter: true };

type ResultCallback = (result: Result<Response>) => void;

interface Call extends RetryContext {
  readonly request: RecordedRequest;
  readonly command: Command;
  readonly write: DeduplicatedWrite | undefined;
  readonly done: ResultCallback;
  /** Number of the current attempt. Responses to other attempts are ignored. */
  attempt: number;
  isOver: boolean;
}

export interface RetryingCallerOptions {
  readonly name: string;
  /** False for a client of etcd, which sends each write once. */
  readonly usesRequestIds: boolean;
  /** Called for each abandoned attempt that has a request id. Such a command may still arrive at any later time. */
  readonly onAbandoned: (command: Command) => void;
}

export class RetryingCaller {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #appliedOnce: AppliedOnceChecker;
  readonly #random: Stream;
  readonly #onAbandoned: RetryingCallerOptions['onAbandoned'];
  readonly #requestIds: RequestIdIssuer | undefined;
  readonly #clockErrorMs: number;
  /** False until the store has accepted one of this caller's sessions. */
  #hasSucceeded = false;

  constructor(world: World, { name, usesRequestIds: isNumbered, onAbandoned: strayed }: RetryingCallerOptions) {
    this.#world = world;
    this.#oracle = world.oracle as Oracle;
    this.#appliedOnce = this.#oracle.appliedOnce as AppliedOnceChecker;
    this.#onAbandoned = strayed;

    const random = world.random.stream(`caller ${name}`);
    this.#random = random;
    this.#clockErrorMs = random.pick([-1, 0, 1]) * (world.scenario.clientClockErrorMs ?? 0);

    // The monotonic clock of a suspended machine misses the time that has passed.
    const isSuspended = random.chance(0.5);
    const clock = {
      nowMs: () => world.schedule.nowMs + (isSuspended ? 0 : world.wallClockJumpMs),
      dateMs: () => WALL_CLOCK_START_MS + world.schedule.nowMs + world.wallClockJumpMs + this.#clockErrorMs,
    };
    this.#requestIds = isNumbered ? new RequestIdIssuer(clock, () => random.integer(SESSION_ID_BOUND)) : undefined;
  }

  /** Like send(), for a client that keeps no RecordedRequest of its own. */
  recordAndSend(
    member: SimulatedMember,
    client: number,
    operation: Command['operation'],
    done: ResultCallback,
  ): () => void {
    const { schedule } = this.#world;
    const request: RecordedRequest = {
      client,
      via: member.name,
      operation,
      invokedMs: schedule.nowMs,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      response: undefined,
      index: undefined,
      expected: undefined,
      isInHistory: true,
    };

    const abandon = this.send(member, request, this.#oracle.requests.add(request), (result) => {
      request.outcome = result.ok ? 'ok' : result.outcome === 'unknown' ? 'unknown' : 'rejected';
      request.endedMs = schedule.nowMs;
      if (result.ok) request.response = comparable(result.value);
      done(result);
    });

    return () => {
      abandon();
      if (request.outcome === 'pending') request.outcome = 'unknown';
    };
  }

  /** Sends a write, at first to `member`. Returns the function that the client calls at its deadline. */
  send(member: SimulatedMember, request: RecordedRequest, command: Command, done: ResultCallback): () => void {
    const write = command.operation.kind === 'lease-renew' ? undefined : this.#requestIds?.begin();
    const call: Call = { ...WRITE_CALL_DEFAULTS, request, command, write, done, attempt: 0, isOver: false };
    this.#attempt(call, member);
    return () => this.#end(call, undefined);
  }

  #end(call: Call, result: Result<Response> | undefined): void {
    if (call.isOver) return;
    call.isOver = true;
    call.write?.end();
    if (result !== undefined) call.done(result);
  }

  #attempt(call: Call, member: SimulatedMember): void {
    if (call.isOver) return;
    const { schedule, scenario, isInjectingFaults } = this.#world;
    const { attempt, write } = call;
    const command = { ...call.command, requestId: write?.requestId };
    if (command.requestId !== undefined) this.#appliedOnce.recordAttempt(command.requestId, call.request);

    const isCurrent = (): boolean => !call.isOver && call.attempt === attempt;
    const failed = (failure: CallFailure, result?: Result<Response>): void => {
      if (!isCurrent()) return;
      if (outcomeOf(failure, false) === 'unknown' && command.requestId !== undefined) this.#onAbandoned(command);
      this.#onFailure(call, member, failure, result);
    };

    const { incarnation, replica } = member;
    if (replica === undefined) return failed(UNREACHABLE);
    const { store } = replica.state;
    if (command.requestId !== undefined && store.clusterVersion < SINCE.sessions) {
      return failed(REQUEST_IDS_UNSUPPORTED);
    }
    if (isInjectingFaults && write?.isOutcomeUnknown === true && this.#random.chance(REFUSAL_CHANCE)) {
      return failed(etcdError('NoSpace'));
    }

    const isLost = isInjectingFaults && this.#random.chance(scenario.lostResponses ?? 0);
    if (isLost) {
      this.#appliedOnce.count('lost responses');
      schedule.after(this.#random.between(0, this.#electionMs / 2), () => failed(CONNECTION_CLOSED));
      if (command.requestId !== undefined && this.#random.chance(DELAY_CHANCE)) return;
    }

    const watch = (): void => {
      if (!isCurrent()) return;
      if (member.incarnation !== incarnation || mayAbandonMember('sent', call)) failed(CONNECTION_CLOSED);
      else schedule.after(2 * this.#electionMs, watch);
    };
    schedule.after(this.#random.between(1, 4) * this.#electionMs, watch);

    deliver(this.#world, member, command, (result) => {
      if (isLost || !isCurrent()) return;
      const failure = failureOf(result, member.replica?.state.store ?? store);
      if (failure === undefined) this.#onSuccess(call, member, result);
      else failed(failure, result);
    });
  }

  get #electionMs(): number {
    return this.#world.scenario.electionTicks * this.#world.scenario.tickMs;
  }

  #onSuccess(call: Call, { replica }: SimulatedMember, result: Result<Response>): void {
    const { write, request } = call;
    if (write?.isOutcomeUnknown === true) {
      if (this.#world.scenario.plan === 'false-signs') this.#appliedOnce.count('repetitions amid false signs');
      const loaded = replica && Math.min(replica.snapshots.index, this.#oracle.firstIndexOf(replica.state.store));
      if ((loaded ?? 0) >= (request.index ?? Number.POSITIVE_INFINITY)) {
        this.#appliedOnce.count('results from a snapshot');
      }
    }
    this.#hasSucceeded ||= write?.requestId !== undefined;
    write?.succeeded();
    this.#end(call, result);
  }

  #onFailure(call: Call, member: SimulatedMember, failure: CallFailure, result: Result<Response> | undefined): void {
    const { schedule, members, log } = this.#world;
    const { write, request } = call;
    const setback = classifyFailure(failure, call);
    this.#count(setback, write?.isOutcomeUnknown === true);
    call.attempt += 1;

    const decision = decideRetry(failure, call);
    const isUnknown = outcomeOf(decision.failure, false) === 'unknown';
    // An etcd client never retries a write.
    const verdict = write === undefined ? (isUnknown ? 'unknown' : 'fail') : decision.verdict;
    log.record('client', `c${request.client}`, verdict.length, () => {
      return `attempt ${call.attempt} at a ${request.operation.kind} via ${member.name}: ${setback.kind}, ${verdict}`;
    });

    if (verdict === 'unknown' || verdict === 'fail') {
      if (setback.kind === 'final' && result?.ok === true) {
        this.#end(call, { ok: true, value: withoutFinalFlag(result.value) });
      } else this.#end(call, isUnknown ? UNKNOWN : REJECTED);
    } else {
      const next = verdict === 'resend' ? member : this.#random.pick(members);
      const pauseMs = verdict === 'resend' ? 0 : (Math.min(call.attempt, 8) * this.#electionMs) / 16;
      schedule.after(this.#random.between(0, pauseMs + CLIENT_LATENCY_MS_MAX), () => this.#attempt(call, next));
    }
  }

  #count(setback: AttemptFailure, isOutcomeUnknown: boolean): void {
    const once = this.#appliedOnce;
    if (setback.kind === 'unsupported') {
      once.count(isOutcomeUnknown ? 'request ids unsupported in doubt' : 'request ids unsupported');
    } else if (setback.kind === 'refused' && !setback.isTransient && isOutcomeUnknown) {
      once.count('repetitions refused');
    } else if (
      setback.kind === 'session-lost' &&
      this.#clockErrorMs !== 0 &&
      !this.#hasSucceeded &&
      !isOutcomeUnknown
    ) {
      once.count('wrong clocks refused');
    }
  }
}

/**
 * Hands a command to a member. As a server does, the member attaches the user only if it knows that authentication is
 * enabled.
 */
export function deliver({ platform }: World, member: SimulatedMember, command: Command, done: ResultCallback): void {
  const auth = member.replica?.state.store.auth;
  const author = auth?.isEnabled === true ? { user: ROOT, revision: auth.revision } : undefined;
  member.execute(encodeCommand(platform, { ...command, author }), done);
}

function serverError(grpcCode: number, message: string): CallFailure {
  return { grpcCode, message, stage: 'answered' };
}

function etcdError(name: EtcdErrorName): CallFailure {
  return { ...serverError(ETCD_ERRORS[name].grpcCode, ETCD_ERRORS[name].text), refusal: name };
}

/** Returns the gRPC status for a member's result, or undefined if the result is the write's regular response. */
function failureOf(result: Result<Response>, store: StateMachine): CallFailure | undefined {
  if (!result.ok) {
    if (result.outcome === 'unknown') {
      return etcdError(result.code === 'timeout' ? 'Timeout' : 'TimeoutDueToLeaderFail');
    }
    return etcdError(result.code === 'no-leader' ? 'NoLeader' : 'TooManyRequests');
  }

  const response = result.value;
  if (response.kind !== 'error') return undefined;
  const { code } = response;
  if (response.isFinal === true) return { ...serverError(GRPC_CODES.FAILED_PRECONDITION, code), isFinal: true };
  if (code === 'session-lost') {
    return serverError(GRPC_CODES.FAILED_PRECONDITION, sessionLostMessage(store.deduplicator.newSessionStartMs(ROOT)));
  }
  if (code === 'result-not-kept') return serverError(GRPC_CODES.RESOURCE_EXHAUSTED, code);
  return AUTH_REFUSALS.has(code) ? etcdError('PermissionDenied') : undefined;
}
