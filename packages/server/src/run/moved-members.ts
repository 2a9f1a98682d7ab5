/**
 * Finds peers whose addresses changed while this member was down, by asking the members at the join addresses. peer-finder.ts in
 * @quorate/replica decides when to ask.
 */
import type { MemberAddress } from '@quorate/replica';
import type { MemberAccess } from '../http-api/member-status.js';
import { statusesAt } from './former-cluster.js';

/** Asks each member for its own peer address and for the addresses of the peers that it can reach. Ignores other clusters. */
export async function locateMembers(
  addresses: readonly string[],
  clusterId: number,
  access: MemberAccess,
): Promise<readonly MemberAddress[]> {
  const statuses = await statusesAt(addresses, access);
  const own = statuses.filter((status) => status?.clusterId === clusterId);
  return own.flatMap((status) =>
    Object.entries(status?.reachedAt ?? {}).map(([id, peerAddress]) => ({ id: Number(id), peerAddress })),
  );
}
