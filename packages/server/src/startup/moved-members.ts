/**
 * Finds peers whose addresses changed while this member was down, by asking the members at the join addresses.
 * peer-finder.ts in
 * @quorate/member decides when to ask.
 */
import type { MemberAddress, MemberStatus } from '@quorate/member';
import { fetchMemberStatus, type MemberCredentials } from '../http-api/member-status.js';

const ATTEMPT_TIMEOUT_MS = 1000;

/**
 * Asks each member for its own peer address and for the addresses of the peers that it can reach. Ignores other
 * clusters.
 */
export async function locateMembers(
  addresses: readonly string[],
  clusterId: number,
  access: MemberCredentials,
): Promise<readonly MemberAddress[]> {
  const statuses = await statusesAt(addresses, access);
  const own = statuses.filter((status) => status?.clusterId === clusterId);
  return own.flatMap((status) =>
    Object.entries(status?.reachedAt ?? {}).map(([id, peerAddress]) => ({ id: Number(id), peerAddress })),
  );
}

/** Fetches the member status from each address. Results are in the order of `addresses`. */
export function statusesAt(
  addresses: readonly string[],
  access: MemberCredentials,
): Promise<readonly (MemberStatus | undefined)[]> {
  return Promise.all(
    addresses.map((address) => fetchMemberStatus({ address, timeoutMs: ATTEMPT_TIMEOUT_MS, ...access })),
  );
}
