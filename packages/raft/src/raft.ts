/**
 * The consensus core: one member of a Raft group, as a state machine without I/O, clock or randomness.
 *
 *     messages ---> step()     +------+
 *     time -------> tick()     | Core | ---> ready(): messages, log writes, committed entries, reads
 *     caller -----> propose()  +------+ <--- persisted(), applied()
 *
 * This file passes each input to the file that handles it, by term and role (Raft paper, figure 2, "Rules for
 * Servers"):
 *
 *     election.ts       elections                              read-index.ts   linearizable reads
 *     replication.ts    a leader's messages                    transfer.ts     handing over leadership
 *     leader.ts         responses and ticks at a leader        membership.ts   configuration changes
 *     follower.ts       a leader's messages at a follower      ready.ts        the output
 *     suspicion.ts      elections before the timeout           slow-disk.ts    when a leader resigns over its disk
 *
 * core.ts and log.ts contain the state.
 */
import { assert } from '@quorate/common/assert';
import type { StoredRaft } from './common/stored-raft.js';
import {
  type ConfigChange,
  type ConfigState,
  type Entry,
  type MemberId,
  type Message,
  NO_MEMBER,
  type ProposeRefusal,
  type ProposeResult,
  type RaftConfig,
  type RaftStatus,
  type Ready,
  type Role,
} from './common/types.js';
import { configMembers } from './config/config-change.js';
import { Core } from './core.js';
import {
  becomeFollower,
  campaign,
  countOwnVote,
  countUnreachable,
  handleVoteRequest,
  handleVoteResponse,
  hasGrantedLease,
  inLease,
  tickCandidate,
} from './election.js';
import {
  handleAppend,
  handleHeartbeat,
  handleInstallSnapshot,
  handleResignation,
  handleTimeoutNow,
  heardFromLeader,
} from './follower.js';
import {
  handleAppendResponse,
  handleHeartbeatResponse,
  handleSnapshotReport,
  handleUnreachable,
  tickLeader,
} from './leader.js';
import { appendConfigChange, applyConfigEntry, applyNormalEntries, configChangeRefusal } from './membership.js';
import { checkRaftConfig } from './raft-config.js';
import { requestRead } from './read-index.js';
import { hasReady, takeReady } from './ready.js';
import { advanceCommit, appendAsLeader } from './replication.js';
import { acceptsRivalPreVote, countPreVote, tickSuspicion } from './suspicion.js';
import { startTransfer } from './transfer.js';

export class Raft {
  /** Only for invariants.ts and tests. @internal */
  readonly core: Core;

  /** @throws RangeError if a setting is invalid. Fails an assertion if `initial` is inconsistent. */
  constructor(config: RaftConfig, initial: StoredRaft) {
    checkRaftConfig(config);
    this.core = new Core(config, initial);
    becomeFollower(this.core, this.core.term, NO_MEMBER);
  }

  /** Tells the core that one tick has passed. */
  tick(): void {
    const { core } = this;
    core.ticks += 1;
    if (core.role === 'leader') {
      tickLeader(core);
      return;
    }
    core.electionElapsed += 1;
    if (core.role === 'candidate') tickCandidate(core);
    if (core.suspicion !== undefined) tickSuspicion(core, core.suspicion);
    if (core.electionElapsed < core.electionTimeout || core.options.priority === 0 || !core.isVoter) return;
    if (core.electionElapsed < core.electionTimeout + core.campaignDelayTicks) return;
    if (!hasGrantedLease(core)) campaign(core, 'pre-vote');
  }

  /**
   * Handles a message from another member. The message may be delayed, duplicated, or from a member outside the
   * configuration.
   */
  step(message: Message): void {
    const { core } = this;
    assert(message.to === core.id, () => `message for ${message.to} given to ${core.id}`);
    assert(message.from !== core.id, () => `member ${core.id} received its own ${message.type} message`);
    assert(
      Number.isSafeInteger(message.term) && message.term > 0,
      () => `${message.type} message has invalid term ${message.term}`,
    );

    if (message.term > core.term) {
      if (!this.#acceptHigherTerm(message)) return;
    } else if (message.term < core.term) {
      this.#respondToLowerTerm(message);
      return;
    }
    this.#dispatch(message);
  }

  /**
   * Appends an entry to the leader's log. The next ready() call sends the entry, batched with all others proposed since
   * the previous call.
   */
  propose(data: Uint8Array): ProposeResult {
    const refusal = this.#proposeRefusal(data.length);
    if (refusal !== undefined) return { accepted: false, reason: refusal };
    const { index, term } = appendAsLeader(this.core, 'normal', data);
    return { accepted: true, index, term };
  }

  /**
   * Appends a configuration change at the leader. The change takes effect when its committed entry is passed to
   * applyConfigChange().
   */
  proposeConfigChange(change: ConfigChange): ProposeResult {
    const refusal = this.#proposeRefusal(0) ?? configChangeRefusal(this.core, change);
    if (refusal !== undefined) return { accepted: false, reason: refusal };
    const { index, term } = appendConfigChange(this.core, change);
    return { accepted: true, index, term };
  }

  /**
   * Requests a read index for a linearizable read. `context` is a number that identifies the request. It must increase
   * with every call, even across restarts. Returns false if no leader is known or too many reads are pending.
   *
   * The result arrives as a ReadState. If the leader changes or a message is lost, no result arrives; retry with a new
   * context.
   */
  readIndex(context: number): boolean {
    const { core } = this;
    if (core.role === 'leader') return requestRead(core, core.id, context);
    if (core.leader === NO_MEMBER) return false;
    core.send({ type: 'read-index', from: core.id, to: core.leader, term: core.term, context });
    return true;
  }

  /**
   * Hands leadership to the given member. Pass NO_MEMBER to choose the active voter with the longest log. A follower
   * forwards the request to the leader.
   *
   * Returns false if nothing was started: no leader is known, or the target is the leader itself or is not a voter.
   */
  transferLeadership(to: MemberId): boolean {
    const { core } = this;
    if (core.role === 'leader') return startTransfer(core, to);
    if (core.leader === NO_MEMBER) return false;
    core.send({ type: 'transfer-leader', from: core.id, to: core.leader, term: core.term, transferee: to });
    return true;
  }

  /**
   * Hands leadership to the active voter with the longest log. Returns false if this member is not the leader or no
   * other voter is active.
   */
  yieldLeadership(): boolean {
    return this.core.role === 'leader' && startTransfer(this.core, NO_MEMBER);
  }

  /**
   * Starts an election immediately, beginning with a pre-vote. Returns false and does nothing in either of these cases:
   * - This member cannot lead now, for example because it is not a voter.
   * - With lease reads, the current leader's lease has not expired. A single-voter cluster is exempt from this rule.
   */
  campaign(): boolean {
    const { core } = this;
    const alone = core.config.voters.length === 1 && core.config.votersOutgoing.length === 0;
    if (core.options.reads === 'lease' && inLease(core) && !alone) return false;
    campaign(core, 'pre-vote');
    return core.role !== 'follower';
  }

  /**
   * Number of upcoming ticks in which no timeout fires, or 0 if no leader is known.
   *
   * The caller may postpone this many tick() calls. The caller must catch up on the postponed calls before giving Raft
   * any other input.
   */
  get idleTicks(): number {
    const { core } = this;
    const { electionTicks, heartbeatTicks } = core.options;
    if (core.leader === NO_MEMBER || core.suspicion !== undefined) return 0;
    if (core.role !== 'leader') return Math.max(0, core.electionTimeout - core.electionElapsed - 1);
    return Math.max(0, Math.min(heartbeatTicks - core.heartbeatElapsed, electionTicks - core.electionElapsed) - 1);
  }

  hasReady(): boolean {
    return hasReady(this.core);
  }

  /** Returns and clears all pending work. The Ready is empty if hasReady() is false. */
  ready(): Ready {
    return takeReady(this.core);
  }

  /**
   * Reports that the disk writes of every output batch (Ready) up to this id are durable. Send the
   * `messagesAfterPersist` of those batches before this call. Ids must increase from call to call.
   */
  persisted(readyId: number): void {
    const { core } = this;
    assert(
      readyId > core.lastPersistedId && readyId <= core.lastReadyId,
      () => `persisted(${readyId}) after ${core.lastPersistedId}, last Ready ${core.lastReadyId}`,
    );
    core.lastPersistedId = readyId;
    const write = core.log.persisted(readyId);
    if (write === undefined) return;
    core.hardStatePersisted = write.hardState;
    countOwnVote(core, write.hardState);
    // The leader's own copy of an entry does not count towards the quorum until it is durable (Raft thesis 10.2.1).
    const own = core.role === 'leader' ? core.progress.get(core.id) : undefined;
    if (own?.maybeUpdate(core.log.persistedIndex) === true) advanceCommit(core);
  }

  /**
   * Reports that all entries up to `index` are applied. The caller must first pass any configuration entries to
   * applyConfigChange().
   */
  applied(index: number): void {
    applyNormalEntries(this.core, index);
  }

  /** Applies a committed configuration entry, after all entries before it, and returns the new configuration. */
  applyConfigChange(entry: Entry): ConfigState {
    return applyConfigEntry(this.core, entry);
  }

  /** Tells a leader or a candidate that it cannot reach the given member. */
  reportUnreachable(id: MemberId): void {
    handleUnreachable(this.core, id);
    countUnreachable(this.core, id);
  }

  /** Reports the end of a snapshot transfer. Each install-snapshot message needs a report. */
  reportSnapshot(id: MemberId, outcome: 'finished' | 'failed'): void {
    handleSnapshotReport(this.core, id, outcome);
  }

  /**
   * Drops the entries up to `index` from memory, but keeps:
   * - entries that are not yet applied or not yet durable;
   * - entries after a snapshot that an active follower is still receiving.
   */
  compact(index: number): void {
    const { core } = this;
    let target = index;
    for (const progress of core.progress.values()) {
      if (progress.state === 'snapshot' && progress.isActive) target = Math.min(target, progress.pendingSnapshot);
    }
    core.log.compact(target);
  }

  /**
   * The lowest match index among the active members that are not receiving a snapshot, or Infinity if there are none.
   * Only meaningful on the leader.
   */
  get slowestMatch(): number {
    let slowest = Number.POSITIVE_INFINITY;
    for (const { match, state, isActive } of this.core.progress.values()) {
      if (isActive && state !== 'snapshot') slowest = Math.min(slowest, match);
    }
    return slowest;
  }

  status(): RaftStatus {
    const { core } = this;
    const { log } = core;
    return {
      id: core.id,
      role: core.role,
      term: core.term,
      vote: core.vote,
      leader: core.leader,
      transferee: core.transferee,
      firstIndex: log.firstIndex,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      persistedIndex: log.persistedIndex,
      commit: log.commit,
      applied: log.applied,
      config: core.config,
      progress: configMembers(core.config).flatMap((member) => {
        const progress = core.progress.get(member);
        if (progress === undefined) return [];
        const { match, next, state, learner, isActive } = progress;
        return [{ member, match, next, state, learner, isActive }];
      }),
    };
  }

  get id(): MemberId {
    return this.core.id;
  }

  get term(): number {
    return this.core.term;
  }

  get role(): Role {
    return this.core.role;
  }

  get leader(): MemberId {
    return this.core.leader;
  }

  /** Target of the current leadership transfer; NO_MEMBER if there is none. */
  get transferee(): MemberId {
    return this.core.transferee;
  }

  get config(): ConfigState {
    return this.core.config;
  }

  get lastIndex(): number {
    return this.core.log.lastIndex;
  }

  get persistedIndex(): number {
    return this.core.log.persistedIndex;
  }

  get commit(): number {
    return this.core.log.commit;
  }

  get appliedIndex(): number {
    return this.core.log.applied;
  }

  /** The term of the entry at `index`, or undefined if that entry is compacted or past the end of the log. */
  entryTerm(index: number): number | undefined {
    return this.core.log.termAt(index);
  }

  #proposeRefusal(bytes: number): ProposeRefusal | undefined {
    const { core } = this;
    if (core.role !== 'leader') return 'not-leader';
    if (core.transferee !== NO_MEMBER || core.removalInLog || core.isRetiring) return 'transferring';
    // If nothing is uncommitted, accept a proposal of any size. Without this exception, a proposal larger than
    // uncommittedBytesMax could never succeed.
    const full = core.uncommittedBytes > 0 && core.uncommittedBytes + bytes > core.options.uncommittedBytesMax;
    return full && bytes > 0 ? 'full' : undefined;
  }

  /** Handles a message with a higher term, stepping down if necessary. Returns false if the message must be ignored. */
  #acceptHigherTerm(message: Message): boolean {
    const { core } = this;
    switch (message.type) {
      case 'pre-vote':
        // Ignore the pre-vote request while a leader is active, except during a leadership transfer.
        return message.transfer || !inLease(core);

      case 'vote':
        if (!message.transfer && inLease(core)) return false;
        becomeFollower(core, message.term, NO_MEMBER);
        return true;

      case 'pre-vote-response':
        // Step down only if the pre-vote was rejected. A rejection carries the sender's real term, whereas a granted
        // pre-vote just echoes the term that this member proposed.
        if (!message.granted) becomeFollower(core, message.term, NO_MEMBER);
        return true;

      case 'append':
      case 'heartbeat':
      case 'install-snapshot':
        becomeFollower(core, message.term, message.from);
        return true;

      case 'append-response':
      case 'heartbeat-response':
      case 'vote-response':
      case 'timeout-now':
      case 'transfer-leader':
      case 'read-index':
      case 'read-index-response':
        becomeFollower(core, message.term, NO_MEMBER);
        return true;

      default:
        return unreachable(message);
    }
  }

  /**
   * Replies with the current term to a stale leader or candidate, which might otherwise never learn of the new term
   * [B46].
   */
  #respondToLowerTerm(message: Message): void {
    const { core } = this;
    const { from: to, type } = message;
    const { id: from, term } = core;
    if (type === 'append' || type === 'heartbeat' || type === 'install-snapshot') {
      // The receiver steps down when it sees the higher term. The other fields of this response do not matter.
      core.sendAfterPersist({
        type: 'append-response',
        from,
        to,
        term,
        index: 0,
        rejected: true,
        hintIndex: 0,
        hintTerm: 0,
      });
    } else if (type === 'pre-vote') {
      core.sendAfterPersist({ type: 'pre-vote-response', from, to, term, granted: false });
    } else if (type === 'vote') {
      core.sendAfterPersist({ type: 'vote-response', from, to, term, granted: false });
    }
  }

  #dispatch(message: Message): void {
    const { core } = this;
    switch (message.type) {
      case 'vote':
        handleVoteRequest(core, message);
        return;

      case 'pre-vote':
        if (
          core.suspicion === undefined ||
          message.term === core.term ||
          acceptsRivalPreVote(core, core.suspicion, message)
        ) {
          handleVoteRequest(core, message);
        }
        return;

      case 'vote-response':
      case 'pre-vote-response':
        if (core.suspicion === undefined) handleVoteResponse(core, message);
        else countPreVote(core, core.suspicion, message);
        return;

      case 'append':
      case 'heartbeat':
      case 'install-snapshot':
      case 'timeout-now':
        this.#followerStep(message);
        return;

      case 'append-response':
        if (core.role === 'leader') handleAppendResponse(core, message);
        return;

      case 'heartbeat-response':
        if (core.role === 'leader') handleHeartbeatResponse(core, message);
        return;

      case 'transfer-leader':
        if (core.role === 'leader') startTransfer(core, message.transferee);
        else if (message.from === core.leader && message.transferee === core.id) handleResignation(core);
        return;

      case 'read-index':
        if (core.role === 'leader') requestRead(core, message.from, message.context);
        return;

      case 'read-index-response':
        core.readStates.push({ context: message.context, index: message.index });
        return;

      default:
        unreachable(message);
    }
  }

  /**
   * Handles a message from the current term's leader. A candidate that receives one reverts to follower (Raft paper
   * 5.2).
   */
  #followerStep(
    message: Extract<Message, { type: 'append' | 'heartbeat' | 'install-snapshot' | 'timeout-now' }>,
  ): void {
    const { core } = this;
    assert(core.role !== 'leader', () => `${message.type} from ${message.from}: two leaders in term ${core.term}`);

    if (core.role !== 'follower') {
      // Ignore TimeoutNow: this member is already campaigning.
      if (message.type === 'timeout-now') return;
      becomeFollower(core, core.term, message.from);
    }

    if (message.type === 'timeout-now') {
      handleTimeoutNow(core);
      return;
    }

    heardFromLeader(core, message.from);
    if (message.type === 'append') handleAppend(core, message);
    else if (message.type === 'heartbeat') handleHeartbeat(core, message);
    else handleInstallSnapshot(core, message);
  }
}

function unreachable(message: never): never {
  throw new Error(`message of unknown type: ${JSON.stringify(message)}`);
}
