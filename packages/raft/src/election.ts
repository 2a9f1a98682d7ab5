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
 * A pre-candidate asks whether it could win in term + 1 without entering that term, so a member that was cut off returns
 * without deposing anyone. A member that was ordered to campaign (TimeoutNow) skips that [B49]. A follower with a sign that its
 * leader is gone asks without becoming a pre-candidate (suspicion.ts).
 *
 * Two rules are stricter than in etcd-io/raft with asynchronous writes, because a vote is counted while it is written:
 * - A candidate's requests leave only when its own term and vote are durable. Otherwise it could win, send entries, crash,
 *   forget the term, and win the same term again with other entries at the same positions.
 * - It wins only once its own vote is durable, so every leader is known to have its term on disk.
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
import { appendOwn } from './replication.js';
import { Progress } from './tracking/progress.js';

const NO_DATA: Uint8Array = new Uint8Array(0);
/** Most times that terms without a leader double a candidate's election timeout. */
const DOUBLINGS_MAX = 5;

/**
 * Why one campaigns: `pre-vote` after a timeout; `election` when the pre-vote was won; `transfer` by the leader's order.
 */
export type CampaignKind = 'pre-vote' | 'election' | 'transfer';

/** Draws the timeout anew. A follower does so again when it hears of its leader, since the owner may spread the campaigns after a lost leader. */
export function drawElectionTimeout(core: Core): void {
  const { electionTicks, random } = core.options;
  if (core.leader !== NO_MEMBER) core.leaderlessTerms = 0;
  // A candidate waits for two syncs in a row, which may outlast any fixed timeout. A pre-vote needs no sync.
  const doublings = core.role === 'candidate' ? core.leaderlessTerms - 1 : 0;
  core.electionTimeout = (electionTicks + random(electionTicks)) * 2 ** Math.min(doublings, DOUBLINGS_MAX);
}

/** Every change of role begins here. The vote is kept within a term, or it would be given twice [B63]. */
function enterRole(core: Core, role: Role, term: number, leader: MemberId): void {
  assert(Number.isSafeInteger(term) && term >= core.term, () => `term ${term} after ${core.term}`);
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
  core.campaignOrdered = false;
  core.suspicion = undefined;
  core.progress.clear();
  core.peers = [];
  core.appendOwed.clear();
  core.appendsDue = false;
  core.removalInLog = false;
  core.uncommittedBytes = 0;
  // Reads that wait are dropped without a response: their owner asks again when the leader changes.
  core.reads.reset();
  core.transferee = NO_MEMBER;
  core.transferElapsed = 0;
  core.leaseBroken = false;
  core.farewellRounds.clear();
  core.farewellKnown.clear();
}

export function becomeFollower(core: Core, term: number, leader: MemberId): void {
  enterRole(core, 'follower', term, leader);
}

function becomeLeader(core: Core): void {
  const { log, options } = core;
  assert(core.hardStatePersisted.term === core.term, () => `leads term ${core.term} that is not durable`);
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
  // Nobody knows which of the uncommitted entries change the configuration: wait for all of them.
  core.pendingConfigIndex = log.lastIndex;
  const inherited = log.configEntryBetween(log.applied, log.lastIndex);
  if (inherited > 0) noteRemoval(core, decodeConfigChange(log.entry(inherited).data));
  // Its own entry commits all earlier ones (Raft paper 5.4.2, 8).
  appendOwn(core, 'normal', core.firstEntry?.() ?? NO_DATA);
}

/** The change is in the leader's log: does it take the leader's vote away? */
export function noteRemoval(core: Core, change: ConfigChange): void {
  core.removalInLog = !isVoter(applyConfigChange(core.config, change), core.id);
}

/** Whether this member may campaign, by itself or ordered: it votes, its state is whole, and its disk works. */
export function mayCampaign(core: Core): boolean {
  // A snapshot that is not written yet could be forgotten after the election. A committed change that is not applied
  // yet may say that this member votes no more, or who else does [B12].
  return (
    core.isVoter && core.log.persistedIndex >= core.log.compactedIndex && !core.hasUnappliedConfig && !core.diskHangs
  );
}

export function campaign(core: Core, kind: CampaignKind): void {
  if (core.role === 'leader' || !mayCampaign(core)) return;
  const preVote = kind === 'pre-vote';
  if (preVote) {
    enterRole(core, 'pre-candidate', core.term, NO_MEMBER);
    // Costs nothing durable, so it counts at once.
    core.votes.set(core.id, true);
  } else {
    enterRole(core, 'candidate', core.term + 1, NO_MEMBER);
    // Counted in persistedVote, when it is durable.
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
 * Repeats the requests of a candidate whose timeout is doubled. Each request restarts the timer of a voter that backs the candidate, so
 * voters stay patient only while the candidate lives. And a lost message does not cost the whole timeout.
 */
export function tickCandidate(core: Core): void {
  if (core.leaderlessTerms <= 1 || !core.votes.has(core.id)) return;
  if (core.electionElapsed % core.options.heartbeatTicks === 0) requestVotes(core, 'election');
}

/** A candidate whose timeout is doubled counts an unreachable voter as a refusal, so that a split vote need not wait for a dead member. */
export function countUnreachable(core: Core, id: MemberId): void {
  if (core.role !== 'candidate' || core.leaderlessTerms <= 1 || id === core.id || core.votes.has(id)) return;
  core.votes.set(id, false);
  countVotes(core);
}

/** A write is durable: if it holds this candidate's vote for itself, that counts from now on. */
export function persistedVote(core: Core, hardState: HardState): void {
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

/** Late responses change nothing: they count only in the campaign that asked [B28]. */
export function handleVoteResponse(core: Core, message: VoteResponseMessage): void {
  const expected = core.role === 'pre-candidate' ? 'pre-vote-response' : 'vote-response';
  if ((core.role !== 'pre-candidate' && core.role !== 'candidate') || message.type !== expected) return;
  // A granted pre-vote names the term it was granted for.
  if (core.role === 'pre-candidate' && message.granted && message.term !== core.term + 1) return;
  // Only the first response counts: a doubled message is not a second vote.
  if (core.votes.has(message.from)) return;
  core.votes.set(message.from, message.granted);
  countVotes(core);
}

/**
 * Heard from a leader within electionTicks: then nobody can need this member's vote (thesis 4.2.3), and the leader may
 * rely on that (thesis 6.4.1), also after this member has restarted, and however its ticks come.
 */
export function inLease(core: Core): boolean {
  if (core.suspicion !== undefined) return false;
  if (core.leader !== NO_MEMBER && core.electionElapsed < core.options.electionTicks) return true;
  return hasPromised(core);
}

/** With lease reads: the leader may answer reads because this member votes for nobody, itself included. */
export function hasPromised(core: Core): boolean {
  return core.options.reads === 'lease' && core.now() < core.promisedUntil;
}

/** The request is of this or a later term. The lease was considered before (raft.ts), and nothing here refreshes it [B47]. */
export function handleVoteRequest(core: Core, message: VoteMessage): void {
  const { from, term, type } = message;
  const preVote = type === 'pre-vote';
  // A vote may be repeated, is free if this term has no leader, and a pre-vote for a later term binds nobody.
  const free =
    core.vote === from || (core.vote === NO_MEMBER && core.leader === NO_MEMBER) || (preVote && term > core.term);
  const granted = free && core.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (granted && preVote && !reservePreVote(core, from)) return;
  // A granted pre-vote echoes the future term; a refusal has the present one, or members of
  // different terms would refuse each other for ever [B45].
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
 * Returns false if another member's grant already waits for a long sync. Both grants would leave at its end, so their receivers would
 * campaign at the same moment, split the vote, and cause this member's next long sync.
 */
function reservePreVote(core: Core, from: MemberId): boolean {
  const write = core.log.writes.oldest;
  if (write === undefined || core.writingTicks <= core.options.heartbeatTicks) return true;
  if (core.waitingPreVote?.writeId !== write.id) core.waitingPreVote = { writeId: write.id, to: from };
  return core.waitingPreVote.to === from;
}
