/**
 * Tracks pending write requests. Each is in one of these states:
 *
 *   waiting     not proposed: no leader is known, the leader is handing leadership over,
 *               or pending writes have reserved the quota
 *   forwarded   sent to the leader, which replies with its log position or its outcome
 *   proposed    in the log at an index and a term; the outcome depends on which entry is applied at that index
 *   delayed     has a response, but this member has not yet applied the entry that the response depends on
 *
 * If the entry applied at a proposal's index has a different term, the proposal was overwritten. Raft's log matching
 * property guarantees that it can never commit, so the request had no effect and returns to `waiting`. The same holds
 * once an entry of a later term is applied before the proposal's index, because terms never decrease along a log. A
 * quiet cluster might never fill that index.
 *
 * Sometimes this member cannot know the outcome: a snapshot skipped the index, there was no leader for too long, or the
 * request timed out. The member then reports "outcome unknown" and never proposes the request again.
 */

import { assertionFailed } from '@quorate/common/assert';
import type { MemberId } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import { hasRequestId, type LongResponse, type Response } from '@quorate/state-machine';
import { type Failure, failure, noLeader, outcomeUnknown, type Result, success } from '../common/failure.js';
import { WAITING_REQUESTS_MAX } from '../common/limits.js';
import { NumberWindow } from '../common/number-window.js';
import type { AdminOperation, AdminResponse } from './admin.js';

interface RequestBase {
  readonly deadlineTick: number;
  /**
   * True if another member forwarded this request. A non-leader refuses such a request instead of forwarding it again.
   */
  readonly isForwarded?: boolean;
}

/**
 * Receives a response whose large reads are postponed. `resultsMax` is the number of key-values that the heap can hold
 * as objects.
 */
export type LongListener = (response: LongResponse, resultsMax: number) => void;

export interface CommandWaiter {
  done(result: Result<Response>): void;
  /** If this listener is given, a large response may go to the listener instead of to done(). */
  readonly long?: LongListener | undefined;
  /**
   * Called once the command is in the log. If this method returns a listener, the log entry's outcome goes to that
   * listener instead of to done().
   */
  logged?(position: LogPosition): ProposalListener | undefined;
}

export type Request =
  | CommandRequest
  | (RequestBase & {
      readonly kind: 'admin';
      readonly operation: AdminOperation;
      readonly done: (result: Result<AdminResponse>) => void;
    });

export type AdminRequest = Extract<Request, { kind: 'admin' }>;

/**
 * Listens for a proposal's outcome. The proposal is either applied, or overwritten by another entry at the same log
 * index.
 */
export interface ProposalListener {
  readonly term: number;
  readonly deadlineTick: number;
  /**
   * True if this listener ignores the command's response. The store can then skip collecting the response's key-values.
   */
  readonly ignoresResponse?: boolean;
  applied(response: Response | undefined): void;
  overwritten(): void;
  fail(reason: Failure): void;
}

/** The object that submits commands. */
export interface CommandDependencies {
  /** Called when another entry has overwritten the request's entry in the log. */
  resubmit(request: CommandRequest): void;
  /** Reports an error that the request's waiter has thrown. */
  faulted(error: unknown): void;
}

/**
 * A pending command. This class uses no closures, to save memory when thousands of commands are in flight.
 *
 * If the caller's callback throws, the error is reported and the replica keeps running.
 */
export class CommandRequest implements RequestBase, ProposalListener {
  readonly kind = 'command' as const;
  /** The encoded store command. */
  data: Uint8Array;
  readonly deadlineTick: number;
  readonly isForwarded: boolean;
  /** The term in which the command was last proposed. */
  term = 0;
  readonly #waiter: CommandWaiter;
  readonly #deps: CommandDependencies;

  constructor(
    data: Uint8Array,
    waiter: CommandWaiter,
    deadlineTick: number,
    isForwarded: boolean,
    deps: CommandDependencies,
  ) {
    this.data = data;
    this.deadlineTick = deadlineTick;
    this.isForwarded = isForwarded;
    this.#waiter = waiter;
    this.#deps = deps;
  }

  /** Called once the command is appended to the log. Returns the listener for the entry's outcome. */
  logged(position: LogPosition): ProposalListener {
    this.term = position.term;
    return this.#waiter.logged?.(position) ?? this;
  }

  done(result: Result<Response>): void {
    try {
      this.#waiter.done(result);
    } catch (error) {
      this.#deps.faulted(error);
    }
  }

  get acceptsLongResponse(): boolean {
    return this.#waiter.long !== undefined;
  }

  appliedLong(response: LongResponse, resultsMax: number): void {
    try {
      this.#waiter.long?.(response, resultsMax);
    } catch (error) {
      this.#deps.faulted(error);
    }
  }

  applied(response: Response | undefined): void {
    if (response === undefined) assertionFailed('a store command must have a response');
    this.done(success(response));
  }

  overwritten(): void {
    this.#deps.resubmit(this);
  }

  fail(reason: Failure): void {
    this.done(reason);
  }
}

interface ForwardedRequest {
  readonly request: Request;
  readonly to: MemberId;
  /** Term of the leader to which the request was forwarded. */
  readonly term: number;
  deadlineTick: number;
  /** Tick at which the reply is presumed lost. */
  lostTick: number;
  /** Tick at which to stop querying the leader for the request's status. */
  giveUpTick: number;
  /** Parts of the response received so far. */
  readonly parts: Uint8Array[];
}

/** A pending proposal that shares its log index with a later proposal. */
interface DisplacedProposal {
  readonly index: number;
  readonly proposed: ProposalListener;
}

/** The outcome of an entry that no request was waiting for. */
interface Outcome {
  readonly term: number;
  readonly response: Response | undefined;
}

interface DelayedResponse {
  readonly index: number;
  readonly deadlineTick: number;
  readonly respond: () => void;
}

/** Maximum number of request ids in one query about lost replies. */
const STATUS_QUERY_IDS_MAX = 1_000;
/**
 * Maximum number of times to ask the leader about a lost reply. A leader that never responds probably lacks this
 * feature.
 */
const STATUS_QUERIES_MAX = 4;
/** Maximum number of entry outcomes cached while recovering from lost replies. */
const OUTCOMES_MAX = 10_000;
const NONE: readonly number[] = Object.freeze([]);

export class Requests {
  #waiting: Request[] = [];
  /** Pending proposals by log index. */
  readonly #proposed = new NumberWindow<ProposalListener>();
  /** Proposals whose log index was reused. Usually empty; see propose(). */
  #displaced: DisplacedProposal[] = [];
  readonly #forwarded = new NumberWindow<ForwardedRequest>();
  #delayed: DelayedResponse[] = [];
  /**
   * Cache of the outcomes of applied entries, by log index. It exists only while this member recovers from lost
   * replies.
   *
   * If the leader's reply is lost, this member may apply a forwarded command before learning the command's log index.
   * Once the index is known, the outcome is looked up here.
   */
  #outcomes: Map<number, Outcome> | undefined;
  #nextForwardId: number;
  #appliedTerm = 0;
  failedTotal = 0;

  /** The first request id is random at each start, so that a reply from before a restart cannot match a new request. */
  constructor(firstForwardId = 1) {
    this.#nextForwardId = firstForwardId;
  }

  /** Number of forwarded requests that await the leader's reply. */
  get forwarded(): number {
    return this.#forwarded.size;
  }

  /** Number of requests that a graceful stop waits for. */
  get pending(): number {
    const displaced = this.#displaced.length;
    return this.#waiting.length + this.#proposed.size + displaced + this.#forwarded.size + this.#delayed.length;
  }

  wait(request: Request): void {
    if (this.#waiting.length >= WAITING_REQUESTS_MAX) {
      this.end(
        request,
        failure('busy', 'rejected', `more than ${WAITING_REQUESTS_MAX} requests are waiting to be proposed`),
      );
      return;
    }
    this.#waiting.push(request);
  }

  /** Takes all waiting requests, to submit them again. */
  takeWaiting(): readonly Request[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    return waiting;
  }

  propose(index: number, proposed: ProposalListener): void {
    // A deposed leader's reply may arrive after the first entry of its successor.
    if (proposed.term < this.#appliedTerm) {
      proposed.overwritten();
      return;
    }
    const former = this.#proposed.get(index);
    // If an earlier proposal used this index, keep it pending too. Its entry may still commit, because a member that
    // has the entry may become leader. The entry that is finally applied at this index decides the outcome of both
    // proposals.
    if (former !== undefined) this.#displaced.push({ index, proposed: former });
    this.#proposed.set(index, proposed);
  }

  applied(index: number, term: number, response: Response | undefined): void {
    const proposed = this.#proposed.take(index);
    if (proposed !== undefined) settle(proposed, term, response);
    else if (this.#outcomes !== undefined) this.#outcomes.set(index, { term, response });
    if (this.#displaced.length === 0) return;
    for (const former of this.#takeDisplacedAt(index)) settle(former, term, response);
  }

  /**
   * This is a separate method for speed. If its closure were inside applied(), V8 would allocate the captured variables
   * for every log entry.
   */
  #takeDisplacedAt(index: number): readonly ProposalListener[] {
    return this.#takeDisplaced((at) => at === index);
  }

  /**
   * Which response to an entry the pending requests may need: none, the whole one, or one whose large reads may be
   * postponed.
   */
  neededResponseOf(index: number, term: number): 'nothing' | 'whole' | 'long' {
    if (this.#displaced.length > 0) return 'whole';
    const proposed = this.#proposed.get(index);
    if (proposed === undefined) return this.#outcomes === undefined ? 'nothing' : 'whole';
    if (proposed.ignoresResponse === true || proposed.term !== term) return 'nothing';
    return proposed instanceof CommandRequest && proposed.acceptsLongResponse ? 'long' : 'whole';
  }

  /** Like applied(), for an entry whose response has large reads that were postponed. */
  appliedLong(index: number, response: LongResponse, resultsMax: number): void {
    (this.#proposed.take(index) as CommandRequest).appliedLong(response, resultsMax);
  }

  /** Like applied(), for an entry whose response could not be built. Its request fails with `reason`. */
  appliedWithoutResponse(index: number, term: number, reason: Failure): void {
    const proposed = this.#proposed.take(index);
    for (const one of [...(proposed === undefined ? [] : [proposed]), ...this.#takeDisplacedAt(index)]) {
      if (one.term === term && one.ignoresResponse !== true) this.#failProposed(one, reason);
      else settle(one, term, undefined);
    }
  }

  /**
   * Completes a proposal whose entry at `index` has already been applied, using the entry's cached outcome. Returns
   * false on a cache miss.
   */
  settleFromCache(index: number, proposed: ProposalListener): boolean {
    const outcome = this.#outcomes?.get(index);
    if (outcome === undefined) return false;
    settle(proposed, outcome.term, outcome.response);
    return true;
  }

  #takeDisplaced(matches: (index: number, proposed: ProposalListener) => boolean): readonly ProposalListener[] {
    const taken = this.#displaced.filter(({ index, proposed }) => matches(index, proposed));
    if (taken.length > 0) this.#displaced = this.#displaced.filter((one) => !taken.includes(one));
    return taken.map(({ proposed }) => proposed);
  }

  /** Fails proposals up to `index` with "outcome unknown", because a snapshot has replaced their entries. */
  skippedTo(index: number): void {
    for (const proposed of this.#proposed.takeIf((_, at) => at <= index)) this.#failProposed(proposed, outcomeUnknown);
    for (const proposed of this.#takeDisplaced((at) => at <= index)) this.#failProposed(proposed, outcomeUnknown);
  }

  /**
   * Treats pending proposals of earlier terms as overwritten. Call this after applying entries or a snapshot, with the
   * term of the last entry.
   */
  reachedTerm(term: number): void {
    if (term === this.#appliedTerm) return;
    this.#appliedTerm = term;
    for (const lost of this.#takeDisplaced((_, one) => one.term < this.#appliedTerm)) lost.overwritten();
    for (const lost of this.#proposed.takeIf((one) => one.term < this.#appliedTerm)) lost.overwritten();
  }

  /** Holds back a response until this member has applied the entry at `index`, but no later than `deadlineTick`. */
  delay(index: number, deadlineTick: number, response: () => void): void {
    this.#delayed.push({ index, deadlineTick, respond: response });
  }

  /** Sends the delayed responses that were waiting for entries up to `appliedIndex` to be applied. */
  release(appliedIndex: number): void {
    if (this.#delayed.length > 0) this.#sendDelayed(({ index }) => index <= appliedIndex);
  }

  #sendDelayed(isDue: (delayed: DelayedResponse) => boolean): void {
    const due = this.#delayed.filter(isDue);
    if (due.length === 0) return;
    this.#delayed = this.#delayed.filter((delayed) => !due.includes(delayed));
    for (const { respond: response } of due) response();
  }

  /**
   * Registers a request that is being forwarded to the leader of `term`, and returns the id that the reply will carry.
   * The reply is presumed lost if it has not arrived by `lostTick`.
   *
   * If too many requests are in progress, fails the request as `busy` and returns undefined.
   */
  forward(request: Request, to: MemberId, term: number, lostTick: number): number | undefined {
    if (this.#forwarded.size >= WAITING_REQUESTS_MAX) {
      this.end(request, failure('busy', 'rejected', `more than ${WAITING_REQUESTS_MAX} requests are in flight`));
      return undefined;
    }

    const id = this.#nextForwardId++;
    const { deadlineTick } = request;
    this.#forwarded.set(id, {
      request,
      to,
      term,
      deadlineTick,
      lostTick,
      giveUpTick: Number.POSITIVE_INFINITY,
      parts: [],
    });
    return id;
  }

  /**
   * Removes and returns the request that member `from` has replied to. Returns undefined if the request is no longer
   * pending.
   */
  takeForwarded(id: number, from: MemberId): Request | undefined {
    const forwarded = this.#forwarded.get(id);
    if (forwarded === undefined || forwarded.to !== from) return undefined;
    this.#forwarded.take(id);
    return forwarded.request;
  }

  /** Returns the chunks of a multi-part reply received so far from `from`. The caller appends to this array. */
  partsFrom(id: number, from: MemberId): Uint8Array[] {
    const forwarded = this.#forwarded.get(id);
    return forwarded?.to === from ? forwarded.parts : [];
  }

  /** Called after reconnecting to a member. Marks the commands forwarded over the old connection as possibly lost. */
  reconnected(to: MemberId): void {
    this.#forwarded.forEach((forwarded) => {
      if (forwarded.to !== to || forwarded.request.kind !== 'command') return;
      forwarded.lostTick = 0;
      this.#outcomes ??= new Map();
    });
  }

  /**
   * Handles a broken connection to `to`. Forwarded commands stay pending, because this member can ask for their status
   * later. Other forwarded requests fail with "outcome unknown".
   */
  disconnected(to: MemberId): void {
    this.reconnected(to);
    this.giveUp(to, ({ kind }) => kind !== 'command');
  }

  /** Fails the matching requests forwarded to `to` with "outcome unknown". */
  giveUp(to: MemberId, matches: (request: Request) => boolean = () => true): void {
    for (const { request } of this.#forwarded.takeIf((one) => one.to === to && matches(one.request))) {
      this.end(request, outcomeUnknown);
    }
  }

  /**
   * Returns the ids of forwarded requests whose replies are presumed lost. A reply is presumed lost if it is overdue or
   * the connection broke. The caller asks the leader about these requests, so each id is returned at most once per
   * `queryTicks` ticks.
   */
  takeLost(leader: MemberId, term: number, nowTick: number, queryTicks: number): readonly number[] {
    if (this.#forwarded.size === 0 || (this.#outcomes?.size ?? 0) > OUTCOMES_MAX) this.#outcomes = undefined;
    if (this.#forwarded.size === 0) return NONE;

    const isLost = ({ to, lostTick }: ForwardedRequest): boolean => to === leader && lostTick <= nowTick;
    // Give up on requests forwarded in an earlier term. The leader may have restarted since then and forgotten those
    // requests.
    const isMoot = (one: ForwardedRequest): boolean => one.term !== term || one.giveUpTick <= nowTick;
    for (const { request } of this.#forwarded.takeIf((one) => isLost(one) && isMoot(one))) {
      this.end(request, outcomeUnknown);
    }

    const lost: number[] = [];
    this.#forwarded.forEach((forwarded, id) => {
      if (lost.length >= STATUS_QUERY_IDS_MAX || !isLost(forwarded)) return;
      forwarded.lostTick = nowTick + queryTicks;
      forwarded.giveUpTick = Math.min(forwarded.giveUpTick, nowTick + STATUS_QUERIES_MAX * queryTicks);
      lost.push(id);
    });
    return lost;
  }

  /** Notes that the leader is still working on a forwarded request, and will reply later. */
  keepAsking(id: number): void {
    const forwarded = this.#forwarded.get(id);
    if (forwarded !== undefined) forwarded.giveUpTick = Number.POSITIVE_INFINITY;
  }

  /**
   * Shortens the deadlines of requests that were sent to a former leader, because that member may be down or
   * partitioned. A write with a request id gets the shortest deadline, because its caller can safely retry it.
   */
  leaderChanged(
    leader: MemberId,
    nowTick: number,
    { heartbeatTicks, electionTicks }: { readonly heartbeatTicks: number; readonly electionTicks: number },
    isUnreachable: (id: MemberId) => boolean,
  ): void {
    this.#forwarded.forEach((forwarded) => {
      if (forwarded.to === leader) return;
      const { request } = forwarded;
      const graceTicks = request.kind === 'command' && hasRequestId(request.data) ? heartbeatTicks : electionTicks;
      const latestTick = isUnreachable(forwarded.to) ? 0 : nowTick + graceTicks;
      forwarded.deadlineTick = Math.min(forwarded.deadlineTick, latestTick);
    });
  }

  expire(nowTick: number): void {
    if (this.pending === 0) return;
    if (this.#waiting.some((request) => request.deadlineTick <= nowTick)) {
      const late = this.#waiting.filter((request) => request.deadlineTick <= nowTick);
      this.#waiting = this.#waiting.filter((request) => request.deadlineTick > nowTick);
      for (const request of late) this.end(request, noLeader);
    }
    const isLate = ({ deadlineTick }: { readonly deadlineTick: number }): boolean => deadlineTick <= nowTick;
    for (const proposed of this.#proposed.takeIf(isLate)) this.#failProposed(proposed, outcomeUnknown);
    for (const proposed of this.#takeDisplaced((_, one) => isLate(one))) this.#failProposed(proposed, outcomeUnknown);
    this.#sendDelayed(isLate);
    for (const { request } of this.#forwarded.takeIf(isLate)) this.end(request, outcomeUnknown);
  }

  /** Fails the requests that are waiting for a leader. */
  failWaiting(reason: Failure): void {
    for (const request of this.takeWaiting()) this.end(request, reason);
  }

  /**
   * Fails all proposed and forwarded requests with "outcome unknown". Call when there may be no leader to complete
   * them.
   */
  failUndecided(): void {
    this.#sendDelayed(() => true);
    for (const proposed of this.#proposed.takeIf(() => true)) this.#failProposed(proposed, outcomeUnknown);
    for (const proposed of this.#takeDisplaced(() => true)) this.#failProposed(proposed, outcomeUnknown);
    for (const { request } of this.#forwarded.takeIf(() => true)) this.end(request, outcomeUnknown);
  }

  /** Ends all requests, because this member stops or cannot reach its leader. */
  failAll(reason: Failure): void {
    this.failWaiting(reason);
    this.failUndecided();
  }

  end(request: Request, reason: Failure): void {
    this.failedTotal += 1;
    request.done(reason);
  }

  #failProposed(proposed: ProposalListener, reason: Failure): void {
    this.failedTotal += 1;
    proposed.fail(reason);
  }
}

function settle(proposed: ProposalListener, term: number, response: Response | undefined): void {
  if (proposed.term === term) proposed.applied(response);
  else proposed.overwritten();
}
