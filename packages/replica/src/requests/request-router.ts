/**
 * Decides where a request goes: into this member's log, to the leader, or into a queue until there is a leader or free
 * space in the quota.
 *
 * A request is forwarded once, over the connection to the leader. The leader's reply depends on the kind of request:
 * - For a store command, the reply is the command's log position. The forwarding member applies that entry, then
 *   responds to its client (forwards.ts).
 * - For any other request, the reply is the result. The forwarding member applies the request's entry, then passes the
 *   result on.
 *
 * A request is retried only if it certainly had no effect. There are three such cases:
 * - The request was refused before being proposed.
 * - The request's entry was overwritten.
 * - The leader reports that the request has not arrived. The leader then drops any late copy.
 */

import type { Platform } from '@quorate/io';
import { type MemberId, NO_MEMBER, type ProposeResult, type Raft } from '@quorate/raft';
import type { LogPosition } from '@quorate/raft/internal';
import {
  decodeResponse,
  encodeResponse,
  hasTimestamp,
  isRenewal,
  type Response,
  StoreCodecError,
  stampTime,
  tryDecodeCommand,
} from '@quorate/state-machine';
import { copyBytes, type Forward, type ForwardReply, type PeerMessage, WireError } from '@quorate/transport/wire';
import {
  type Failure,
  failure,
  noLeader,
  outcomeUnknown,
  type Result,
  responseTooLarge,
  success,
} from '../common/failure.js';
import { FORWARD_RESPONSE_BYTES_MAX } from '../common/limits.js';
import type { Peers } from '../members/peers.js';
import { type AdminResponse, decodeAdminResponse, decodeFailure, decodeOperation, encodeJson } from './admin.js';
import { FORWARD_BULK_BYTES } from './channels.js';
import {
  FORWARD_KINDS,
  forwardBody,
  partsOf,
  REPLY_REASONS,
  ReplyBodies,
  readApplied,
  readPosition,
} from './forwards.js';
import type { ReadDone } from './reads.js';
import { NEVER, PENDING, ReceivedRequests } from './received-requests.js';
import {
  type AdminRequest,
  type CommandDependencies,
  CommandRequest,
  type CommandWaiter,
  type ProposalListener,
  type Request,
  type Requests,
} from './requests.js';

const notLeader: Failure = failure(REPLY_REASONS.notLeader, 'rejected', 'this member is no longer the leader');
const tooMuchPending: Failure = failure('busy', 'rejected', 'too many writes are waiting to be committed');
const NO_BYTES = new Uint8Array(0);
/**
 * Election timeouts to wait for the reply to a forwarded request. After this time, the member asks the leader for the
 * request's status, even if the connection is healthy.
 */
const REPLY_ELECTION_TIMEOUTS = 4;
/** Bytes that even a slow link carries in one election timeout. */
const SLOW_LINK_BYTES: number = 64 * 1024;
/**
 * Maximum number of entries by which a log index from the leader may be ahead of this member's applied index. A larger
 * gap is invalid, because no in-memory log is that long. Accepting such an index would waste memory: the table of
 * pending proposals (a NumberWindow) needs a slot for every index in the gap.
 */
const ENTRIES_AHEAD_MAX: number = 2 ** 25;

export interface RequestRouterDependencies {
  readonly raft: Raft;
  readonly requests: Requests;
  readonly peers: Peers;
  readonly platform: Platform;
  readonly electionTicks: number;
  /** The reason why requests are currently refused, or undefined if they are accepted. */
  refusal(): Failure | undefined;
  /** Whether `member` has been removed from the cluster. */
  isRemoved(member: MemberId): boolean;
  appliedIndex(): number;
  nowTick(): number;
  /** The deadline of a request that begins now. */
  deadlineTick(): number;
  send(to: MemberId, message: PeerMessage): void;
  /**
   * Sends the commit index to a follower immediately. A client of that follower is waiting for the entry that the
   * leader has just applied.
   */
  sendCommitNotice(to: MemberId): void;
  /** Leader only. Executes a membership request. */
  perform(request: AdminRequest): void;
  /**
   * Returns the timestamp for a new command. Called only on the leader. Returns undefined until the leader has applied
   * an entry of its own term (see cluster-time.ts).
   */
  stampMs(data: Uint8Array): number | undefined;
  /**
   * Leader only. Proposes the wall-clock time of the next write if the log lacks it, and returns Raft's refusal, if any
   * (date-entries.ts).
   */
  proposeDate(): ProposeResult | undefined;
  /** Leader only. True while overdue keys are being deleted (overdue-keys.ts). */
  isBlockingRequests(): boolean;
  /**
   * Leader only. Returns the refusal if a quota or a rate limit forbids the command, or `wait` if pending writes decide
   * that. Returns the bytes to propose instead if the check of a rate limit needs other keys.
   */
  checkQuota(data: Uint8Array): Result<Response> | Uint8Array | 'wait' | undefined;
  /** Calls `done` once a read of the local state would be linearizable. */
  read(done: ReadDone): void;
  requestTurn(): void;
  faulted(error: unknown): void;
}

export class RequestRouter {
  readonly #deps: RequestRouterDependencies;
  readonly #received = new ReceivedRequests();
  readonly #bodies: ReplyBodies;
  /**
   * Listeners that the leader notifies when it applies a forwarded command. All commands from one follower share one
   * listener.
   */
  readonly #followers = new Map<MemberId, ProposalListener>();
  #isQueryingStatus = false;
  /** Tick by which even a slow link will have delivered the large commands in flight. */
  #bulkSentTick = 0;
  /**
   * Bytes of the commands that wait for pending writes. While there are any, later commands wait too, so that they keep
   * their order.
   */
  #heldBytes = 0;
  #isReleaseDue = false;

  constructor(deps: RequestRouterDependencies) {
    this.#deps = deps;
    this.#bodies = new ReplyBodies(deps.platform);
  }

  submitCommand(data: Uint8Array, waiter: CommandWaiter, isForwarded: boolean): void {
    this.submit(new CommandRequest(data, waiter, this.#deps.deadlineTick(), isForwarded, this.#commandDeps));
  }

  submit(request: Request): void {
    const { raft, requests, peers } = this.#deps;
    const refusal = this.#deps.refusal();
    if (refusal !== undefined) {
      requests.end(request, refusal);
    } else if (raft.role === 'leader') {
      this.#submitAtLeader(request);
    } else if (request.isForwarded === true) {
      // The request was not proposed, so the forwarding member can retry it with the next leader.
      requests.end(request, notLeader);
    } else if (raft.leader === NO_MEMBER || peers.isUnreachable(raft.leader)) {
      // The request has not been sent, so it can safely wait for the next leader.
      requests.wait(request);
    } else {
      this.#forward(request, raft.leader);
    }
  }

  /** Discards the state kept for former members. */
  membersChanged(members: ReadonlySet<MemberId>): void {
    this.#received.forgetAllBut(members);
    for (const member of this.#followers.keys()) if (!members.has(member)) this.#followers.delete(member);
  }

  submitWaiting(): void {
    this.#heldBytes = 0;
    for (const request of this.#deps.requests.takeWaiting()) this.submit(request);
  }

  // ---- at the leader, for other members --------------------------------------------------------------------------

  /** Handles a forwarded request by proposing or refusing it. A request is never forwarded a second time. */
  receive(from: MemberId, forward: Forward): void {
    const { requestId } = forward;
    // Drop duplicate requests. Also drop all requests from removed members: their request ids are no longer tracked, so
    // duplicates could not be detected.
    if (this.#deps.isRemoved(from) || !this.#received.register(from, requestId)) return;
    if (this.#deps.raft.role !== 'leader') {
      this.#received.record(from, requestId, NEVER);
      this.#reply(from, requestId, 'refused', REPLY_REASONS.notLeader, NO_BYTES);
      return;
    }
    const payload = copyBytes(this.#deps.platform, forward.body.subarray(1));
    if (forward.body[0] === FORWARD_KINDS.admin) this.#receiveAdmin(from, requestId, payload);
    else this.#receiveCommand(from, requestId, payload);
  }

  #receiveCommand(from: MemberId, requestId: number, payload: Uint8Array): void {
    // Validate before proposing: the sender may run another release, and an invalid entry would stay in the log
    // permanently.
    if (!this.#isCommand(payload)) {
      this.#refuse(
        from,
        requestId,
        failure('invalid-argument', 'invalid', 'the forwarded request is not a valid command'),
      );
      return;
    }

    const isFollowed = this.#keepsUp(from);
    let isLogged = false;

    const done = (result: Result<Response>): void => {
      if (!result.ok) {
        this.#refuse(from, requestId, result);
        return;
      }

      if (!isLogged) this.#received.record(from, requestId, NEVER);
      const response = encodeResponse(this.#deps.platform, result.value);
      const bytesMax = FORWARD_RESPONSE_BYTES_MAX;
      if (response.length > bytesMax) this.#refuse(from, requestId, responseTooLarge(response.length, bytesMax));
      else this.#replyInParts(from, requestId, this.#bodies.applied(this.#deps.appliedIndex(), response));
    };

    const logged = (position: LogPosition): ProposalListener | undefined => {
      isLogged = true;
      this.#received.record(from, requestId, position.index);
      if (!isFollowed) return undefined;
      this.#reply(from, requestId, 'ok', REPLY_REASONS.placed, this.#bodies.placed(position));
      return this.#followerListener(from, position.term);
    };

    this.submitCommand(payload, { done, logged }, true);
  }

  #isCommand(payload: Uint8Array): boolean {
    try {
      return tryDecodeCommand(this.#deps.platform, payload) !== undefined;
    } catch (error) {
      // The command has a newer format, which this member cannot apply.
      if (error instanceof StoreCodecError) return false;
      throw error;
    }
  }

  /**
   * True if the follower can be expected to receive the next log entry. A follower might miss the entry if the follower
   * needs a snapshot or is being removed.
   */
  #keepsUp(member: MemberId): boolean {
    const { core } = this.#deps.raft;
    return core.progress.get(member)?.state === 'replicate' && core.pendingConfigIndex <= core.log.applied;
  }

  /**
   * Returns one listener for all the commands that a member forwards in this term, to avoid allocating a listener per
   * command.
   */
  #followerListener(member: MemberId, term: number): ProposalListener {
    const known = this.#followers.get(member);
    if (known?.term === term) return known;

    const notify = (): void => this.#deps.sendCommitNotice(member);
    // No deadline or failure handling is needed here: the forwarding member detects failures itself.
    const deadlineTick = Number.POSITIVE_INFINITY;
    const follower = {
      term,
      deadlineTick,
      ignoresResponse: true,
      applied: notify,
      overwritten: noop,
      fail: noop,
    };
    this.#followers.set(member, follower);
    return follower;
  }

  #receiveAdmin(from: MemberId, requestId: number, payload: Uint8Array): void {
    const operation = decodeOperation(payload);
    if (operation === undefined) {
      this.#refuse(from, requestId, failure('invalid-argument', 'invalid', 'malformed membership request'));
      return;
    }

    const done = (result: Result<AdminResponse>): void => {
      // If this reply is lost, the sender asks for the request's status. A recorded index, whichever it is, says that
      // the request has ended.
      this.#received.record(from, requestId, this.#deps.appliedIndex());
      if (result.ok) this.#reply(from, requestId, 'ok', '', encodeJson(result.value));
      else this.#refuse(from, requestId, result);
    };

    if (operation.kind !== 'places') {
      this.submit({ kind: 'admin', operation, done, deadlineTick: this.#deps.deadlineTick(), isForwarded: true });
      return;
    }

    const { term, requestIds } = operation;
    const about = { clusterId: 0, memberId: from, members: [] };
    const { role, term: ownTerm } = this.#deps.raft;
    // The leader can only report on requests that it received in its current term.
    const isKnown = role === 'leader' && term === ownTerm;
    const statuses = isKnown ? { places: requestIds.map((id) => this.#received.find(from, id) ?? null) } : {};
    done(success({ ...about, ...statuses }));
  }

  #refuse(from: MemberId, requestId: number, reason: Failure): void {
    const isUnknown = reason.outcome === 'unknown';
    if (!isUnknown) this.#received.record(from, requestId, NEVER);
    this.#reply(from, requestId, isUnknown ? 'unknown' : 'refused', reason.code, encodeJson(reason));
  }

  #replyInParts(to: MemberId, requestId: number, body: Uint8Array): void {
    const parts = partsOf(body);
    const last = parts.length - 1;
    for (const [at, part] of parts.entries()) {
      this.#reply(to, requestId, 'ok', at === last ? REPLY_REASONS.applied : REPLY_REASONS.part, part);
    }
  }

  #reply(to: MemberId, requestId: number, status: ForwardReply['status'], reason: string, body: Uint8Array): void {
    this.#deps.send(to, { kind: 'forward-reply', requestId, status, reason, body });
  }

  // ---- at the member that forwarded ------------------------------------------------------------------------------

  receiveReply(from: MemberId, given: ForwardReply): void {
    const { requests, platform } = this.#deps;
    const parts = requests.partsFrom(given.requestId, from);
    if (given.reason === REPLY_REASONS.part) {
      parts.push(copyBytes(platform, given.body));
      return;
    }

    const reply = parts.length === 0 ? given : { ...given, body: concatenate(platform, [...parts, given.body]) };
    const request = requests.takeForwarded(reply.requestId, from);
    if (request === undefined) return;

    if (reply.status !== 'ok') {
      if (reply.reason === REPLY_REASONS.notLeader) this.#resubmit(request);
      else requests.end(request, decodeFailure(reply.body) ?? outcomeUnknown);
      return;
    }

    const isWellFormed =
      request.kind === 'admin' ? this.#receiveAdminReply(request, reply) : this.#receiveCommandReply(request, reply);
    // The response is malformed, so the outcome is unknown.
    if (!isWellFormed) requests.end(request, outcomeUnknown);
  }

  /** Handles the leader's reply to a forwarded admin request. Returns false if the reply is malformed. */
  #receiveAdminReply(request: AdminRequest, { body }: ForwardReply): boolean {
    const response = decodeAdminResponse(body);
    if (response === undefined) return false;
    this.#respondAfterApply(response.index ?? 0, request, () => request.done(success(response)));
    return true;
  }

  /** Handles the leader's reply to a forwarded command. Returns false if the reply is malformed. */
  #receiveCommandReply(request: CommandRequest, reply: ForwardReply): boolean {
    if (reply.reason === REPLY_REASONS.placed) {
      const position = tryDecode(() => readPosition(reply));
      if (position !== undefined) this.#awaitEntry(request, position);
      return position !== undefined;
    }

    if (reply.reason !== REPLY_REASONS.applied) return false;
    const { platform } = this.#deps;
    const response = tryDecode(() => {
      const { index, response } = readApplied(reply);
      return { index, result: success(decodeResponse(platform, copyBytes(platform, response))) };
    });
    if (response !== undefined) this.#respondAfterApply(response.index, request, () => request.done(response.result));
    return response !== undefined;
  }

  /**
   * Delays the response until this member has applied the entry at `index`. Otherwise the client's next read could
   * return older state.
   */
  #respondAfterApply(index: number, { deadlineTick }: Request, response: () => void): void {
    if (index <= this.#deps.appliedIndex()) response();
    else this.#deps.requests.delay(index, deadlineTick, response);
  }

  /** Waits until the entry at `position` is applied. That entry determines the request's outcome. */
  #awaitEntry(request: CommandRequest, position: LogPosition): void {
    const { index } = position;
    const { requests } = this.#deps;
    // An index this far ahead of the applied index must be invalid [N5].
    if (index - this.#deps.appliedIndex() > ENTRIES_AHEAD_MAX) {
      requests.end(request, outcomeUnknown);
      return;
    }
    const proposed = request.logged(position);
    if (index > this.#deps.appliedIndex()) requests.propose(index, proposed);
    else if (!requests.settleFromCache(index, proposed)) requests.end(request, outcomeUnknown);
  }

  /**
   * Asks the leader about forwarded requests whose replies may have been lost, for example when a connection broke.
   * Runs at each tick.
   */
  queryLostReplies(): void {
    const { raft, requests, peers, electionTicks } = this.#deps;
    const { leader, term } = raft;
    if (this.#isQueryingStatus || leader === NO_MEMBER || raft.role === 'leader' || peers.isUnreachable(leader)) return;

    const nowTick = this.#deps.nowTick();
    const requestIds = requests.takeLost(leader, term, nowTick, electionTicks);
    if (requestIds.length === 0) return;

    this.#isQueryingStatus = true;
    const done = (result: Result<AdminResponse>): void => {
      this.#isQueryingStatus = false;
      // If the query failed, a later tick retries it, up to a limit.
      if (!result.ok) return;
      for (const [at, id] of requestIds.entries()) this.#receiveStatus(leader, id, term, result.value.places?.[at]);
    };

    const operation = { kind: 'places', term, requestIds } as const;
    this.#forward({ kind: 'admin', operation, done, deadlineTick: nowTick + electionTicks }, leader);
  }

  #receiveStatus(leader: MemberId, id: number, term: number, index: number | null | undefined): void {
    const { requests } = this.#deps;
    if (index === PENDING) {
      requests.keepAsking(id);
      return;
    }
    const request = requests.takeForwarded(id, leader);
    if (request === undefined) return;
    if (index === NEVER) this.#resubmit(request);
    else if (typeof index === 'number' && request.kind === 'command') this.#awaitEntry(request, { index, term });
    else requests.end(request, outcomeUnknown);
  }

  #submitAtLeader(request: Request): void {
    const { raft, requests } = this.#deps;
    if (request.kind === 'admin') {
      this.#deps.perform(request);
      this.#deps.requestTurn();
      return;
    }

    // A lease renewal never waits, because the leader's own proposal to expire the lease would overtake it.
    const renews = isRenewal(request.data);
    if (this.#deps.isBlockingRequests() && !renews) {
      requests.wait(request);
      return;
    }

    // Propose the date entry first, because the quota check records the log index that the command will have.
    const dateRefusal = renews ? undefined : this.#deps.proposeDate();
    const verdict = this.#heldBytes > 0 && !renews ? 'wait' : this.#deps.checkQuota(request.data);
    if (verdict === 'wait') {
      this.#hold(request);
      return;
    }
    if (verdict !== undefined && !(verdict instanceof Uint8Array)) {
      if (verdict.ok && verdict.value.kind !== 'error') this.#respondIfLeading(request, verdict);
      else request.done(verdict);
      return;
    }

    // Leave `request.data` unchanged, because a retry of a rate-limit check may need other keys.
    const data = verdict ?? request.data;
    if (hasTimestamp(data)) {
      const timeMs = this.#deps.stampMs(data);
      if (timeMs === undefined) {
        requests.wait(request);
        return;
      }
      // Write the leader's timestamp directly into the command. No copy is needed, because the log takes ownership of
      // these bytes.
      stampTime(data, timeMs);
    }

    const result = dateRefusal ?? raft.propose(data);
    if (result.accepted) {
      requests.propose(result.index, request.logged(result));
      this.#deps.requestTurn();
    } else if (result.reason === 'full') {
      requests.end(request, tooMuchPending);
    } else {
      requests.wait(request);
    }
  }

  /**
   * A response without a log entry is a read of the store, so it needs the same proof that no later leader has changed
   * the store.
   */
  #respondIfLeading(request: CommandRequest, response: Result<Response>): void {
    const { raft, requests } = this.#deps;
    const { term } = raft;
    this.#deps.read((result) => {
      if (!result.ok) requests.end(request, result);
      else if (raft.term === term) request.done(response);
      else this.submit(request);
    });
  }

  /** Submits the command again when the entries that are now in the log have been applied. */
  #hold(request: CommandRequest): void {
    const { raft, requests } = this.#deps;
    if (request.deadlineTick <= this.#deps.nowTick() || this.#heldBytes > raft.core.options.uncommittedBytesMax) {
      requests.end(request, tooMuchPending);
      return;
    }
    this.#heldBytes += request.data.length;
    requests.wait(request);
    if (this.#isReleaseDue) return;
    this.#isReleaseDue = true;
    requests.delay(raft.lastIndex, request.deadlineTick, () => {
      this.#isReleaseDue = false;
      this.submitWaiting();
    });
  }

  readonly #commandDeps: CommandDependencies = {
    // A retry uses a copy of the command, because each proposal writes a new timestamp into the command's bytes. The
    // original bytes must not change: the log or a network frame may still refer to them.
    resubmit: (request) => {
      // Do not retry a request that was forwarded here. The forwarding member may retry it too, and the request would
      // then be applied twice.
      if (request.isForwarded) {
        this.#deps.requests.end(request, notLeader);
        return;
      }
      request.data = request.data.slice();
      this.#resubmit(request);
    },
    faulted: (error) => this.#deps.faulted(error),
  };

  /** Retries a request. The caller must be sure that the earlier attempt had no effect and never will. */
  #resubmit(request: Request): void {
    if (request.deadlineTick <= this.#deps.nowTick()) this.#deps.requests.end(request, noLeader);
    else this.#deps.requests.wait(request);
  }

  #forward(request: Request, leader: MemberId): void {
    const { requests, raft } = this.#deps;
    const isCommand = request.kind === 'command';
    const body = isCommand ? forwardBody('command', request.data) : forwardBody('admin', encodeJson(request.operation));
    const requestId = requests.forward(request, leader, raft.term, this.#replyDeadlineTick(body.length));
    if (requestId === undefined) return;
    this.#deps.send(leader, { kind: 'forward', requestId, body });
  }

  /**
   * Returns the tick at which to ask the leader about a request that is sent now. Large commands travel on a different
   * connection than the query, and one that the query overtakes must be sent again. So they first get time to cross a
   * slow link.
   */
  #replyDeadlineTick(bytes: number): number {
    const { requests, electionTicks } = this.#deps;
    const [nowTick, replyTicks] = [this.#deps.nowTick(), REPLY_ELECTION_TIMEOUTS * electionTicks];
    if (requests.forwarded === 0 || this.#bulkSentTick < nowTick) this.#bulkSentTick = nowTick;
    if (bytes < FORWARD_BULK_BYTES) return nowTick + replyTicks;
    this.#bulkSentTick += Math.ceil((electionTicks * bytes) / SLOW_LINK_BYTES);
    return this.#bulkSentTick + replyTicks;
  }
}

function concatenate(platform: Platform, parts: readonly Uint8Array[]): Uint8Array {
  const whole = platform.allocate(parts.reduce((bytes, part) => bytes + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** Runs a decoding function. Returns undefined if the bytes that it decodes are malformed. */
function tryDecode<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof WireError || error instanceof StoreCodecError) return undefined;
    throw error;
  }
}

function noop(): void {}
