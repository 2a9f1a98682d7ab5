/**
 * The Raft state of one member. The other core modules are functions that operate on this state: election, replication,
 * leader, follower, read-index, transfer and membership.
 *
 * Keeping the state in one plain object lets invariants.ts check all of it. raft.ts handles input, and ready.ts
 * collects output.
 */
import { assert } from '@quorate/common/assert';
import type { StoredRaft } from './common/stored-raft.js';
import {
  type ConfigState,
  type HardState,
  type MemberId,
  type Message,
  NO_MEMBER,
  type RaftConfig,
  type ReadState,
  type Role,
  type SnapshotMetadata,
  type SoftState,
} from './common/types.js';
import { isVoter } from './config/config-change.js';
import { RaftLog } from './log/log.js';
import type { Progress } from './tracking/progress.js';
import { ReadQueue } from './tracking/read-queue.js';

/**
 * Orders followers that suspect the leader and compete for pre-votes: the more up-to-date log wins, then the lower
 * rank.
 */
export interface CandidateRank {
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly rank: number;
}

/** The state of a follower that has a failure hint that its leader's process is gone (suspicion.ts). */
export interface LeaderSuspicion {
  /**
   * Tie-breaker between equal logs; the lower wins. It is this member's id, or Infinity if this member should lose
   * every tie.
   */
  readonly rank: number;
  /** Ticks until this member asks for pre-votes. */
  waitTicks: number;
  /** The competing member whose pre-vote this member supports, and the tick at which that support expires. */
  rival: (CandidateRank & { readonly untilTick: number }) | undefined;
  /** The members that have granted this member's pre-vote. */
  readonly granted: Set<MemberId>;
}

export class Core {
  readonly options: RaftConfig;
  /** Returns the data of the first entry that this member appends as a new leader. By default, that entry is empty. */
  firstEntry: (() => Uint8Array | undefined) | undefined;
  readonly id: MemberId;
  readonly log: RaftLog;

  term: number;
  vote: MemberId;
  role: Role = 'follower';
  leader: MemberId = NO_MEMBER;

  /**
   * Configuration as of the last applied entry. This differs from Raft thesis 4.1, where a change takes effect when it
   * is appended.
   */
  config: ConfigState;
  /**
   * An index at or after the last configuration change in the log. The leader proposes no new change until this index
   * is applied, so at most one change is pending.
   */
  pendingConfigIndex = 0;
  /** Index of the last committed configuration entry. */
  configCommit = 0;

  /** Ticks since this member started. */
  ticks = 0;
  /**
   * Ticks since the election timer was reset. The timer is reset when this member hears from the leader, grants a vote,
   * starts a campaign or changes its role or term. A leader resets the timer when it checks its quorum.
   */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /**
   * Election timeout in ticks. Every role change and campaign picks a new random value in [electionTicks, 2 x
   * electionTicks) (Raft paper 5.2). Terms without a leader multiply a candidate's value (election.ts).
   */
  electionTimeout = 0;
  /** Number of terms that this member has entered since it last knew a leader. */
  leaderlessTerms = 0;
  /**
   * Ticks that the application adds to the election timeout of a member that should lead only if no other voter can.
   */
  campaignDelayTicks = 0;
  /**
   * Time, as returned by now(), until which this member refuses to vote, so that the leader's read lease stays safe.
   * Votes for a leadership transfer are still allowed.
   */
  refuseVotesUntil: number = Number.NEGATIVE_INFINITY;
  /** Votes received in the current campaign. */
  readonly votes: Map<MemberId, boolean> = new Map();
  /**
   * True if the leader has told this member to campaign, but the member must first apply its committed configuration
   * entries.
   */
  isCampaignDeferred = false;
  /**
   * The latest granted pre-vote whose response had to wait for a slow disk write: that write's id, and the recipient.
   */
  waitingPreVote: { readonly writeId: number; readonly to: MemberId } | undefined;
  suspicion: LeaderSuspicion | undefined;
  /** The latest term whose leader is known not to use lease reads. */
  termWithoutLease = 0;

  /**
   * Replication progress of each member, including the leader itself unless it was removed. Empty unless this member
   * leads.
   */
  readonly progress: Map<MemberId, Progress> = new Map();
  /**
   * Leader only: the ids of the members that this leader replicates to. The list is sorted, so that messages are always
   * sent in the same order.
   */
  peers: MemberId[] = [];
  /**
   * Leader only: followers that must be sent an append even if there are no new entries. For example, an empty append
   * probes a follower's log after a heartbeat response.
   */
  readonly forceAppendTo: Set<MemberId> = new Set();
  /**
   * Leader only: true if there may be new entries or a new commit index to send to followers. The append messages are
   * built in the next ready() call.
   */
  appendsDue = false;
  /**
   * Leader only: true if the log has an unapplied entry that removes this leader from the voters. The leader then
   * appends no more entries (transfer.ts).
   */
  removalInLog = false;
  /** Leader only: bytes of data in uncommitted entries. */
  uncommittedBytes = 0;
  readonly reads: ReadQueue = new ReadQueue();

  transferee: MemberId = NO_MEMBER;
  transferElapsed = 0;
  /**
   * True if this leader has sent TimeoutNow in this term, telling another member to campaign. That member may be
   * elected at any time, so the leader must no longer use its lease.
   */
  leaseBroken = false;
  /**
   * Used only by a leader that has been removed from the cluster. For each member, holds the number of the first
   * heartbeat round that announced the committed removal to that member.
   */
  readonly removalRounds: Map<MemberId, number> = new Map();
  /** Members that know that this leader's removal is committed, and have saved that fact to disk. */
  readonly removalAcks: Set<MemberId> = new Set();

  /** Messages that can be sent without waiting for the disk. */
  messages: Message[] = [];
  /** Messages that may be sent only after the state that they acknowledge is durable. */
  messagesAfterPersist: Message[] = [];
  readStates: ReadState[] = [];
  /** A snapshot that has replaced the log, kept here until the next ready() call passes it to the application. */
  unreportedSnapshot: SnapshotMetadata | undefined;

  lastReadyId = 0;
  lastPersistedId = 0;
  hardStateReported: HardState;
  softStateReported: SoftState;
  /** The term, vote and commit index that are durable on disk. */
  hardStatePersisted: HardState;

  /** Callbacks for committedIndex() and voteResult(), allocated once instead of on every acknowledgement. */
  readonly matchOf = (id: MemberId): number => this.progress.get(id)?.match ?? 0;
  readonly voteOf = (id: MemberId): boolean | undefined => this.votes.get(id);

  constructor(options: RaftConfig, initial: StoredRaft) {
    const { hardState, applied, compacted, entries } = initial;
    this.options = options;
    this.id = options.id;

    this.log = new RaftLog(compacted, entries, applied.index, hardState.commit, options.entryBytesMin);
    assert(
      this.log.lastTerm <= hardState.term,
      () => `the log ends in term ${this.log.lastTerm}, which is later than the hard state's term ${hardState.term}`,
    );
    assert(
      this.log.matches(applied.index, applied.term),
      () => `applied ${applied.index}@${applied.term} is not in the log`,
    );

    this.term = hardState.term;
    this.vote = hardState.vote;
    this.config = applied.config;
    this.configCommit = this.log.configEntryBetween(this.log.applied, this.log.commit);
    // This member may have granted a lease to a leader just before the restart. Refuse votes until any such lease has
    // expired.
    if (options.reads === 'lease' && hardState.term > 0) this.grantLease();

    // Recovering the log may have raised the commit index above the value stored on disk. In that case, treat the
    // stored value as the last one reported, so that the next ready() call reports the increase.
    this.hardStateReported = { term: this.term, vote: this.vote, commit: Math.min(hardState.commit, this.log.commit) };
    this.hardStatePersisted = this.hardStateReported;
    this.softStateReported = { role: this.role, leader: this.leader };
  }

  /** The current time in ticks. It can be fractional if the `now` option is set. */
  now(): number {
    return this.options.now?.() ?? this.ticks;
  }

  /** Records a promise to the leader: for one election timeout, this member will not vote for any other member. */
  grantLease(): void {
    this.refuseVotesUntil = this.now() + this.options.electionTicks;
  }

  send(message: Message): void {
    this.messages.push(message);
  }

  /**
   * Queues a message that grants a vote or acknowledges entries. The message is sent only after the pending disk writes
   * are durable.
   */
  sendAfterPersist(message: Message): void {
    this.messagesAfterPersist.push(message);
  }

  /**
   * True if this member is a voter and may therefore lead.
   *
   * A member responds to vote requests even if this value is false, because it may be a voter in the candidate's newer
   * configuration.
   */
  get isVoter(): boolean {
    return isVoter(this.config, this.id);
  }

  /** True if this leader has been removed but is still waiting for a quorum to learn of the removal. */
  get isRetiring(): boolean {
    return this.role === 'leader' && !this.isVoter;
  }

  /**
   * True if an entry of the leader's own term is committed. From then on, the commit index covers every write that an
   * earlier leader acknowledged.
   */
  get hasCommittedInTerm(): boolean {
    return this.log.termAt(this.log.commit) === this.term;
  }

  get hasUnappliedConfig(): boolean {
    return this.log.configEntryBetween(this.log.applied, this.log.commit) > 0;
  }

  /**
   * Leader only: true if the member has responded within an election timeout, plus a heartbeat interval for the last
   * response.
   */
  isResponsive(id: MemberId): boolean {
    const { electionTicks, heartbeatTicks } = this.options;
    return (this.progress.get(id)?.heardTick ?? 0) >= this.ticks - electionTicks - heartbeatTicks;
  }

  /** Ticks for which the oldest disk write has been in flight; 0 if there is none. */
  get writingTicks(): number {
    return this.ticks - (this.log.writes.oldest?.tick ?? this.ticks);
  }

  /**
   * True if a disk write has been in flight for longer than an election timeout. This member does not seek the
   * leadership then.
   */
  get isDiskStalled(): boolean {
    return this.writingTicks > this.options.electionTicks;
  }
}
