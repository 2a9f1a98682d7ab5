/**
 * Checks each member's view against the cluster's actual state. The simulation sees all logs, so it detects an error as
 * soon as it occurs, even if no client ever notices. The rules, by name:
 *
 *   committed index     a member's commit index covers only entries that some leader has committed with a quorum
 *   committed entry     a member never drops a committed entry
 *   early durability    a member's persisted index advances only when one of its writes completes
 *   matched log         a follower in the leader's term has all entries up to its match index on disk
 *   configuration       the Raft core and the state machine have the same configuration
 *   farewell            once a member has confirmed that a leader's removal is committed, a restart does not make it
 *                       forget
 *   honest vote         a member votes only for candidates whose log is at least as up to date as its own
 *   fit to campaign     a candidate has applied all configurations that it knows to be committed; the start of its log
 *                       is durable
 *   newest snapshot     an older snapshot never replaces a member's newest one
 *   kept for transfer   while a leader sends a snapshot to a responsive member, it keeps the log entries that follow
 *                       the snapshot
 *   fresh read          a linearizable read sees everything that any leader had committed when the read began
 *   at most once        no client write without a request id is committed at two indexes
 */

import type { MemberId, Message, Raft, VoteResponseMessage } from '@quorate/raft';
import type { Replica } from '@quorate/replica';
import { require, violated } from './violation.js';

/** The checker's view of each member's durable entries and term. */
export interface DurableLogs {
  hasEntry(id: MemberId, index: number, term: number | undefined): boolean;
  /** The highest term on the member's disk; 0 if nothing is known. */
  termOf(id: MemberId): number;
}

/** The most recently observed state of a member's current process. */
export interface ObservedMember {
  readonly replica: Replica;
  term: number;
  role: Raft['role'];
  leader: MemberId;
  commit: number;
  lastIndex: number;
  /** Highest index up to which the member's log is known to match the committed entries. */
  matchedCommitIndex: number;
  compacted: number;
  persisted: number;
  persistedId: number;
  snapshot: number;
  /**
   * The member's outgoing messages that are waiting for a disk write. `queueLength` is the number of these messages
   * that have been checked.
   */
  queue: readonly Message[];
  queueLength: number;
  readonly matches: Map<MemberId, number>;
}

export class MemberRules {
  readonly #disks: DurableLogs;
  readonly #observed = new Map<MemberId, ObservedMember>();
  /** Each member's term when its process last ended. The term on its disk may be lower. */
  readonly #termAtExit = new Map<MemberId, number>();
  /** Term of each committed entry by index. */
  readonly #committedTerms: number[] = [];
  #highestCommit = 0;
  /** The highest committed index at the start of each member's present process. */
  readonly #commitsAtStart = new Map<MemberId, number>();
  readonly #writes = new Map<string, number>();
  /**
   * For each member, the index of a log entry that removes or demotes a leader, and that the member has confirmed as
   * committed. After a restart, the member's commit index must be at least this index.
   */
  readonly #confirmedLeaderRemovals = new Map<MemberId, number>();
  /** Called when a leader has committed entries. */
  onCommit: (leader: MemberId, term: number) => void = () => {};
  /** Called when a member has learnt of a leader, which may be the member itself. */
  onLeader: (member: MemberId) => void = () => {};

  constructor(disks: DurableLogs) {
    this.#disks = disks;
  }

  /** The highest index that any leader has committed. */
  get highestCommit(): number {
    return this.#highestCommit;
  }

  /** The highest index that any leader had committed when the member's process started. */
  commitAtStartOf(id: MemberId): number {
    return this.#commitsAtStart.get(id) ?? 0;
  }

  /** Starts tracking a new member process. Returns the tracking state to pass to step(). */
  track(id: MemberId, replica: Replica): ObservedMember {
    const { raft } = replica;
    this.#commitsAtStart.set(id, this.#highestCommit);
    const confirmedIndex = this.#confirmedLeaderRemovals.get(id) ?? 0;
    require(raft.commit >= confirmedIndex, 'farewell', () =>
      `member ${id} confirmed commit index ${confirmedIndex}, but restarted with commit index ${raft.commit}`);

    // Accept the first commit index without checking for a quorum. The member that creates the cluster is its only
    // member, so the first entry needs no acknowledgements.
    if (this.#highestCommit === 0) this.#recordCommits(raft, 0);
    this.#checkCommit(id, raft);
    checkConfig(id, replica);

    const observed: ObservedMember = {
      replica,
      term: raft.term,
      role: raft.role,
      leader: raft.leader,
      commit: raft.commit,
      lastIndex: raft.lastIndex,
      matchedCommitIndex: 0,
      compacted: raft.core.log.compactedIndex,
      persisted: raft.persistedIndex,
      persistedId: raft.core.lastPersistedId,
      snapshot: replica.snapshots.index,
      queue: [],
      queueLength: 0,
      matches: new Map(),
    };
    this.#observed.set(id, observed);
    return observed;
  }

  forget(id: MemberId): void {
    const observed = this.#observed.get(id);
    if (observed !== undefined) this.#termAtExit.set(id, observed.replica.raft.term);
    this.#observed.delete(id);
  }

  /** Called after each step of the member. */
  step(id: MemberId, observed: ObservedMember): void {
    const { raft, snapshots } = observed.replica;
    const isLeader = raft.role === 'leader';
    checkConfig(id, observed.replica);

    if (raft.commit !== observed.commit) this.#commitMoved(id, observed, raft);
    if (raft.role !== observed.role || raft.term !== observed.term) this.#roleChanged(id, observed, raft);
    if (isLeader) this.#checkMatches(id, observed, raft);
    else if (raft.lastIndex < observed.lastIndex) this.#checkTruncation(id, raft);

    const { removalAcks: farewellKnown } = raft.core;
    if (farewellKnown.size > 0) {
      for (const member of farewellKnown) this.#confirmedLeaderRemovals.set(member, raft.core.configCommit);
    }
    this.#checkVotes(id, observed, raft);

    const { lastPersistedId } = raft.core;
    if (raft.persistedIndex > observed.persisted && lastPersistedId <= observed.persistedId) {
      violated(
        'early durability',
        `member ${id} advanced its durable index from ${observed.persisted} to ${raft.persistedIndex} ` +
          'without completing a write',
      );
    }
    observed.persisted = raft.persistedIndex;
    observed.persistedId = lastPersistedId;

    const { compactedIndex } = raft.core.log;
    if (compactedIndex !== observed.compacted) {
      observed.compacted = compactedIndex;
      if (isLeader) this.#checkLogKeptForTransfer(id, raft);
    }

    observed.lastIndex = raft.lastIndex;
    this.#checkCommittedEntriesKept(id, observed, raft);
    if (snapshots.index < observed.snapshot) {
      violated('newest snapshot', `member ${id}: snapshot index went from ${observed.snapshot} to ${snapshots.index}`);
    }
    observed.snapshot = snapshots.index;

    if (raft.leader !== observed.leader) {
      observed.leader = raft.leader;
      if (raft.leader !== 0) this.onLeader(id);
    }
  }

  /**
   * Checks that a read is not stale: the member must have applied everything that was committed when the read began.
   */
  checkRead(id: MemberId, begun: number, applied: number): void {
    require(applied >= begun, 'fresh read', () =>
      `member ${id} served a read at index ${applied}, but index ${begun} was committed before the read started`);
  }

  /** Records that a client's write is committed at `index`. `fingerprint` identifies the write. */
  recordCommittedWrite(index: number, fingerprint: string): void {
    const before = this.#writes.get(fingerprint);
    require(before === undefined, 'at most once', () =>
      `the write at index ${index} was already committed at index ${before}: ${JSON.stringify(fingerprint)}`);
    this.#writes.set(fingerprint, index);
  }

  #commitMoved(id: MemberId, observed: ObservedMember, raft: Raft): void {
    if (raft.role === 'leader') {
      this.#recordCommits(raft, observed.commit);
      this.onCommit(id, raft.term);
    } else {
      this.#checkCommit(id, raft);
    }
    observed.commit = raft.commit;
  }

  #recordCommits(raft: Raft, from: number): void {
    for (let index = Math.max(from, this.#highestCommit) + 1; index <= raft.commit; index += 1) {
      this.#committedTerms[index] = raft.entryTerm(index) ?? 0;
    }
    this.#highestCommit = Math.max(this.#highestCommit, raft.commit);
  }

  #checkCommit(id: MemberId, raft: Raft): void {
    const { commit } = raft;
    const term = raft.entryTerm(commit);
    const truth = commit === 0 ? 0 : this.#committedTerms[commit];
    if (commit <= this.#highestCommit && (term === undefined || term === truth)) return;
    violated(
      'committed index',
      `member ${id} considers entry ${commit} of term ${term} committed, ` +
        `but the highest commit index is ${this.#highestCommit} and the committed term for that entry is ${truth}`,
    );
  }

  #roleChanged(id: MemberId, observed: ObservedMember, raft: Raft): void {
    observed.role = raft.role;
    observed.term = raft.term;
    observed.matches.clear();
    if (raft.role !== 'pre-candidate' && raft.role !== 'candidate') return;
    const { log, hasUnappliedConfig } = raft.core;
    require(!hasUnappliedConfig, 'fit to campaign', () =>
      `member ${id} campaigned in term ${raft.term} with an unapplied configuration at or before index ${raft.commit}`);
    require(log.persistedIndex >= log.compactedIndex, 'fit to campaign', () => {
      return (
        `member ${id} campaigned in term ${raft.term} with its log compacted to index ${log.compactedIndex}, ` +
        `but durable only to index ${log.persistedIndex}`
      );
    });
  }

  /**
   * Checks that the member has not dropped a committed entry. Comparing one index is enough: two logs that match at an
   * index also match at all earlier indexes.
   */
  #checkCommittedEntriesKept(id: MemberId, observed: ObservedMember, raft: Raft): void {
    const { matchedCommitIndex: agreed } = observed;
    if (raft.lastIndex < agreed) {
      violated(
        'committed entry',
        `member ${id} had all committed entries up to index ${agreed}, but its log now ends at ${raft.lastIndex}`,
      );
    }
    const index = Math.min(raft.lastIndex, this.#highestCommit);
    if (index > agreed && raft.entryTerm(index) === this.#committedTerms[index]) observed.matchedCommitIndex = index;
  }

  /**
   * Checks that each follower has on disk the entries that the leader counts as replicated (the follower's match
   * index).
   *
   * A follower in a later term than the leader is skipped, because it may be overwriting entries that it acknowledged.
   * After a crash, its disk can hold either the old or the new entries.
   */
  #checkMatches(id: MemberId, { matches }: ObservedMember, raft: Raft): void {
    const { peers, progress } = raft.core;
    // Use an indexed loop: an iterator would allocate an object per peer on every step.
    for (let i = 0; i < peers.length; i += 1) {
      const peer = peers[i] as MemberId;
      const match = progress.get(peer)?.match ?? 0;
      if (match <= (matches.get(peer) ?? 0)) continue;
      matches.set(peer, match);
      this.#checkMatch(id, raft, peer, match);
    }
  }

  #checkMatch(id: MemberId, raft: Raft, peer: MemberId, match: number): void {
    if (this.#termOf(peer) > raft.term || this.#disks.hasEntry(peer, match, raft.entryTerm(match))) return;
    violated(
      'matched log',
      `leader ${id} of term ${raft.term} has match index ${match} for member ${peer}, whose disk lacks that entry`,
    );
  }

  /**
   * Called when a follower's log has shrunk. Checks that the leader does not count the removed entries as replicated.
   */
  #checkTruncation(id: MemberId, raft: Raft): void {
    const leader = this.#observed.get(raft.leader)?.replica.raft;
    if (leader === undefined || leader.role !== 'leader' || leader.term !== raft.term) return;
    const match = leader.core.progress.get(id)?.match ?? 0;
    require(match <= raft.lastIndex, 'matched log', () =>
      `leader ${leader.id} of term ${raft.term} has match index ${match} for member ${id}, ` +
      `whose log now ends at ${raft.lastIndex}`);
  }

  #termOf(id: MemberId): number {
    return this.#observed.get(id)?.replica.raft.term ?? Math.max(this.#termAtExit.get(id) ?? 0, this.#disks.termOf(id));
  }

  #checkVotes(id: MemberId, observed: ObservedMember, raft: Raft): void {
    const queue = raft.core.messagesAfterPersist;
    const from = queue === observed.queue ? observed.queueLength : 0;
    observed.queue = queue;
    observed.queueLength = queue.length;
    for (let i = from; i < queue.length; i += 1) {
      const message = queue[i] as Message;
      if (message.type !== 'vote-response' && message.type !== 'pre-vote-response') continue;
      if (message.granted) this.#checkVote(id, raft, message);
    }
  }

  /**
   * Checks a granted vote: the candidate's log must be at least as up to date as the voter's (Raft paper 5.4.1).
   * Assumes that the candidate's log does not change during its campaign.
   */
  #checkVote(id: MemberId, { core }: Raft, { type, to, term }: VoteResponseMessage): void {
    const candidate = this.#observed.get(to)?.replica.raft;
    const isVote = type === 'vote-response';
    if (candidate?.role !== (isVote ? 'candidate' : 'pre-candidate')) return;
    if (candidate.term !== (isVote ? term : term - 1)) return;
    const own = core.log;
    const { lastIndex, lastTerm } = candidate.core.log;
    const isUpToDate = lastTerm > own.lastTerm || (lastTerm === own.lastTerm && lastIndex >= own.lastIndex);
    require(isUpToDate, 'honest vote', () => {
      return (
        `member ${id} (last entry ${own.lastIndex}@${own.lastTerm}) granted a ${type} ` +
        `to member ${to} (last entry ${lastIndex}@${lastTerm})`
      );
    });
  }

  #checkLogKeptForTransfer(id: MemberId, { core }: Raft): void {
    for (const [peer, { state, isActive, pendingSnapshot }] of core.progress) {
      const isKept = state !== 'snapshot' || !isActive || core.log.compactedIndex <= pendingSnapshot;
      require(isKept, 'kept for transfer', () => {
        return (
          `member ${id} compacted its log to index ${core.log.compactedIndex} ` +
          `while sending member ${peer} a snapshot at index ${pendingSnapshot}`
        );
      });
    }
  }
}

/**
 * Checks that the Raft core and the state machine have the same cluster configuration. Skips the check while a received
 * snapshot is waiting to be installed.
 */
function checkConfig(id: MemberId, { raft, state }: Replica): void {
  const { config } = state.position;
  if (raft.config === config || raft.appliedIndex !== state.appliedIndex) return;
  const [used, known] = [JSON.stringify(raft.config), JSON.stringify(config)];
  require(used === known, 'configuration', () =>
    `member ${id} uses configuration ${used}, but its state at index ${state.appliedIndex} has ${known}`);
}
