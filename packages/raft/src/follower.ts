/** Follower-side handling of messages from the current term's leader (Raft paper 5.3, 7). */
import { assert } from '@quorate/common/assert';
import { LostEntriesError } from './common/lost-entries.js';
import type {
  AppendMessage,
  AppendResponseMessage,
  HeartbeatMessage,
  InstallSnapshotMessage,
  MemberId,
  SnapshotMetadata,
} from './common/types.js';
import { configMembers } from './config/config-change.js';
import type { Core } from './core.js';
import { campaign, drawElectionTimeout } from './election.js';
import { raiseCommit } from './replication.js';

/** Restarts the election timeout. */
export function heardFromLeader(core: Core, leader: MemberId): void {
  core.electionElapsed = 0;
  core.suspicion = undefined;
  if (core.leader !== leader) {
    core.leader = leader;
    drawElectionTimeout(core);
  }
  if (core.options.reads === 'lease') core.grantLease();
}

export function handleAppend(core: Core, message: AppendMessage): void {
  const { log } = core;
  const { from, previousIndex, previousTerm, entries } = message;
  const lastNewIndex = previousIndex + entries.length;
  // The entries must be contiguous, or they would be written at the wrong indexes [B52].
  assert(
    entries.length === 0 || (entries[0]?.index === previousIndex + 1 && entries.at(-1)?.index === lastNewIndex),
    () => `append message must contain all entries after index ${previousIndex} up to ${lastNewIndex}`,
  );
  checkCommittedEntriesMatch(core, message);

  // The append starts below the commit index, where this member may have compacted its log and cannot compare entries.
  // Just acknowledge the commit index, which is safe because committed entries always match the leader's log [B20].
  if (previousIndex < log.commit) {
    acknowledgeAppend(core, from, log.commit);
    return;
  }

  if (log.tryAppend(previousIndex, previousTerm, entries)) {
    // Commit only up to the last entry of this message, because later local entries may come from another leader [B43].
    raiseCommit(core, Math.min(message.commit, lastNewIndex));
    acknowledgeAppend(core, from, lastNewIndex);
    return;
  }

  // Reject the append, with a hint that tells the leader where the logs may match. The hint skips back over local
  // entries with a term above `previousTerm`. Those entries cannot match, because the leader's entries up to
  // `previousIndex` have no such term.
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
 * Throws a LostEntriesError if the leader's log contradicts an entry that this member has committed. That can happen
 * only if some member lost acknowledged entries from its disk and then voted for this leader.
 *
 * One comparison is enough: the last entry that is both committed here and covered by the message. Raft's log matching
 * property then guarantees that the earlier entries match.
 */
function checkCommittedEntriesMatch({ log }: Core, { previousIndex, previousTerm, entries }: AppendMessage): void {
  const index = Math.min(previousIndex + entries.length, log.commit);
  if (index < previousIndex) return;
  const term = index === previousIndex ? previousTerm : entries[index - previousIndex - 1]?.term;
  const own = log.termAt(index);
  if (own !== undefined && own !== term) throw LostEntriesError.elsewhere(index);
}

export function handleHeartbeat(core: Core, message: HeartbeatMessage): void {
  raiseCommit(core, message.commit);
  // A heartbeat without a round number proves that this leader does not use lease reads (read-index.ts).
  if (message.readContext === 0) core.termWithoutLease = core.term;

  const response = {
    type: 'heartbeat-response',
    from: core.id,
    to: message.from,
    term: core.term,
    readContext: message.readContext,
  } as const;

  const { hardStatePersisted, options } = core;
  // If a configuration change was just committed, persist the commit index before responding. The change may have
  // removed the leader. A removed leader takes the response as proof that this follower will remember the removal after
  // a crash (transfer.ts).
  const confirmsConfig = core.configCommit > hardStatePersisted.commit;
  // If no term is on disk yet, persist the term before responding. After a restart, a stored term is what makes this
  // member refuse votes for a while (see inLease). The leader relies on that refusal, because this response renews the
  // leader's lease.
  const mustPersistTerm = options.reads === 'lease' && hardStatePersisted.term === 0;

  const waits = confirmsConfig || mustPersistTerm;
  if (waits) core.sendAfterPersist(response);
  else core.send(response);
  // If the disk is slow, also respond at once, or the leader would hear from nobody and step down. With round 0, this
  // response confirms nothing.
  if (waits && core.writingTicks >= options.heartbeatTicks) core.send({ ...response, readContext: 0 });
}

/**
 * Handles a snapshot from the leader; the snapshot's data is already on disk. The snapshot replaces the log, unless the
 * log already has the entries that the snapshot covers.
 */
export function handleInstallSnapshot(core: Core, message: InstallSnapshotMessage): void {
  if (restore(core, message.snapshot)) acknowledgeAppend(core, message.from, core.log.lastIndex);
  else acknowledgeAppend(core, message.from, core.log.commit);
}

/** Returns true if the log and the configuration were replaced. */
function restore(core: Core, snapshot: SnapshotMetadata): boolean {
  const { log } = core;
  // Ignore a snapshot at or below the commit index, because this member already has that state.
  //
  // Do not compare terms here. Only a snapshot from another cluster could disagree with the term of a committed entry
  // [B23].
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
  // Treat the snapshot as the last committed configuration change. The commit index needs no extra disk write, because
  // the snapshot itself makes the configuration durable.
  core.configCommit = snapshot.index;
  core.unreportedSnapshot = snapshot;
  return true;
}

/**
 * Starts a campaign at the leader's request. If a committed configuration change is not applied yet, the campaign waits
 * for that.
 */
export function handleTimeoutNow(core: Core): void {
  if (!core.isVoter) return;
  if (core.hasUnappliedConfig) core.isCampaignDeferred = true;
  else campaign(core, 'transfer');
}

/** Handles a request to campaign from a leader that has stepped down. A member with priority 0 ignores the request. */
export function handleResignation(core: Core): void {
  if (core.options.priority > 0) handleTimeoutNow(core);
}

/**
 * Starts a deferred campaign. The leader requested this campaign earlier, but this member first had to apply its
 * committed configuration entries.
 */
export function resumeDeferredCampaign(core: Core): void {
  if (!core.isCampaignDeferred || core.role !== 'follower' || core.hasUnappliedConfig) return;
  core.isCampaignDeferred = false;
  campaign(core, 'transfer');
}

/**
 * Acknowledges all entries up to `index` once they are durable. Consecutive acknowledgements between two ready() calls
 * become one message.
 */
function acknowledgeAppend(core: Core, to: MemberId, index: number): void {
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
