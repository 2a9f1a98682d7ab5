/**
 * Roles and elections (Raft paper 5.2, 5.4.1; thesis 4.2.3 check-quorum, 6.4.1 lease, 9.6 pre-vote).
 *
 *                  nothing heard for a random                  a quorum would                 a quorum
 *                  time, or campaign()                         vote for it                    voted for it
 *      +----------+ ----------------------> +---------------+ --------------> +-----------+ ----------> +--------+
 *      | follower |                         | pre-candidate |                 | candidate |             | leader |
 *      +----------+ <---------------------- +---------------+                 +-----------+             +--------+
 *           ^        a leader, a higher term,                                       |                        |
 *           +-----  a quorum refused  <---------------------------------------------+------------------------+
 *
 * A pre-candidate asks whether it could win in term + 1 without entering that term, so a member that was cut off
 * returns without deposing anyone. A member that was ordered to campaign (TimeoutNow) skips the pre-vote [B49]. A
 * follower with a failure hint about its leader requests pre-votes without becoming a pre-candidate (suspicion.ts).
 *
 * Two rules are stricter than in etcd-io/raft with asynchronous writes, because a vote is counted while it is written:
 * - A candidate's requests are sent only when its own term and vote are durable. Otherwise it could win, send entries,
 *   crash, forget the term, and win the same term again with other entries at the same positions.
 * - A candidate wins only once its own vote is durable, so every leader is known to have its term on disk.
 */
import { assert } from '@quorate/common/assert';
import {
  type ConfigChange,
  type HardState,
  type MemberId,
  NO_MEMBER,
  type Role,
  type VoteMessage,
  type VoteResponseMessage,
} from './common/types.js';
import { applyConfigChange, configMembers, isLearner, isVoter } from './config/config-change.js';
import { decodeConfigChange } from './config/config-change-codec.js';
import { voteResult } from './config/quorum.js';
import type { Core } from './core.js';
import { appendAsLeader } from './replication.js';
import { Progress } from './tracking/progress.js';

const NO_DATA: Uint8Array = new Uint8Array(0);
/** A candidate's election timeout doubles with each term without a leader, at most this many times. */
const DOUBLINGS_MAX = 5;

/**
 * The reason for a campaign: `pre-vote` after a timeout, `election` after winning the pre-vote, `transfer` at the
 * leader's request.
 */
export type CampaignKind = 'pre-vote' | 'election' | 'transfer';

/**
 * Picks a new random election timeout. A follower repeats this when it learns its leader, because the application's
 * random() may then stagger the campaigns that follow the loss of a leader.
 */
export function drawElectionTimeout(core: Core): void {
  const { electionTicks, random } = core.options;
  if (core.leader !== NO_MEMBER) core.leaderlessTerms = 0;
  // Only a candidate backs off: it waits for two disk syncs in a row, which may outlast any fixed timeout. A pre-vote
  // needs no sync.
  const doublings = core.role === 'candidate' ? core.leaderlessTerms - 1 : 0;
  core.electionTimeout = (electionTicks + random(electionTicks)) * 2 ** Math.min(doublings, DOUBLINGS_MAX);
}

/** Resets the state for a new role. The vote is kept within a term, or the member could vote twice [B63]. */
function enterRole(core: Core, role: Role, term: number, leader: MemberId): void {
  assert(Number.isSafeInteger(term) && term >= core.term, () => `invalid term ${term} after term ${core.term}`);
  if (term !== core.term) {
    core.term = term;
    core.vote = NO_MEMBER;
    core.leaderlessTerms += 1;
  }

  core.role = role;
  core.leader = leader;
  core.electionElapsed = 0;
  core.heartbeatElapsed = 0;
  drawElectionTimeout(core);

  core.votes.clear();
  core.isCampaignDeferred = false;
  core.suspicion = undefined;

  core.progress.clear();
  core.peers = [];
  core.forceAppendTo.clear();
  core.appendsDue = false;
  core.removalInLog = false;
  core.uncommittedBytes = 0;
  // Drop pending reads without a response. The application retries them when the leader changes.
  core.reads.reset();

  core.transferee = NO_MEMBER;
  core.transferElapsed = 0;
  core.leaseBroken = false;
  core.removalRounds.clear();
  core.removalAcks.clear();
}

export function becomeFollower(core: Core, term: number, leader: MemberId): void {
  enterRole(core, 'follower', term, leader);
}

function becomeLeader(core: Core): void {
  const { log, options } = core;
  assert(core.hardStatePersisted.term === core.term, () => `became leader before term ${core.term} was durable`);
  enterRole(core, 'leader', core.term, core.id);

  for (const id of configMembers(core.config)) {
    const own = id === core.id;
    const progress = new Progress({
      match: own ? Math.min(log.persistedIndex, log.lastIndex) : 0,
      next: log.lastIndex + 1,
      learner: isLearner(core.config, id),
      nowTick: core.ticks,
      inflightMessagesMax: options.inflightMessagesMax,
      inflightBytesMax: options.inflightBytesMax,
    });
    progress.recentlyActive = own;
    if (own) progress.becomeReplicate();
    core.progress.set(id, progress);
    if (!own) core.peers.push(id);
  }

  core.uncommittedBytes = log.bytesBetween(log.commit, log.lastIndex);
  // Any uncommitted entry may be a configuration change, so allow no new change until all are applied.
  core.pendingConfigIndex = log.lastIndex;
  const inherited = log.configEntryBetween(log.applied, log.lastIndex);
  if (inherited > 0) recordOwnRemoval(core, decodeConfigChange(log.entry(inherited).data));

  // Append an entry of the new term. Committing it also commits all earlier entries (Raft paper 5.4.2, 8).
  appendAsLeader(core, 'normal', core.firstEntry?.() ?? NO_DATA);
}

/** Records whether a configuration change in the leader's log removes the leader from the voters. */
export function recordOwnRemoval(core: Core, change: ConfigChange): void {
  core.removalInLog = !isVoter(applyConfigChange(core.config, change), core.id);
}

/**
 * Returns whether this member may campaign: it is a voter, has no unwritten snapshot or unapplied configuration change,
 * and its disk works.
 */
export function mayCampaign(core: Core): boolean {
  // An unwritten snapshot could be lost in a crash after the election. A committed but unapplied configuration change
  // may remove this member from the voters, or change the other voters [B12].
  return (
    core.isVoter &&
    core.log.persistedIndex >= core.log.compactedIndex &&
    !core.hasUnappliedConfig &&
    !core.isDiskStalled
  );
}

export function campaign(core: Core, kind: CampaignKind): void {
  if (core.role === 'leader' || !mayCampaign(core)) return;
  const preVote = kind === 'pre-vote';
  if (preVote) {
    enterRole(core, 'pre-candidate', core.term, NO_MEMBER);
    // A pre-vote needs no disk write, so the member's own counts at once.
    core.votes.set(core.id, true);
  } else {
    enterRole(core, 'candidate', core.term + 1, NO_MEMBER);
    // countOwnVote() counts this vote once it is durable.
    core.vote = core.id;
  }
  requestVotes(core, kind);
  countVotes(core);
}

export function requestVotes(core: Core, kind: CampaignKind): void {
  const preVote = kind === 'pre-vote';
  const { voters, votersOutgoing } = core.config;
  const asked = [...new Set([...voters, ...votersOutgoing])].toSorted((a, b) => a - b);

  for (const to of asked) {
    if (to === core.id) continue;
    const message: VoteMessage = {
      type: preVote ? 'pre-vote' : 'vote',
      from: core.id,
      to,
      term: preVote ? core.term + 1 : core.term,
      lastIndex: core.log.lastIndex,
      lastTerm: core.log.lastTerm,
      transfer: kind === 'transfer',
    };
    if (preVote) core.send(message);
    else core.sendAfterPersist(message);
  }
}

/**
 * Resends the vote requests of a candidate whose timeout is doubled. Each request restarts the election timer of a
 * member that voted for it, so voters wait longer only while the candidate is alive. Also, a lost message does not cost
 * the whole timeout.
 */
export function tickCandidate(core: Core): void {
  if (core.leaderlessTerms <= 1 || !core.votes.has(core.id)) return;
  if (core.electionElapsed % core.options.heartbeatTicks === 0) requestVotes(core, 'election');
}

/**
 * A candidate whose timeout is doubled counts an unreachable voter as a refusal, so that a split vote need not wait for
 * a dead member.
 */
export function countUnreachable(core: Core, id: MemberId): void {
  if (core.role !== 'candidate' || core.leaderlessTerms <= 1 || id === core.id || core.votes.has(id)) return;
  core.votes.set(id, false);
  countVotes(core);
}

/** Called when a write is durable. Counts the candidate's vote for itself if that write contains the vote. */
export function countOwnVote(core: Core, hardState: HardState): void {
  if (core.role !== 'candidate' || core.votes.has(core.id)) return;
  if (hardState.term !== core.term || hardState.vote !== core.id) return;
  core.votes.set(core.id, true);
  countVotes(core);
}

function countVotes(core: Core): void {
  const result = voteResult(core.config, core.voteOf);
  if (result === 'lost') {
    becomeFollower(core, core.term, NO_MEMBER);
  } else if (result === 'won' && core.votes.has(core.id)) {
    if (core.role === 'pre-candidate') campaign(core, 'election');
    else becomeLeader(core);
  }
}

/** Counts a vote or pre-vote. Ignores late responses to an earlier campaign [B28]. */
export function handleVoteResponse(core: Core, message: VoteResponseMessage): void {
  const expected = core.role === 'pre-candidate' ? 'pre-vote-response' : 'vote-response';
  if ((core.role !== 'pre-candidate' && core.role !== 'candidate') || message.type !== expected) return;
  // A granted pre-vote names the term it was granted for.
  if (core.role === 'pre-candidate' && message.granted && message.term !== core.term + 1) return;
  // Only the first response counts: a duplicated message is not a second vote.
  if (core.votes.has(message.from)) return;
  core.votes.set(message.from, message.granted);
  countVotes(core);
}

/**
 * Returns whether this member must refuse votes because it heard from a leader within electionTicks (thesis 4.2.3).
 * Lease reads rely on this refusal (thesis 6.4.1), so with them it also holds after a restart and with irregular ticks.
 */
export function inLease(core: Core): boolean {
  if (core.suspicion !== undefined) return false;
  if (core.leader !== NO_MEMBER && core.electionElapsed < core.options.electionTicks) return true;
  return hasGrantedLease(core);
}

/** True while the leader's read lease may depend on this member, which must then vote for nobody, itself included. */
export function hasGrantedLease(core: Core): boolean {
  return core.options.reads === 'lease' && core.now() < core.refuseVotesUntil;
}

/**
 * Handles a vote or pre-vote request of this or a later term. raft.ts has already checked the leader's lease, and
 * nothing here extends it [B47].
 */
export function handleVoteRequest(core: Core, message: VoteMessage): void {
  const { from, term, type } = message;
  const preVote = type === 'pre-vote';
  // The member can vote if it repeats its vote, if it has neither a vote nor a leader in this term, or if this is a
  // pre-vote for a later term.
  const canVote =
    core.vote === from || (core.vote === NO_MEMBER && core.leader === NO_MEMBER) || (preVote && term > core.term);
  const granted = canVote && core.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (granted && preVote && !reservePreVote(core, from)) return;

  // A granted pre-vote echoes the future term; a refusal carries the current term, or members of different terms would
  // refuse each other for ever [B45].
  const response: VoteResponseMessage = {
    type: preVote ? 'pre-vote-response' : 'vote-response',
    from: core.id,
    to: from,
    term: granted ? term : core.term,
    granted,
  };

  if (granted && !preVote) {
    core.electionElapsed = 0;
    core.vote = from;
  }
  core.sendAfterPersist(response);
}

/**
 * Returns false if a pre-vote granted to another member is already waiting for a slow disk sync. Both responses would
 * be sent when the sync ends, so their recipients would campaign at the same moment, split the vote, and cause another
 * slow sync here.
 */
function reservePreVote(core: Core, from: MemberId): boolean {
  const write = core.log.writes.oldest;
  if (write === undefined || core.writingTicks <= core.options.heartbeatTicks) return true;
  if (core.waitingPreVote?.writeId !== write.id) core.waitingPreVote = { writeId: write.id, to: from };
  return core.waitingPreVote.to === from;
}
