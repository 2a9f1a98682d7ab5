/**
 * How a leader handles ticks, responses from followers, and reports of unreachable followers or finished snapshot
 * transfers.
 */

import { type AppendResponseMessage, type HeartbeatResponseMessage, type MemberId, NO_MEMBER } from './common/types.js';
import { voteResult } from './config/quorum.js';
import type { Core } from './core.js';
import { becomeFollower } from './election.js';
import { leaveJointIfDue } from './membership.js';
import { acknowledgeRound, heartbeat } from './read-index.js';
import { advanceCommit } from './replication.js';
import { checkSlowDisk } from './slow-disk.js';
import type { Progress } from './tracking/progress.js';
import { abortTransfer, acknowledgeRemoval, continueTransfer, retire, voterWithLongestLog } from './transfer.js';

/** Handles a follower's response to an append. Ignores responses from members outside the configuration. */
export function handleAppendResponse(core: Core, message: AppendResponseMessage): void {
  const progress = core.progress.get(message.from);
  if (progress === undefined || message.from === core.id) return;
  markActive(core, progress);
  if (message.rejected) handleAppendRejected(core, progress, message);
  else handleAppendAccepted(core, progress, message);
}

function markActive(core: Core, progress: Progress): void {
  progress.recentlyActive = true;
  progress.heardTick = core.ticks;
}

function handleAppendRejected(core: Core, progress: Progress, message: AppendResponseMessage): void {
  // The follower's rejection says that its entries up to `hintIndex` have terms of at most `hintTerm`. Skip back over
  // this leader's entries with a higher term, because they cannot match.
  //
  // The follower skips its own entries in the same way, so each round trip goes back by a whole term [B59].
  const { hintIndex, hintTerm } = message;
  const hint = hintTerm > 0 ? core.log.lastPositionAtOrBelowTerm(hintIndex, hintTerm).index : hintIndex;
  // Ignore a stale rejection [B22].
  if (!progress.maybeDecrementTo(message.index, hint)) return;
  if (progress.state === 'replicate') progress.becomeProbe();
  // The rejection has lowered `progress.next`, so there is at least one entry to resend.
  core.appendsDue = true;
}

function handleAppendAccepted(core: Core, progress: Progress, message: AppendResponseMessage): void {
  const { from, index } = message;
  // Ignore an acknowledgement past the end of this leader's log [B21]. It means that the follower has committed entries
  // that this leader lacks, so some member's disk has lost data. The follower detects the loss and stops itself
  // (follower.ts).
  if (index > core.log.lastIndex) return;
  const hasAdvanced = progress.maybeUpdate(index);
  if (!hasAdvanced && !(progress.match === index && progress.state === 'probe')) return;

  switch (progress.state) {
    case 'probe':
      progress.becomeReplicate();
      break;
    case 'snapshot':
      // Resume sending entries if the leader's log now holds every entry that the follower lacks. There is then no need
      // to wait for the snapshot in flight.
      if (progress.match + 1 >= core.log.firstIndex || progress.match >= progress.pendingSnapshot) {
        progress.becomeProbe();
        progress.becomeReplicate();
      }
      break;
    case 'replicate':
      progress.inflights.freeUpTo(index);
      break;
    default:
      progress.state satisfies never;
  }

  core.appendsDue = true;
  advanceCommit(core);
  continueTransfer(core, from);
  retire(core);
}

export function handleHeartbeatResponse(core: Core, message: HeartbeatResponseMessage): void {
  const { from, readContext } = message;
  const progress = core.progress.get(from);
  if (progress === undefined || from === core.id) return;
  markActive(core, progress);
  // The follower is alive, but earlier appends to it may have been lost. Allow one more append, which will reveal any
  // loss.
  progress.probeSent = false;
  if (progress.match < core.log.lastIndex || progress.state === 'probe') core.forceAppendTo.add(from);
  core.appendsDue = true;
  acknowledgeRound(core, from, readContext);
  acknowledgeRemoval(core, from, readContext);
}

/** Handles a report that the member is unreachable. In-flight appends are probably lost, so fall back to probing. */
export function handleUnreachable(core: Core, id: MemberId): void {
  const progress = core.progress.get(id);
  if (progress === undefined || id === core.id) return;
  if (progress.state === 'replicate') progress.becomeProbe();
  core.appendsDue = true;
}

export function handleSnapshotReport(core: Core, id: MemberId, outcome: 'finished' | 'failed'): void {
  const progress = core.progress.get(id);
  if (progress === undefined || progress.state !== 'snapshot') return;
  // If the snapshot failed, resume probing from the member's match index instead of the snapshot's index.
  if (outcome === 'failed') progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // Send no appends until the member responds to the snapshot or to a heartbeat.
  progress.probeSent = true;
}

export function tickLeader(core: Core): void {
  const { electionTicks, heartbeatTicks } = core.options;
  if (checkSlowDisk(core)) {
    resign(core);
    return;
  }

  core.electionElapsed += 1;
  if (core.electionElapsed >= electionTicks) {
    core.electionElapsed = 0;
    for (const progress of core.progress.values()) {
      progress.activeBefore = progress.recentlyActive;
      progress.recentlyActive = false;
    }
  }

  if (core.transferee !== NO_MEMBER) {
    core.transferElapsed += 1;
    if (core.transferElapsed >= electionTicks) abortTransfer(core);
  }

  core.heartbeatElapsed += 1;
  if (core.heartbeatElapsed >= heartbeatTicks) {
    core.heartbeatElapsed = 0;
    if (!quorumIsActive(core)) {
      resign(core);
      return;
    }
    heartbeat(core);
  }

  leaveJointIfDue(core);
  retire(core);
}

/**
 * True if a quorum has responded to this leader recently (check-quorum, Raft thesis 6.2). A leader without one cannot
 * commit.
 */
function quorumIsActive(core: Core): boolean {
  return voteResult(core.config, (id) => id === core.id || core.isResponsive(id)) === 'won';
}

/**
 * Steps down and asks the voter with the longest log to campaign, so that the followers need not wait for an election
 * timeout.
 *
 * The request uses `transfer-leader` instead of `timeout-now`, so that a voter with election priority 0 can decline.
 */
function resign(core: Core): void {
  const successor = voterWithLongestLog(core, () => true);
  becomeFollower(core, core.term, NO_MEMBER);
  if (successor !== NO_MEMBER) {
    core.send({ type: 'transfer-leader', from: core.id, to: successor, term: core.term, transferee: successor });
  }
}
