/**
 * Handles membership requests on the leader, and promotes learners that have caught up. Store maintenance is in
 * store-tasks.ts.
 */

import { pluralize } from '@quorate/common/plural';
import type { RandomStream, Tracer } from '@quorate/io';
import { type ConfigChange, isLearner, isVoter, type MemberId, NO_MEMBER, type Raft } from '@quorate/raft';
import { type Failure, failure, success } from '../common/failure.js';
import { CAUGHT_UP_ENTRIES } from '../common/limits.js';
import { memberIdText } from '../common/member-id.js';
import { encodePublication, type Publication, removalContext } from '../members/member-list.js';
import {
  type AddPlan,
  type ChangePlan,
  type ClusterView,
  planAdd,
  planAddByUrls,
  planPromote,
  planRemove,
  planUpdate,
  STABLE_MS,
  type TransientCause,
} from '../members/membership.js';
import type { Peers } from '../members/peers.js';
import type { Priorities } from '../members/priorities.js';
import { planReplace } from '../members/replacement.js';
import type { ReplicatedState } from '../state/replicated-state.js';
import { type AdminResponse, mayAdminister, type NeededRevisions, permissionDenied } from './admin.js';
import type { AdminRequest, ProposalListener, Request, Requests } from './requests.js';

export interface AdminHandlerOptions {
  readonly memberId: MemberId;
  readonly clusterId: number;
  /** Maximum number of learners that can be added by peer URL. */
  readonly learnersMax: number;
  readonly electionTicks: number;
}

export interface AdminHandlerDependencies {
  readonly raft: Raft;
  readonly state: () => ReplicatedState;
  readonly requests: Requests;
  readonly peers: Peers;
  readonly priorities: Pick<Priorities, 'rest' | 'successors'>;
  readonly identifiers: RandomStream;
  readonly trace: Tracer;
  /** Stops compaction from removing the revisions that a member's watchers still need. */
  keepRevisions(member: MemberId, needed: NeededRevisions): void;
  /** Submits a request again, to the present leader. */
  resubmit(request: Request): void;
  requestTurn(): void;
}

const timedOut: Failure = failure('timeout', 'rejected', 'timed out waiting for the request to complete');

/** The tick and the commit index at which a request arrived. */
interface Arrival {
  readonly tick: number;
  readonly commit: number;
}

export class AdminHandler {
  readonly #options: AdminHandlerOptions;
  readonly #deps: AdminHandlerDependencies;
  /**
   * Requests that are blocked by another configuration change or by unresponsive members. They are retried at each
   * tick.
   */
  #retries: AdminRequest[] = [];
  readonly #arrivals = new WeakMap<AdminRequest, Arrival>();
  /** Leadership transfer requests, which complete when another member becomes leader. */
  #transfers: AdminRequest[] = [];
  /** Requests to resubmit to the next leader once leadership has been transferred. */
  #handOvers: AdminRequest[] = [];
  #nowTick = 0;
  #leaderSinceTick = 0;
  /** The last tick at which Raft was transferring leadership. */
  #transferTick = 0;
  /** The target at that tick, and the number of entries that it lacked. Writes resume afterwards, and add to them. */
  #transferee = { id: NO_MEMBER, lag: 0 };

  constructor(options: AdminHandlerOptions, deps: AdminHandlerDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  perform(request: AdminRequest): void {
    const { operation } = request;
    if (!this.#authorize(request)) return;

    switch (operation.kind) {
      case 'add':
        this.#add(request, planAdd(this.#view(request), operation.request, this.#newMemberId()));
        break;

      case 'admit':
        this.#add(
          request,
          planAddByUrls(this.#view(request), operation.request, this.#newMemberId(), this.#options.learnersMax),
        );
        break;

      case 'replace':
        this.#add(request, planReplace(this.#view(request), this.#deps.state().store, operation, this.#newMemberId()));
        break;

      case 'update':
        this.#update(request, operation.id, operation.peerUrls);
        break;

      case 'promote': {
        const { id, learnerOnly } = operation;
        this.#change(request, planPromote(this.#view(request), id, this.#progress(id), learnerOnly), id);
        break;
      }

      case 'remove': {
        const { id, isStrict, mayRejoin = false } = operation;
        const context = removalContext({ barred: !mayRejoin, severed: false }, this.#deps.state().store.clusterVersion);
        this.#change(request, planRemove(this.#view(request), id, isStrict, context), id);
        break;
      }

      case 'transfer':
        this.#transfer(request, operation.target);
        break;

      case 'publish':
        this.#publish(request, operation.publication);
        break;

      case 'hold':
        this.#deps.keepRevisions(operation.member, operation);
        this.#succeed(request, operation.member);
        break;

      case 'places':
        // A `places` request asks for the log indexes of the commands that the requester has forwarded. Only the
        // leader's own request gets here, because the router handles those of other members. A leader forwards no
        // commands, so the response is empty.
        this.#succeed(request, this.#options.memberId);
        break;
    }
  }

  /**
   * Authorizes the request's caller, at every attempt. If the result is false, the request has been refused or queued
   * for a retry.
   */
  #authorize(request: AdminRequest): boolean {
    const { caller } = request.operation;
    if (caller === undefined) return true;
    const { appliedTerm, store } = this.#deps.state();
    // A new leader may lack committed changes to users until it has applied an entry of its own term.
    if (appliedTerm !== this.#deps.raft.term) this.#retries.push(request);
    else if (mayAdminister(store, caller)) return true;
    else this.#deps.requests.end(request, permissionDenied);
    return false;
  }

  /** Number of admin requests queued here. Requests.pending does not include them. */
  get pending(): number {
    return this.#retries.length + this.#transfers.length + this.#handOvers.length;
  }

  /**
   * Times out or retries the queued admin requests. Call this even on a follower, because a request to transfer
   * leadership stays pending after the leader steps down.
   */
  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    if (this.pending > 0) this.#failMatching(({ deadlineTick }) => deadlineTick <= nowTick, timedOut);
    if (this.#deps.raft.role !== 'leader') return;
    const { transferee } = this.#deps.raft;
    if (transferee !== NO_MEMBER) {
      this.#transferTick = nowTick;
      const { match = 0, lastIndex = 0 } = this.#progress(transferee) ?? {};
      this.#transferee = { id: transferee, lag: lastIndex - match };
    } else if (nowTick - this.#transferTick > this.#options.electionTicks) this.#endFailedTransfers();
    const retries = this.#retries;
    this.#retries = [];
    for (const request of retries) this.perform(request);
    this.#promoteCaughtUp();
  }

  /**
   * Fails the leadership transfers that Raft has abandoned, and whose target has not campaigned since. A frozen target
   * may yet do so, so the outcome is unknown.
   */
  #endFailedTransfers(): void {
    if (this.pending === 0) return;
    const { id, lag } = this.#transferee;
    const cause = lag > 0 ? `was still ${pluralize(lag, 'entry', 'entries')} behind the leader` : 'did not take over';
    const message = `the transfer timed out, because member ${memberIdText(id)} ${cause}`;
    for (const request of this.#transfers.splice(0)) {
      this.#deps.requests.end(request, failure('timeout', 'unknown', message));
    }
    this.#retries.push(...this.#handOvers.splice(0));
  }

  leaderChanged(leader: MemberId, nowTick: number): void {
    const { memberId: self } = this.#options;
    this.#nowTick = nowTick;
    if (leader === self) {
      this.#leaderSinceTick = nowTick;
      return;
    }
    if (leader !== NO_MEMBER) for (const request of this.#transfers.splice(0)) this.#succeed(request, leader);
    // These requests were never proposed, so they can safely be resubmitted to the next leader.
    for (const request of [...this.#handOvers.splice(0), ...this.#retries.splice(0)]) this.#deps.resubmit(request);
  }

  failAll(reason: Failure): void {
    this.#failMatching(() => true, reason);
  }

  #add(request: AdminRequest, plan: AddPlan): void {
    switch (plan.kind) {
      case 'exists':
        this.#succeed(request, plan.member.id);
        break;
      case 'refused':
        this.#refuse(request, plan);
        break;
      case 'change': {
        const { member, replaces } = plan;
        const event = replaces === undefined ? 'member-added' : 'member-replaced';
        this.#propose(request, plan.change, member.id, () =>
          this.#deps.trace.event(event, { name: member.name, id: member.id, replaces, address: member.peerAddress }),
        );
        break;
      }
    }
  }

  #change(request: AdminRequest, plan: ChangePlan, about: MemberId): void {
    switch (plan.kind) {
      case 'done':
        this.#succeed(request, about);
        break;
      case 'refused':
        this.#refuse(request, plan);
        break;
      case 'hand-over':
        this.#handOver(request);
        break;
      case 'change': {
        const name = this.#deps.state().memberList.get(about)?.name ?? '';
        this.#propose(request, plan.change, about, () => this.#deps.trace.event(plan.event, { name, id: about }));
        break;
      }
    }
  }

  /**
   * Fails a request or schedules a retry. If the cause is temporary, such as a member that has not responded yet, the
   * request is retried for up to an election timeout before it fails.
   */
  #refuse(request: AdminRequest, plan: { readonly failure: Failure; readonly transient: TransientCause }): void {
    const { transient, failure: reason } = plan;
    const sinceTick = transient === 'silence' ? this.#arrivalOf(request).tick : this.#leaderSinceTick;
    const isEarly = this.#nowTick - sinceTick < this.#options.electionTicks;
    if (transient !== false && isEarly) this.#retries.push(request);
    else this.#deps.requests.end(request, reason);
  }

  #arrivalOf(request: AdminRequest): Arrival {
    const arrival = this.#arrivals.get(request) ?? { tick: this.#nowTick, commit: this.#deps.raft.commit };
    this.#arrivals.set(request, arrival);
    return arrival;
  }

  #propose(request: AdminRequest, change: ConfigChange, about: MemberId, applied: () => void): void {
    const result = this.#deps.raft.proposeConfigChange(change);
    if (result.accepted) {
      this.#deps.requests.propose(
        result.index,
        this.#proposalListener(request, result.term, () => {
          applied();
          this.#succeed(request, about);
        }),
      );
      return;
    }

    switch (result.reason) {
      case 'config-pending':
        this.#retries.push(request);
        break;
      case 'transferring':
      case 'not-leader':
        this.#deps.requests.wait(request);
        break;
      case 'full':
        this.#deps.requests.end(request, failure('busy', 'rejected', 'too many writes are waiting to be committed'));
        break;
      case 'config-invalid':
        this.#deps.requests.end(
          request,
          failure(
            'configuration-refused',
            'rejected',
            'the membership change is not valid for the current cluster configuration',
          ),
        );
        break;
    }
  }

  #proposalListener(request: AdminRequest, term: number, applied: () => void): ProposalListener {
    return {
      term,
      deadlineTick: request.deadlineTick,
      applied,
      overwritten: () => this.#deps.requests.wait(request),
      fail: (reason) => request.done(reason),
    };
  }

  /**
   * Handles a request to remove the leader itself. This member first transfers leadership, and then resubmits the
   * request to the new leader.
   */
  #handOver(request: AdminRequest): void {
    if (this.#beginTransfer(NO_MEMBER)) {
      this.#handOvers.push(request);
      return;
    }
    const reason = 'cannot remove the leader: no other voter is available to take over';
    const refusal = failure('configuration-refused', 'rejected', reason);
    this.#refuse(request, { failure: refusal, transient: 'new-leader' });
  }

  #transfer(request: AdminRequest, target: MemberId): void {
    if (this.#deps.state().memberList.differs(target)) {
      const reason = `cannot transfer leadership: the data of member ${memberIdText(target)} differs from the majority's`;
      this.#deps.requests.end(request, failure('bad-transferee', 'rejected', reason));
    } else if (target === this.#options.memberId) {
      this.#succeed(request, target);
    } else if (target !== NO_MEMBER && !isVoter(this.#deps.state().config, target)) {
      const refusal = failure(
        'bad-transferee',
        'rejected',
        `cannot transfer leadership: member ${memberIdText(target)} is not a voter`,
      );
      this.#deps.requests.end(request, refusal);
    } else if (this.#beginTransfer(target)) {
      this.#deps.priorities.rest();
      this.#transfers.push(request);
    } else {
      const who =
        target === NO_MEMBER ? 'no other voter is up' : `member ${memberIdText(target)} is not available to take over`;
      const refusal = failure('configuration-refused', 'rejected', `cannot transfer leadership: ${who}`);
      const isAlone = this.#deps.state().config.voters.length === 1;
      this.#refuse(request, { failure: refusal, transient: isAlone ? 'new-leader' : 'silence' });
    }
  }

  /**
   * Starts a leadership transfer. A target of NO_MEMBER selects the best successor. Returns false if the transfer
   * cannot begin.
   */
  #beginTransfer(target: MemberId): boolean {
    const { raft, priorities, peers } = this.#deps;
    // Writes wait during a transfer, so none begins to a voter that does not acknowledge this leader.
    const chosen = priorities.successors().find((id) => (target === NO_MEMBER || id === target) && !peers.isCutOff(id));
    return chosen !== undefined && raft.transferLeadership(chosen);
  }

  #update(request: AdminRequest, id: MemberId, peerUrls: readonly string[]): void {
    const plan = planUpdate(this.#view(request), id, peerUrls);
    if (plan.kind === 'refused') this.#refuse(request, plan);
    else this.#publish(request, plan.publication);
  }

  #publish(request: AdminRequest, publication: Publication): void {
    const result = this.#deps.raft.propose(encodePublication(publication));
    if (!result.accepted) {
      this.#deps.requests.wait(request);
      return;
    }

    const applied = (): void => {
      const urls = this.#deps.state().memberList.get(publication.id)?.peerUrls.join(',');
      // Check that the update took effect. The member list ignores the update if another member has taken one of the
      // URLs in the meantime.
      const isTaken = publication.peerUrls !== undefined && publication.peerUrls.join(',') !== urls;
      if (isTaken) {
        request.done(failure('member-exists', 'rejected', 'one of the peer URLs is already used by another member'));
      } else {
        this.#succeed(request, publication.id);
      }
    };
    this.#deps.requests.propose(result.index, this.#proposalListener(request, result.term, applied));
  }

  #promoteCaughtUp(): void {
    const { raft, state } = this.#deps;
    const { config } = state();
    if (config.learners.length === 0) return;

    for (const member of state().memberList.list()) {
      if (!member.promoteWhenCaughtUp || !isLearner(config, member.id)) continue;
      const progress = this.#progress(member.id);
      if (progress === undefined || !progress.active || progress.match + CAUGHT_UP_ENTRIES < progress.lastIndex) {
        continue;
      }
      if (progress.match === 0) continue;

      const change: ConfigChange = {
        changes: [{ type: 'add-voter', member: member.id }],
        transition: 'auto',
        context: new Uint8Array(0),
      };
      if (!raft.proposeConfigChange(change).accepted) return;
      this.#deps.trace.event('member-promoted', { name: member.name, id: member.id });
      this.#deps.requestTurn();
      return;
    }
  }

  /**
   * Fails the matching requests. Leadership transfers fail as "outcome unknown", because they have begun and may still
   * succeed.
   */
  #failMatching(isOver: (request: AdminRequest) => boolean, reason: Failure): void {
    const isLeft = (request: AdminRequest): boolean => !isOver(request);
    const untried = [...this.#retries, ...this.#handOvers].filter(isOver);
    const begun = this.#transfers.filter(isOver);
    this.#retries = this.#retries.filter(isLeft);
    this.#handOvers = this.#handOvers.filter(isLeft);
    this.#transfers = this.#transfers.filter(isLeft);
    for (const request of untried) this.#deps.requests.end(request, reason);
    for (const request of begun) this.#deps.requests.end(request, { ...reason, outcome: 'unknown' });
  }

  #view(request: AdminRequest): ClusterView {
    const { raft, state, peers } = this.#deps;
    const { memberId: self, electionTicks } = this.#options;
    // The followers of a new leader have had no time to acknowledge it.
    const isNew = this.#nowTick - this.#leaderSinceTick < electionTicks;
    const asked = this.#arrivalOf(request);
    const active = new Set(
      raft
        .status()
        .progress.filter((p) => p.isActive)
        .map((p) => p.member),
    );

    return {
      self,
      memberList: state().memberList,
      config: state().config,
      isActive: (id) => id === self || active.has(id),
      isUnreachable: (id) => peers.isCutOff(id),
      isUp: (id) => id === self || peers.hasAcknowledgedAfter(id, asked.tick),
      isCaughtUp: (id) => id === self || raft.core.matchOf(id) >= asked.commit,
      isStable: (id) => id === self || ((isNew || active.has(id)) && peers.connectedMs(id) >= STABLE_MS),
    };
  }

  #progress(id: MemberId): { match: number; lastIndex: number; active: boolean } | undefined {
    const { lastIndex, progress } = this.#deps.raft.status();
    const found = progress.find((p) => p.member === id);
    return found && { match: found.match, lastIndex, active: found.isActive && !this.#deps.peers.isCutOff(id) };
  }

  /** Picks a random member id, so that ids are not reused even after a restore from a backup. */
  #newMemberId(): MemberId {
    const { memberList } = this.#deps.state();
    for (;;) {
      const id = 1 + this.#deps.identifiers.integer(Number.MAX_SAFE_INTEGER - 1);
      if (memberList.get(id) === undefined && !memberList.isRemoved(id)) return id;
    }
  }

  #succeed(request: AdminRequest, memberId: MemberId): void {
    const { memberList, appliedIndex: index } = this.#deps.state();
    const response: AdminResponse = {
      clusterId: this.#options.clusterId,
      memberId,
      members: memberList.list(),
      index,
    };
    request.done(success(response));
  }
}
