/**
 * Finds the present addresses of members through the join addresses, for members that moved while this one was down. The member decides when
 * to ask (peer-finder.ts of @quorate/replica).
 */
import type { MemberPlace } from '@quorate/replica';
import type { MemberAccess } from '../http-api/member-status.js';
import { statusesAt } from './former-cluster.js';

/** Each member reports its own address and those of the members that it reaches. Members of other clusters are omitted. */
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
