/**
 * Starts an election before the timeout, when the application has a failure hint that the leader's process is gone
 * (docs/internals/decisions/election-at-once.md).
 *
 *     follower --(suspectLeader)--> follower that suspects --(a quorum grants its pre-vote)--> candidate
 *         ^                                   |
 *         +--(a message from the leader, or the election timeout)
 *
 * The hint may be wrong. So the member asks for pre-votes as a follower, and keeps its leader, term, vote and election
 * timer.
 *
 * All followers get the hint at about the same time, and would split the votes. Each therefore supports only the
 * best-ranked member that has requested pre-votes.
 */
import { type MemberId, NO_MEMBER, type VoteMessage, type VoteResponseMessage } from './common/types.js';
import { voteResult } from './config/quorum.js';
import type { CandidateRank, Core, LeaderSuspicion } from './core.js';
import { campaign, mayCampaign, requestVotes } from './election.js';

/**
 * Ticks for which a member supports a competitor after its last pre-vote request. The competitor resends on each of its
 * ticks, which may be late.
 */
const SUPPORT_TICKS = 3;

/**
 * Begins to suspect `leader`, and returns whether it did. With `delayTicks` above 0, the member waits that long before
 * it asks for pre-votes, and loses ties against members with an equal log.
 */
export function suspectLeader(core: Core, leader: MemberId, delayTicks: number): boolean {
  if (core.role !== 'follower' || leader === NO_MEMBER || leader !== core.leader) return false;
  if (core.suspicion !== undefined || core.electionElapsed >= core.options.electionTicks) return false;
  // Allow no early election if the leader may use lease reads. A wrongly suspected leader's lease relies on this member
  // waiting out its timeout.
  if (core.options.reads === 'lease' || core.termWithoutLease !== core.term) return false;
  const rank = delayTicks > 0 ? Number.POSITIVE_INFINITY : core.id;
  core.suspicion = { rank, waitTicks: delayTicks, rival: undefined, granted: new Set() };
  maybeRequestPreVotes(core, core.suspicion);
  return true;
}

/** Resends the pre-vote requests on each tick, because a voter that does not suspect the leader yet ignores them. */
export function tickSuspicion(core: Core, suspicion: LeaderSuspicion): void {
  if (core.electionElapsed >= core.options.electionTicks) {
    core.suspicion = undefined;
    return;
  }
  suspicion.waitTicks -= 1;
  if (suspicion.rival !== undefined && suspicion.rival.untilTick <= core.ticks) suspicion.rival = undefined;
  maybeRequestPreVotes(core, suspicion);
}

/**
 * Returns whether to respond to a competing pre-vote request. If this member ranks higher, it resends its own request
 * instead, because the sender now suspects the leader too.
 */
export function acceptsRivalPreVote(core: Core, suspicion: LeaderSuspicion, message: VoteMessage): boolean {
  const { lastTerm, lastIndex, from } = message;
  const candidate = { lastTerm, lastIndex, rank: from };
  const own = { lastTerm: core.log.lastTerm, lastIndex: core.log.lastIndex, rank: suspicion.rank };
  const best = isSeekingPreVotes(core, suspicion) ? own : suspicion.rival;
  if (best !== undefined && outranks(best, candidate)) {
    maybeRequestPreVotes(core, suspicion);
    return false;
  }
  if (!core.log.isUpToDate(lastIndex, lastTerm)) return true;
  suspicion.rival = { ...candidate, untilTick: core.ticks + SUPPORT_TICKS };
  suspicion.granted.clear();
  return true;
}

export function countPreVote(core: Core, suspicion: LeaderSuspicion, message: VoteResponseMessage): void {
  if (!message.granted || message.term !== core.term + 1 || !isSeekingPreVotes(core, suspicion)) return;
  const { granted } = suspicion;
  granted.add(message.from);
  const result = voteResult(core.config, (id) => (id === core.id || granted.has(id) ? true : undefined));
  if (result === 'won') campaign(core, 'election');
}

function maybeRequestPreVotes(core: Core, suspicion: LeaderSuspicion): void {
  if (isSeekingPreVotes(core, suspicion)) requestVotes(core, 'pre-vote');
}

function isSeekingPreVotes(core: Core, suspicion: LeaderSuspicion): boolean {
  if (suspicion.waitTicks > 0 || suspicion.rival !== undefined) return false;
  return core.options.priority > 0 && core.campaignDelayTicks === 0 && mayCampaign(core);
}

function outranks(one: CandidateRank, other: CandidateRank): boolean {
  if (one.lastTerm !== other.lastTerm) return one.lastTerm > other.lastTerm;
  return one.lastIndex === other.lastIndex ? one.rank < other.rank : one.lastIndex > other.lastIndex;
}
