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
  // If the append starts below the commit index, just acknowledge the commit index. Committed entries may have been compacted here.
  // That is safe, because they match the current leader's log [B20].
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
  // Reject the append, and tell the leader where the logs may match. The hint skips local entries whose term is above `previousTerm`.
  // They cannot match, because the leader's earlier entries never have a higher term.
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
 * Throws a LostEntriesError if the leader's log contradicts a committed entry of this member. Such a leader can be elected only with
 * the vote of a member whose disk lost acknowledged entries.
 *
 * Only the last committed entry in the message's range is compared. The log matching property covers the earlier entries.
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
  // If a configuration change was just committed, persist the commit index before responding. This matters if the change removes the
  // leader. The leader takes the response as proof that this follower will remember the removal after a crash (transfer.ts).
  const confirmsConfig = core.configCommit > hardStatePersisted.commit;
  // If no term is stored yet, persist the term before responding. The response renews the leader's lease, and a restarted member
  // honours that lease only if it finds a term on disk (see inLease).
  const isForgetful = options.reads === 'lease' && hardStatePersisted.term === 0;
  if (confirmsConfig || isForgetful) core.sendAfterPersist(response);
  else core.send(response);
}

/** Handles a snapshot whose data is already durable. The snapshot replaces the log unless the log already covers it. */
export function handleInstallSnapshot(core: Core, message: InstallSnapshotMessage): void {
  if (restore(core, message.snapshot)) accept(core, message.from, core.log.lastIndex);
  else accept(core, message.from, core.log.commit);
}

/** Returns true if the log and the configuration were replaced. */
function restore(core: Core, snapshot: SnapshotMetadata): boolean {
  const { log } = core;
  // Ignore a snapshot at or below the commit index. Do so even if its term conflicts with the committed entry, because such a snapshot
  // must come from another cluster [B23].
  if (snapshot.index <= log.commit) return false;
  if (log.matches(snapshot.index, snapshot.term)) {
    // The log already contains the snapshot's last entry, so keep the log and just commit up to that entry [B5] [B64].
    raiseCommit(core, snapshot.index);
    return false;
  }
  // Ignore a snapshot taken before this member joined: installing it would drop this member from the configuration.
  if (!configMembers(snapshot.config).includes(core.id)) return false;
  log.reset(snapshot);
  // Configuration entries were discarded with the log, so adopt the snapshot's configuration [B24].
  core.config = snapshot.config;
  core.pendingConfigIndex = 0;
  // Treat the snapshot's configuration as committed at the snapshot's index. This fact becomes durable together with the snapshot.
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
 * Starts a campaign that the leader requested earlier. The campaign was deferred until all committed configuration entries were
 * applied.
 */
export function resumeOrderedCampaign(core: Core): void {
  if (!core.campaignOrdered || core.role !== 'follower' || core.hasUnappliedConfig) return;
  core.campaignOrdered = false;
  campaign(core, 'transfer');
}

/** Acknowledges all entries up to `index` once they are durable. Consecutive acknowledgements in one turn are merged into one message. */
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
