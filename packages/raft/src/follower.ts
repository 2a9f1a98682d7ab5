/** Follower-side handling of messages from the current term's leader (Raft paper 5.3, 7). */
import { assert } from './assert.js';
import { configMembers } from './config-change.js';
import type { Core } from './core.js';
import { campaign, drawElectionTimeout } from './election.js';
import { LostEntriesError } from './lost-entries.js';
import { raiseCommit } from './replication.js';
import type {
  AppendMessage,
  AppendResponseMessage,
  HeartbeatMessage,
  InstallSnapshotMessage,
  MemberId,
  SnapshotMetadata,
} from './types.js';

/** Restarts the election timeout. */
export function heardFromLeader(core: Core, leader: MemberId): void {
  core.electionElapsed = 0;
  if (core.leader !== leader) {
    core.leader = leader;
    drawElectionTimeout(core);
  }
  if (core.options.reads === 'lease') core.promise();
}

export function handleAppend(core: Core, message: AppendMessage): void {
  const { log } = core;
  const { from, previousIndex, previousTerm, entries } = message;
  const lastNewIndex = previousIndex + entries.length;
  // The entries must be contiguous, or they would be written at the wrong indexes [B52].
  assert(
    entries.length === 0 || (entries[0]?.index === previousIndex + 1 && entries.at(-1)?.index === lastNewIndex),
    () => `append after ${previousIndex} does not hold the entries up to ${lastNewIndex}`,
  );
  refuseOtherHistory(core, message);
  // If the append starts below the commit index, skip the log comparison, because this member may have compacted those entries. Acknowledge
  // the commit index instead: committed entries always match the current leader's log [B20].
  if (previousIndex < log.commit) {
    accept(core, from, log.commit);
    return;
  }
  if (log.tryAppend(previousIndex, previousTerm, entries)) {
    // Commit only up to the last entry of this message, because later local entries may come from another leader [B43].
    raiseCommit(core, Math.min(message.commit, lastNewIndex));
    accept(core, from, lastNewIndex);
    return;
  }
  // Reject the append, with a hint that tells the leader where the logs may match. The leader's entries up to `previousIndex` all have a
  // term of at most `previousTerm`. The hint therefore skips local entries with a higher term, which cannot match.
  const hint = log.lastPositionAtOrBelowTerm(Math.min(previousIndex, log.lastIndex), previousTerm);
  core.sendAfterPersist({
    type: 'append-response',
    from: core.id,
    to: from,
    term: core.term,
    index: previousIndex,
    rejected: true,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

/**
 * Throws a LostEntriesError if the leader's log contradicts an entry that this member has committed. That can happen only if a member lost
 * acknowledged entries from its disk and then voted for this leader.
 *
 * Only the last committed entry in the message's range is compared. Raft's log matching property covers the earlier entries.
 */
function refuseOtherHistory({ log }: Core, { previousIndex, previousTerm, entries }: AppendMessage): void {
  const index = Math.min(previousIndex + entries.length, log.commit);
  if (index < previousIndex) return;
  const term = index === previousIndex ? previousTerm : entries[index - previousIndex - 1]?.term;
  const own = log.termAt(index);
  if (own !== undefined && own !== term) throw LostEntriesError.elsewhere(index);
}

export function handleHeartbeat(core: Core, message: HeartbeatMessage): void {
  raiseCommit(core, message.commit);
  const response = {
    type: 'heartbeat-response',
    from: core.id,
    to: message.from,
    term: core.term,
    readContext: message.readContext,
  } as const;
  const { hardStatePersisted, options } = core;
  // If a configuration change was just committed, persist the commit index before responding. The change may have removed the leader. A
  // removed leader takes the response as proof that this follower will remember the removal after a crash (transfer.ts).
  const confirmsConfig = core.configCommit > hardStatePersisted.commit;
  // If no term is on disk yet, persist the term before responding. The response renews the leader's lease, so this member must refuse votes
  // for a while, even after a restart. A restarted member refuses votes only if it finds a term on disk (see inLease).
  const isForgetful = options.reads === 'lease' && hardStatePersisted.term === 0;
  if (confirmsConfig || isForgetful) core.sendAfterPersist(response);
  else core.send(response);
}

/**
 * Handles a snapshot from the leader; the snapshot's data is already on disk. The snapshot replaces the log, unless the log already has the
 * entries that the snapshot covers.
 */
export function handleInstallSnapshot(core: Core, message: InstallSnapshotMessage): void {
  if (restore(core, message.snapshot)) accept(core, message.from, core.log.lastIndex);
  else accept(core, message.from, core.log.commit);
}

/** Returns true if the log and the configuration were replaced. */
function restore(core: Core, snapshot: SnapshotMetadata): boolean {
  const { log } = core;
  // Ignore a snapshot at or below the commit index, even if the snapshot's term differs from that of the committed entry. A snapshot with a
  // different term can only come from another cluster [B23].
  if (snapshot.index <= log.commit) return false;
  if (log.matches(snapshot.index, snapshot.term)) {
    // The log already contains the snapshot's last entry, so keep the log and just commit up to that entry [B5] [B64].
    raiseCommit(core, snapshot.index);
    return false;
  }
  // Ignore a snapshot taken before this member joined: installing it would drop this member from the configuration.
  if (!configMembers(snapshot.config).includes(core.id)) return false;
  log.reset(snapshot);
  // The log's configuration entries were just discarded, so adopt the snapshot's configuration [B24].
  core.config = snapshot.config;
  core.pendingConfigIndex = 0;
  // Record the snapshot's index as that of the last committed configuration. This needs no separate write, because the snapshot itself
  // makes the configuration durable.
  core.configCommit = snapshot.index;
  core.unreportedSnapshot = snapshot;
  return true;
}

/** Starts a campaign at the leader's request, or defers the campaign until committed configuration changes are applied. */
export function handleTimeoutNow(core: Core): void {
  if (!core.isVoter) return;
  if (core.hasUnappliedConfig) core.campaignOrdered = true;
  else campaign(core, 'transfer');
}

/** Handles a request to campaign from a leader that has stepped down. A member with priority 0 ignores the request. */
export function handleResignation(core: Core): void {
  if (core.options.priority > 0) handleTimeoutNow(core);
}

/**
 * Starts a deferred campaign. The leader requested this campaign earlier, but this member first had to apply its committed configuration
 * entries.
 */
export function resumeOrderedCampaign(core: Core): void {
  if (!core.campaignOrdered || core.role !== 'follower' || core.hasUnappliedConfig) return;
  core.campaignOrdered = false;
  campaign(core, 'transfer');
}

/**
 * Acknowledges all entries up to `index` once they are durable. Consecutive acknowledgements in the same output batch (Ready) are merged
 * into one message.
 */
function accept(core: Core, to: MemberId, index: number): void {
  const response: AppendResponseMessage = {
    type: 'append-response',
    from: core.id,
    to,
    term: core.term,
    index,
    rejected: false,
    hintIndex: 0,
    hintTerm: 0,
  };
  const last = core.messagesAfterPersist.at(-1);
  const supersedes =
    last?.type === 'append-response' &&
    !last.rejected &&
    last.to === to &&
    last.term === core.term &&
    last.index <= index;
  if (supersedes) core.messagesAfterPersist.pop();
  core.sendAfterPersist(response);
}
