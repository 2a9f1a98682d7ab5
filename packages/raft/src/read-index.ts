/**
 * Linearizable reads without writing to the log (Raft thesis 6.4).
 *
 *     readIndex(context)               the read waits for the next Ready
 *     ready()                          sends heartbeat round 7 to all members; the waiting reads get index = commit
 *     a quorum acknowledges round 7    this member was still the leader after the reads arrived, so it releases them
 *
 * Rules:
 * - Reads wait until the leader has committed an entry of its own term. Before that, its commit index may be lower than
 *   one that an earlier leader acknowledged (thesis 6.4, step 1) [B6].
 * - A read is confirmed only by responses to its own round or a later one. Round numbers are never reused, so a delayed
 *   response cannot confirm a newer read [B7].
 * - In a joint configuration, a read needs a majority of both the old and the new voters, just as a commit does [B14].
 *
 * A follower's request counts as its own confirmation of that read: when it sent the request, it had not voted in a
 * later term. If the leader and that follower are a quorum, as in a cluster of three, the leader responds at once. The
 * read then takes one round trip instead of two.
 *
 * Lease reads (thesis 6.4.1) need no round of their own. After a message from the leader, a follower refuses to vote
 * for electionTicks ticks. So once a quorum has acknowledged a round, the leader holds a lease for electionTicks,
 * counted from when it *sent* the round. The lease is shortened by LEASE_MARGIN_TICKS to allow for clock drift. A
 * TimeoutNow ends the lease, because voters may elect its recipient at any time [B9] [B10].
 */

import type { MemberId } from './common/types.js';
import { committedIndex, voteResult } from './config/quorum.js';
import type { Core } from './core.js';
import { broadcastHeartbeat } from './replication.js';
import type { WaitingRead } from './tracking/read-queue.js';

/** Margin for clock drift: the leader's lease expires this many ticks before followers may vote again. */
const LEASE_MARGIN_TICKS = 2;

/** Handles a read request from the leader itself or from a follower. Returns false if the read queue is full. */
export function requestRead(core: Core, from: MemberId, context: number): boolean {
  if (from !== core.id && core.hasCommittedInTerm && isQuorumWith(core, from)) {
    respondToRead(core, { from, context }, core.log.commit);
    return true;
  }
  if (core.reads.full) return false;
  core.reads.waiting.push({ from, context });
  return true;
}

/** True if this leader and the given follower together form a quorum. */
function isQuorumWith(core: Core, follower: MemberId): boolean {
  return voteResult(core.config, (id) => (id === core.id || id === follower ? true : undefined)) === 'won';
}

export function canStartReadRound(core: Core): boolean {
  return core.reads.waiting.length > 0 && core.hasCommittedInTerm;
}

/**
 * Confirms the leadership for all waiting reads with a single heartbeat round. While the leader's lease is valid, no
 * round is needed.
 */
export function startReadRound(core: Core): void {
  if (!canStartReadRound(core)) return;

  const { reads, log } = core;
  const batch = reads.waiting;
  reads.waiting = [];
  if (hasLease(core)) {
    for (const read of batch) respondToRead(core, read, log.commit);
    return;
  }

  const round = nextRound(core);
  reads.inflightRounds.push({ round, index: log.commit, reads: batch });
  reads.inflightReadCount += batch.length;

  // A single voter is its own quorum.
  confirmRounds(core);
  if (reads.confirmedRound < round) broadcastHeartbeat(core, round);
}

/**
 * Sends the periodic heartbeat. If reads are still waiting for a quorum to confirm the leadership, this heartbeat asks
 * for that confirmation again.
 */
export function heartbeat(core: Core): void {
  const { reads, options } = core;
  const needsNewRound = options.reads === 'lease' || core.isRetiring;
  const round = needsNewRound ? nextRound(core) : reads.round;
  // A heartbeat with round 0 shows followers that this leader has no read lease (suspicion.ts). Send it even while
  // reads keep rounds pending.
  if (!needsNewRound) broadcastHeartbeat(core, 0);
  if (needsNewRound || reads.confirmedRound < round) broadcastHeartbeat(core, round);
}

/**
 * Records that a member has acknowledged a heartbeat round. The response proves that the member had not yet voted for
 * another leader.
 */
export function acknowledgeRound(core: Core, from: MemberId, round: number): void {
  const { reads } = core;
  if (round === 0 || round <= (reads.acknowledged.get(from) ?? 0)) return;
  reads.acknowledged.set(from, round);
  confirmRounds(core);
}

function nextRound(core: Core): number {
  const { reads } = core;
  reads.round += 1;
  const { ticks: tick, options } = core;
  if (options.reads === 'lease' && reads.sentAt.at(-1)?.tick !== tick) {
    reads.sentAt.push({ round: reads.round, tick, time: core.now() });
  }
  return reads.round;
}

function confirmRounds(core: Core): void {
  const { reads } = core;
  const confirmed = committedIndex(core.config, (id) =>
    id === core.id ? reads.round : (reads.acknowledged.get(id) ?? 0),
  );
  if (confirmed <= reads.confirmedRound) return;
  reads.confirmedRound = confirmed;

  while (reads.inflightRounds[0] !== undefined && reads.inflightRounds[0].round <= confirmed) {
    const { index, reads: batch } = reads.inflightRounds.shift() as (typeof reads.inflightRounds)[number];
    reads.inflightReadCount -= batch.length;
    for (const read of batch) respondToRead(core, read, index);
  }

  while (reads.sentAt[0] !== undefined && reads.sentAt[0].round <= confirmed) {
    reads.leaseFrom = (reads.sentAt.shift() as (typeof reads.sentAt)[number]).time;
  }
}

function hasLease(core: Core): boolean {
  if (core.options.reads !== 'lease' || core.leaseBroken || core.isRetiring) return false;
  return core.now() <= core.reads.leaseFrom + core.options.electionTicks - LEASE_MARGIN_TICKS;
}

function respondToRead(core: Core, read: WaitingRead, index: number): void {
  const { from, context } = read;
  if (from === core.id) core.readStates.push({ context, index });
  else core.send({ type: 'read-index-response', from: core.id, to: from, term: core.term, context, index });
}
