/**
 * Queries the join addresses to locate peers whose addresses changed while this member was down. peer-finder.ts in @quorate/replica decides
 * when to run the query.
 */
import type { MemberPlace } from '@quorate/replica';
import type { MemberAccess } from '../http-api/member-status.js';
import { statusesAt } from './former-cluster.js';

/** Collects the peer addresses that each member reports for itself and its reachable peers. Ignores responses from other clusters. */
export async function locateMembers(
  addresses: readonly string[],
  clusterId: number,
  access: MemberAccess,
): Promise<readonly MemberPlace[]> {
  const statuses = await statusesAt(addresses, access);
  const own = statuses.filter((status) => status?.clusterId === clusterId);
  return own.flatMap((status) =>
    Object.entries(status?.reachedAt ?? {}).map(([id, peerAddress]) => ({ id: Number(id), peerAddress })),
  );
}
