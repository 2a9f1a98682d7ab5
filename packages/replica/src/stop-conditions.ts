/**
 * Decides whether a member may keep running. A member must stop if it was removed, or if it has lost the data directory
 * that recorded its votes and acknowledged entries [B35]. static-bootstrap.ts makes the corresponding checks before a
 * member bootstraps.
 *
 * Removal [M7]: a peer's report that this member was removed may be wrong. A peer started with `--force-new-cluster`
 * considers all other members removed, although they keep running. This member therefore trusts such reports only in
 * these cases:
 * - This member knows no voters.
 * - No quorum is possible without the reporting peers.
 * - This member has had no leader for a long time (REMOVAL_ELECTION_TIMEOUTS). This case covers a member that was
 *   removed while offline, and that can reach only one peer that knows of the removal.
 *
 * Unknown members [M6]: if the member that created a cluster loses its data directory, it can bootstrap the cluster
 * again with the same ids (docs/internals/decisions/bootstrapping-from-a-list.md). The new log reuses the old log's
 * indexes and terms for different entries, so the two logs must never mix. A cluster's only voter therefore ignores
 * messages from unknown members. Briefly ignoring a legitimate member is as harmless as losing a message.
 *
 * After that voter has become leader and applied an entry of its term, it knows every past and present member of its
 * cluster. If an unknown member then connects, that member must belong to the old cluster, so the voter stops.
 */
import { type ConfigState, configMembers, type MemberId, type Raft, voteResult } from '@quorate/raft';
import { type Failure, failure } from './common/failure.js';
import { memberIdText } from './common/member-id.js';
import type { ReplicaOptions } from './common/options.js';
import { RESTORED_PREFIX } from './members/directory-ids.js';
import type { MemberList } from './members/member-list.js';
import type { ReplicatedState } from './state/replicated-state.js';

export const removedFailure: Failure = failure('removed', 'rejected', 'this member was removed from the cluster');

/** The refused process may be the original, if its copy took over while it was down. */
export const duplicateFailure: Failure = failure(
  'data-folder',
  'rejected',
  'another process is connected as this member, so one of the two is using a copy of the data directory. ' +
    "`quorate member list` shows the other process's address. Permanently stop the process that uses the copy " +
    '(see "Move or copy a member" in docs/operating/membership.md)',
);

/**
 * Number of election timeouts without a leader after which this member believes a peer's report that it was removed.
 */
export const REMOVAL_ELECTION_TIMEOUTS = 60;

type OwnIdentity = Pick<ReplicaOptions, 'memberId' | 'directoryOfGivenId'>;
type AppliedState = Pick<ReplicatedState, 'appliedIndex' | 'appliedTerm' | 'config' | 'memberList'>;
type RaftView = Pick<Raft, 'role' | 'term'> & { readonly core: Pick<Raft['core'], 'pendingConfigIndex'> };

/**
 * Returns the reason why this member must stop, if any. `met` lists the peers that have connected since startup.
 * `disputedBy` is a refused peer that knows this member's id with another data directory.
 */
export function reasonToStop(
  self: OwnIdentity,
  state: AppliedState,
  raft: RaftView,
  met: Iterable<MemberId>,
  disputedBy?: MemberId,
): Failure | undefined {
  const { memberList } = state;
  // A removed leader keeps running until it has replicated its own removal.
  if (memberList.isRemoved(self.memberId) && raft.role !== 'leader') return removedFailure;
  const disputed = disputedBy === undefined ? undefined : directoryMismatchFailure(self, state, raft, disputedBy);
  return disputed ?? reusedIdFailure(self, memberList) ?? unknownPeerFailure(self.memberId, state, raft, met);
}

/** Whether this member should stop, given that the peers in `reporters` say it was removed. */
export function isRemovalConfirmed(
  config: ConfigState,
  reporters: ReadonlySet<MemberId>,
  leaderlessTicks: number,
  electionTicks: number,
): boolean {
  if (reporters.size === 0) return false;
  // A member that knows no voters can safely stop, because such a member has never been part of a quorum.
  if (config.voters.length === 0 || leaderlessTicks >= REMOVAL_ELECTION_TIMEOUTS * electionTicks) return true;
  return voteResult(config, (id) => !reporters.has(id)) === 'lost';
}

export function isOnlyVoter({ voters, votersOutgoing }: ConfigState, id: MemberId): boolean {
  return voters.length === 1 && voters[0] === id && votersOutgoing.length === 0;
}

/**
 * Returns a failure if this member's id was first used with a different data directory. Only that data directory
 * records the votes cast under this id, so this member could vote twice in one term.
 */
export function reusedIdFailure(
  { memberId, directoryOfGivenId }: OwnIdentity,
  memberList: MemberList,
): Failure | undefined {
  if (directoryOfGivenId === undefined) return undefined;
  const taken = memberList.get(memberId)?.instance ?? '';
  return taken === '' || taken === directoryOfGivenId ? undefined : alreadyBootstrapped(memberId);
}

/**
 * Returns a failure if this member must stop because `peer` knows its id with another data directory. A member whose
 * own log confirms its directory keeps running, as does a restored one: the peer may be a leftover, which must not stop
 * a working cluster. A sole voter confirms itself, though, so it still stops for an unknown peer.
 */
function directoryMismatchFailure(
  { memberId, directoryOfGivenId }: OwnIdentity,
  state: AppliedState,
  raft: RaftView,
  peer: MemberId,
): Failure | undefined {
  if (directoryOfGivenId === undefined || directoryOfGivenId.startsWith(RESTORED_PREFIX)) return undefined;
  const isConfirmed = state.memberList.get(memberId)?.instance === directoryOfGivenId;
  return isConfirmed ? unknownPeerFailure(memberId, state, raft, [peer]) : alreadyBootstrapped(memberId);
}

function alreadyBootstrapped(memberId: MemberId): Failure {
  const reason = `member ${memberIdText(memberId)} has already been bootstrapped, from another data directory; remove it and add it again`;
  return failure('data-folder', 'rejected', reason);
}

/**
 * True if `id` belongs to no known member and the local member is the only voter. With several voters the result is
 * always false, because another voter could have become leader and added a member with that id.
 */
export function isUnknownPeer(
  id: MemberId,
  self: MemberId,
  { config, memberList }: Pick<AppliedState, 'config' | 'memberList'>,
): boolean {
  return isOnlyVoter(config, self) && !configMembers(config).includes(id) && !memberList.isRemoved(id);
}

/**
 * Returns a failure if this member is the only voter and an unknown member with the same cluster id has connected.
 *
 * After `--force-new-cluster` there is no failure, because the original cluster may legitimately have added members
 * since then.
 */
function unknownPeerFailure(
  self: MemberId,
  state: AppliedState,
  raft: RaftView,
  met: Iterable<MemberId>,
): Failure | undefined {
  const { appliedIndex, appliedTerm } = state;
  if (state.memberList.wasForced) return undefined;
  const isCertain = raft.role === 'leader' && appliedTerm === raft.term && raft.core.pendingConfigIndex <= appliedIndex;
  if (!isCertain) return undefined;

  for (const id of met) {
    if (!isUnknownPeer(id, self, state)) continue;
    return failure(
      'data-folder',
      'rejected',
      `member ${memberIdText(id)} belongs to this cluster and is unknown to member ${memberIdText(self)} (this member), ` +
        "which is running alone. This member's original data directory was lost after other members were added, " +
        'and those members do not have the writes that this member has accepted since then. ' +
        'Move this data directory aside, then use ' +
        `another member to remove member ${memberIdText(self)} and add it again (docs/reference/quorate-etcd.md)`,
    );
  }
  return undefined;
}
