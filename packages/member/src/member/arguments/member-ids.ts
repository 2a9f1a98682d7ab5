/** Derives cluster and member ids from the member list, so that every member computes the same ids, as in etcd. */
import { createHash } from 'node:crypto';
import type { FoundingMember } from '@quorate/replica';

export interface StaticIds {
  readonly clusterId: number;
  readonly members: readonly FoundingMember[];
}

/** Derives the cluster and member ids. Clusters with the same members get different ids if their tokens differ. */
export function idsOf(token: string, members: readonly Omit<FoundingMember, 'id'>[]): StaticIds {
  const sorted = members
    .map((member) => ({ ...member, id: hash53(['member', token, ...member.peerUrls]) }))
    .toSorted((a, b) => a.id - b.id);
  // Include the member names in the cluster id, so that members cannot form one cluster if their configurations
  // disagree on the names. The names appear in the first log entries, which must be identical on all members.
  const described = sorted.map(({ name, peerUrls }) => [name, ...peerUrls]);
  return { clusterId: hash53(['cluster', token, described]), members: sorted };
}

/** Identifies the snapshot being restored, and the amount by which the restore raises its revision. */
export interface RestoreOrigin {
  readonly clusterId: number;
  readonly memberId: number;
  readonly term: number;
  readonly index: number;
  readonly bumpRevision: number;
}

/**
 * Derives the token of a cluster that is restored from a snapshot. The new token gives the restored cluster different
 * cluster and member ids than the original cluster.
 *
 * The token depends on the snapshot, and on the amount by which the restore raises the revision. Members restored to
 * different states therefore get different cluster ids and cannot form one cluster.
 */
export function restoredToken(token: string, restored: RestoreOrigin): string {
  const { clusterId, memberId, term, index, bumpRevision } = restored;
  const raised = bumpRevision > 0 ? `, revisions raised by ${bumpRevision}` : '';
  return `${token} restored from ${clusterId}/${memberId} at ${term}.${index}${raised}`;
}

/** Hashes `content` to a uniformly distributed positive safe integer. */
function hash53(content: unknown): number {
  const digest = createHash('sha256').update(JSON.stringify(content)).digest();
  return Number(digest.readBigUInt64BE(0) >> 11n) || 1;
}
