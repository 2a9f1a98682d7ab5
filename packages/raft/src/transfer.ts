/**
 * Hands over leadership (Raft thesis 3.10), including after the leader's own removal (thesis 4.2.2).
 *
 *     transferLeadership(2)   the leader refuses writes but still serves reads
 *     append ...              until member 2 has acknowledged the whole log [B67]
 *     timeout-now -> 2        member 2 campaigns at once, without pre-vote;
 *                             voters may vote for it despite the leader's lease
 *     electionTicks later     if this member still leads, it gives up the transfer and accepts writes again
 *
 * A removed leader must not leave at once, because the others may not know yet that the removal is committed. In a
 * two-member cluster, the remaining member would wait forever for the removed leader's vote [B12]. So the leader leaves
 * in steps:
 *
 * - The leader keeps leading as a non-voter. Its heartbeats announce that the removal is committed.
 * - The leader refuses writes and appends nothing. A longer log would keep it from voting for any other member.
 * - A member persists the commit index before acknowledging such a heartbeat (follower.ts). Once a quorum of the new
 *   configuration has done so, no crash can undo the removal.
 * - Finally, the leader orders the voter with the longest log to campaign, and steps down.
 */

import { type MemberId, NO_MEMBER } from './common/types.js';
import { voteResult } from './config/quorum.js';
import type { Core } from './core.js';
import { becomeFollower } from './election.js';
import type { Progress } from './tracking/progress.js';

/**
 * Returns the voter with the longest log, or NO_MEMBER if none qualifies. Skips this member, and any voter for which
 * `mayLead()` returns false. Ties go to the lowest id.
 */
export function voterWithLongestLog(core: Core, mayLead: (progress: Progress) => boolean): MemberId {
  let best = NO_MEMBER;
  let bestMatch = -1;
  for (const id of core.config.voters) {
    const progress = core.progress.get(id);
    if (id === core.id || progress === undefined || !mayLead(progress) || progress.match <= bestMatch) continue;
    best = id;
    bestMatch = progress.match;
  }
  return best;
}

function bestTransferee(core: Core): MemberId {
  return voterWithLongestLog(core, ({ isActive }) => isActive);
}

/**
 * Starts a leadership transfer to the given member. Pass NO_MEMBER to choose the active voter with the longest log.
 * Returns false and does nothing if there is no valid target.
 */
export function startTransfer(core: Core, to: MemberId): boolean {
  if (core.isRetiring) return false;
  const target = to === NO_MEMBER ? bestTransferee(core) : to;
  // Learners and unknown members cannot lead [B48].
  if (target === NO_MEMBER || target === core.id || !core.config.voters.includes(target)) return false;
  if (core.transferee === target) return true;
  core.transferee = target;
  core.transferElapsed = 0;
  continueTransfer(core, target);
  return true;
}

/** Orders the target of a leadership transfer to campaign, once the target has the leader's whole log. */
export function continueTransfer(core: Core, id: MemberId): void {
  if (core.transferee !== id) return;
  if (core.progress.get(id)?.match !== core.log.lastIndex) return;
  core.send({ type: 'timeout-now', from: core.id, to: id, term: core.term });
  core.leaseBroken = true;
  if (core.isRetiring) becomeFollower(core, core.term, NO_MEMBER);
}

/** Ends the transfer, so that the leader accepts writes again [B67]. */
export function abortTransfer(core: Core): void {
  core.transferee = NO_MEMBER;
  core.transferElapsed = 0;
}

/**
 * Handles a heartbeat response at a leader that has been removed from the cluster. Records whether the sender knows of
 * the removal.
 */
export function acknowledgeRemoval(core: Core, from: MemberId, round: number): void {
  if (!core.isRetiring) return;
  const farewellRound = core.removalRounds.get(from);
  if (farewellRound !== undefined && round >= farewellRound) core.removalAcks.add(from);
  retire(core);
}

/**
 * Makes a removed leader hand over leadership and step down. The handover waits until a quorum knows of the removal and
 * some voter has the whole log.
 */
export function retire(core: Core): void {
  if (!core.isRetiring) return;
  const result = voteResult(core.config, (id) => (core.removalAcks.has(id) ? true : undefined));
  if (result !== 'won') return;
  const target = bestTransferee(core);
  if (target === NO_MEMBER) return;
  core.transferee = target;
  continueTransfer(core, target);
}
