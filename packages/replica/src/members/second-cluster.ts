/**
 * Detects a split brain: decides whether a member has met a second cluster where it expects its own, and whether the
 * member must then report that it is not ready [M9]. Two clusters come from a wiped member that bootstraps again, from
 * a backup restored on several machines, or from `--force-new-cluster` beside members that still run.
 *
 *     the second cluster                                this member
 *     has this cluster's id and an unknown leader       not ready: this side has forced the others out
 *     has another id, lists or dials this member        not ready if it is alone in its cluster
 *     has another id and a leader                       not ready unless its own cluster has more voters
 *     has made this member yield                        not ready while any of its members responds or dials
 *
 * A cluster of several members does not yield (stop serving) to a smaller one or to one without a leader. One stray
 * process could otherwise take a working cluster out of service. But once a member has yielded, leaders and sizes no
 * longer matter: the other cluster may regain its leader, and the writes that this member acknowledged in between would
 * be discarded with its data.
 */
import type { MemberId } from '@quorate/raft';
import { memberIdText } from '../common/member-id.js';

/** The part of a member's status that describes its cluster. */
export interface ClusterReport {
  readonly clusterId: number;
  readonly id: MemberId;
  readonly name: string;
  /** 0 while no leader is known. */
  readonly leaderId: MemberId;
  readonly members: readonly {
    readonly id: MemberId;
    readonly name: string;
    readonly peerAddress: string;
    readonly voter: boolean;
  }[];
}

export interface SecondCluster {
  readonly clusterId: number;
  readonly reason: string;
  /** True if this member must report that it is not ready. */
  readonly mustYield: boolean;
}

/**
 * Wildcard for the cluster that this member has stopped serving for, if the member has lost that cluster's id. No
 * cluster has the id 0.
 */
export const ANY_CLUSTER = 0;

/**
 * `others` are the reports from the join addresses. `diallingId` is the id of another cluster that dials this member,
 * and `yieldedId` that of the cluster because of which this member has already stopped serving.
 */
export function secondCluster(
  own: ClusterReport,
  others: readonly ClusterReport[],
  diallingId: number | undefined,
  yieldedId?: number,
): SecondCluster | undefined {
  if (own.members.length === 0) return undefined;

  const hasYieldedTo = (clusterId: number): boolean => yieldedId === clusterId || yieldedId === ANY_CLUSTER;
  const met = others.map((other) =>
    other.clusterId === own.clusterId ? detectFork(own, other) : detectForeignCluster(own, other),
  );

  if (diallingId !== undefined) {
    const caller =
      diallingId === own.clusterId
        ? 'a member from another bootstrap or restore with the same ids'
        : `cluster ${memberIdText(diallingId)}`;
    const reason = `${describe(own)}, and ${caller} dials its peer address`;
    met.push({ clusterId: diallingId, reason, mustYield: own.members.length === 1 || hasYieldedTo(diallingId) });
  }

  met.push(...others.filter(({ clusterId }) => hasYieldedTo(clusterId)).map((other) => detectStillRunning(own, other)));
  return met.find((one) => one?.mustYield === true) ?? met.find((one) => one !== undefined);
}

/**
 * Only a voter's report proves that a leader exists. A learner starts no election, so it names its last leader for as
 * long as it is cut off.
 */
function hasLeader({ id, leaderId, members }: ClusterReport): boolean {
  return leaderId !== 0 && members.some((member) => member.id === id && member.voter);
}

function detectFork(own: ClusterReport, other: ClusterReport): SecondCluster | undefined {
  const { name, leaderId } = other;
  if (own.leaderId === 0 || !hasLeader(other)) return undefined;
  // A member that is catching up may follow a leader that it does not list yet.
  if (leaderId === own.leaderId || own.members.some(({ id }) => id === leaderId)) return undefined;
  const reason = `cluster ${memberIdText(own.clusterId)} has two leaders: ${name} follows member ${memberIdText(leaderId)}, which ${own.name} no longer lists`;
  return { clusterId: other.clusterId, reason, mustYield: true };
}

/**
 * Reports that the cluster to which this member has yielded still runs. `other` has that cluster's id. After a forced
 * start, this member's own cluster has that id too.
 */
function detectStillRunning(own: ClusterReport, { clusterId, id, name }: ClusterReport): SecondCluster | undefined {
  if (clusterId === own.clusterId && own.members.some((member) => member.id === id)) return undefined;
  return { clusterId, reason: `${describe(own)}, and ${name} of the second cluster still runs`, mustYield: true };
}

function detectForeignCluster(own: ClusterReport, other: ClusterReport): SecondCluster {
  const self = own.members.find(({ id }) => id === own.id);
  const isListed = other.members.some(
    ({ name, peerAddress }) => name === own.name || peerAddress === self?.peerAddress,
  );
  const relation = isListed ? 'lists it as a member of' : 'at a join address belongs to';
  const isOutnumbered = hasLeader(other) && votersOf(other) >= votersOf(own);
  return {
    clusterId: other.clusterId,
    reason: `${describe(own)}, and ${other.name} ${relation} cluster ${memberIdText(other.clusterId)}`,
    mustYield: isOutnumbered || (isListed && own.members.length === 1),
  };
}

function votersOf({ members }: ClusterReport): number {
  return members.filter(({ voter }) => voter).length;
}

function describe({ name, clusterId, members }: ClusterReport): string {
  return `${name} ${members.length === 1 ? 'is a cluster of its own,' : 'belongs to cluster'} ${memberIdText(clusterId)}`;
}
