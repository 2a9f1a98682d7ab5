/**
 * Moves the leadership to the voter with the highest election priority, once that is unlikely to cost availability.
 *
 *     leader --priority-request, each round--> voters with a higher priority
 *     leader <--priority, applied index------- those voters, and now and then each voter
 *                                              whose priority is not the default
 *
 * A cluster in which all members have the default priority thus sends no messages. Priorities are not in the log,
 * because a restart may change them, and only the leader needs them.
 *
 * A voter is steady if it has responded in each of the last rounds, was willing to lead, and lagged by less than a
 * round. The leader hands over at the next such response. The required number of rounds doubles each time that the
 * voter loses the leadership or fails to take it, so a voter that crashes again and again gets the leadership ever more
 * rarely.
 *
 * Priorities never affect a vote. The election of a member with a low priority is only delayed
 * (timing/election-delay.ts).
 */

import type { Tracer } from '@quorate/io';
import { type MemberId, NO_MEMBER } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import type { PriorityMessage } from '@quorate/transport/wire';
import { CAUGHT_UP_ENTRIES, PRIORITY_DEFAULT } from '../common/limits.js';
import type { ReplicaOptions } from '../common/options.js';

/**
 * Election timeouts for which a voter must be responsive and caught up before it is given the leadership. Repeated
 * failures double this time.
 */
const STEADY_ELECTIONS = 20;
const DOUBLINGS_MAX = 6;
/** A voter's count of lost leaderships is reset after this many milliseconds without another loss. */
const FORGET_MS = 3_600_000;
/** Milliseconds for which a member declines the leadership after an operator has moved the leadership away from it. */
const DECLINE_LEADERSHIP_MS = 600_000;
/** Polling rounds between two announcements of a follower's priority. */
const ANNOUNCE_ROUNDS = 4;
/**
 * Rounds after which a silent voter has the default priority again. It may have restarted with the default, and then
 * announces nothing.
 */
const EXPIRY_ROUNDS = 4 * ANNOUNCE_ROUNDS;

export type PriorityOptions = Pick<
  ReplicaOptions,
  'electionTicks' | 'heartbeatTicks' | 'memberId' | 'priority' | 'tickMs'
>;

export interface PrioritiesDependencies {
  readonly raft: Raft;
  readonly trace: Tracer;
  state(): { readonly appliedIndex: number };
  isStopping(): boolean;
  /** Whether a check has found the member to differ from the majority. */
  differs(member: MemberId): boolean;
  send(to: MemberId, message: PriorityMessage): void;
}

/** The leader's knowledge of another voter. */
interface VoterStatus {
  readonly priority: number;
  /** The round of the voter's latest message. */
  readonly round: number;
  /** The round since which the voter has always been caught up and willing to lead, or Infinity if it is not now. */
  readonly sinceRound: number;
}

export class Priorities {
  readonly #options: PriorityOptions;
  readonly #deps: PrioritiesDependencies;
  readonly #roundTicks: number;
  #nowTick = 0;
  readonly #voterStatuses = new Map<MemberId, VoterStatus>();
  /** The commit index at the start of the previous round, and of this one. */
  #commits: readonly [number, number] = [0, 0];
  /**
   * How often each member has lost the leadership or failed to take it. Followers count too, because any of them may
   * lead next.
   */
  readonly #lostLeaderships = new Map<MemberId, { readonly count: number; readonly tick: number }>();
  /** The latest leader, or the voter that this member is handing over to. */
  #expectedLeader: MemberId = NO_MEMBER;
  /** The tick until which this member declines the leadership. */
  #declineUntilTick: number;

  constructor(options: PriorityOptions, deps: PrioritiesDependencies) {
    this.#options = options;
    this.#deps = deps;
    // A transfer must end within an election timeout, so the target may lag by only half of that. A follower can take a
    // heartbeat interval to learn of a commit.
    this.#roundTicks = Math.max(Math.ceil(options.electionTicks / 2), 2 * options.heartbeatTicks);
    // Decline the leadership for the first rounds, so that the leader notices even a restart that fits between two
    // rounds.
    this.#declineUntilTick = 2 * this.#roundTicks;
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    if (nowTick % this.#roundTicks !== 0) return;
    const { raft } = this.#deps;
    const isDefault = this.#options.priority === PRIORITY_DEFAULT;
    if (raft.role === 'leader') {
      this.#beginRound();
    } else if (!isDefault && raft.leader !== NO_MEMBER && this.#round % ANNOUNCE_ROUNDS === 0) {
      this.#report(raft.leader);
    }
  }

  leaderChanged(leader: MemberId): void {
    this.#voterStatuses.clear();
    if (leader === NO_MEMBER) return;
    this.#recordLeader(leader);
    if (leader === this.#options.memberId) this.#declineUntilTick = 0;
    else if (this.#options.priority !== PRIORITY_DEFAULT) this.#report(leader);
  }

  receive(from: MemberId, message: PriorityMessage): void {
    if (message.kind === 'priority-request') {
      this.#report(from);
      return;
    }

    if (this.#deps.raft.role !== 'leader') return;
    const { priority, isWilling, index } = message;
    const round = this.#round;
    const before = this.#voterStatuses.get(from);
    const isGood = isWilling && index >= this.#commits[0];
    const earlier = before !== undefined && before.round >= round - 1 ? before.sinceRound : round;
    this.#voterStatuses.set(from, { priority, round, sinceRound: isGood ? Math.min(earlier, round) : Infinity });

    // Writes wait during a transfer. So it begins only just after the target has said that it is running and not about
    // to stop.
    if (priority > this.#options.priority && from === this.#preferredLeader()) this.#handOver(from);
  }

  /** Keeps this member from claiming the leadership back after an operator has moved it away. */
  rest(): void {
    this.#declineUntilTick = this.#nowTick + DECLINE_LEADERSHIP_MS / this.#options.tickMs;
  }

  /**
   * The other active voters whose state has not diverged, best first: those that have caught up, then by priority, then
   * by the length of the log.
   */
  successors(): readonly MemberId[] {
    const { progress, commit, config } = this.#deps.raft.status();
    const rankOf = ({ member, match }: { member: MemberId; match: number }): number =>
      match > 0 && match + CAUGHT_UP_ENTRIES >= commit ? this.#priorityOf(member) : -1;
    return progress
      .filter(({ member, isActive }) => isActive && member !== this.#options.memberId && config.voters.includes(member))
      .filter(({ member }) => !this.#deps.differs(member))
      .toSorted((one, other) => rankOf(other) - rankOf(one) || other.match - one.match)
      .map(({ member }) => member);
  }

  get #round(): number {
    return Math.floor(this.#nowTick / this.#roundTicks);
  }

  get #steadyRounds(): number {
    return Math.ceil((STEADY_ELECTIONS * this.#options.electionTicks) / this.#roundTicks);
  }

  #beginRound(): void {
    const { raft } = this.#deps;
    const { memberId: self, priority } = this.#options;
    this.#commits = [this.#commits[1], raft.commit];
    if (raft.transferee === NO_MEMBER) this.#recordLeader(self);
    for (const voter of raft.config.voters) {
      if (voter !== self && this.#priorityOf(voter) > priority) this.#deps.send(voter, { kind: 'priority-request' });
    }
  }

  #report(to: MemberId): void {
    const { raft } = this.#deps;
    const { appliedIndex } = this.#deps.state();
    const isWilling = !this.#deps.isStopping() && !raft.core.isDiskStalled && this.#nowTick >= this.#declineUntilTick;
    const index = Math.min(appliedIndex, raft.persistedIndex);
    this.#deps.send(to, { kind: 'priority', priority: this.#options.priority, isWilling, index });
  }

  #priorityOf(member: MemberId): number {
    const status = this.#voterStatuses.get(member);
    return status === undefined || status.round < this.#round - EXPIRY_ROUNDS ? PRIORITY_DEFAULT : status.priority;
  }

  /** Returns the voter with the highest priority among those that have been healthy for long enough. */
  #preferredLeader(): MemberId | undefined {
    return this.#deps.raft.config.voters
      .filter((voter) => this.#isSteady(voter))
      .toSorted((one, other) => this.#priorityOf(other) - this.#priorityOf(one))[0];
  }

  #isSteady(voter: MemberId): boolean {
    const status = this.#voterStatuses.get(voter);
    if (status === undefined || status.round < this.#round - 1) return false;
    // The first lost leadership does not double the wait, because every restart of a leader causes one.
    const doublings = Math.min(DOUBLINGS_MAX, Math.max(0, this.#lostLeadershipsOf(voter) - 1));
    return this.#round - status.sinceRound >= this.#steadyRounds * 2 ** doublings;
  }

  #handOver(to: MemberId): void {
    const { raft, trace } = this.#deps;
    const isBusy = raft.transferee !== NO_MEMBER || this.#expectedLeader !== raft.id || this.#deps.isStopping();
    if (isBusy || !raft.transferLeadership(to)) return;
    this.#expectedLeader = to;
    trace.event('priority-handover', { to, priority: this.#priorityOf(to), ownPriority: this.#options.priority });
  }

  /** Records a new leader. This counts as a lost leadership for the previous one, whose waiting period starts again. */
  #recordLeader(leader: MemberId): void {
    const holder = this.#expectedLeader;
    this.#expectedLeader = leader;
    if (holder === leader || holder === NO_MEMBER) return;
    this.#lostLeaderships.set(holder, { count: this.#lostLeadershipsOf(holder) + 1, tick: this.#nowTick });
    const status = this.#voterStatuses.get(holder);
    if (status !== undefined) this.#voterStatuses.set(holder, { ...status, sinceRound: Infinity });
  }

  #lostLeadershipsOf(member: MemberId): number {
    const { count = 0, tick = 0 } = this.#lostLeaderships.get(member) ?? {};
    return (this.#nowTick - tick) * this.#options.tickMs < FORGET_MS ? count : 0;
  }
}
