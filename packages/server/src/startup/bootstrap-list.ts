/**
 * The list of the members that bootstrapped a cluster together (QUORATE_BOOTSTRAP_EXPECT). Each bootstrap member stores
 * the list next to its log before it writes the first entry. A bootstrap member whose bootstrap was interrupted later
 * fetches the list from another bootstrap member.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type StaticCluster, staticIds } from '@quorate/member';
import { BOOTSTRAP_LIST_FILE, type BootstrapPeer, bootstrapToken } from '@quorate/replica';

/**
 * Derives the initial cluster configuration from the bootstrap list. Every bootstrap member computes the same result.
 */
export function staticClusterOf(initialMembers: readonly BootstrapPeer[]): StaticCluster {
  const members = initialMembers.map(({ name, peerAddress }) => ({ name, peerUrls: [`http://${peerAddress}`] }));
  return { token: bootstrapToken(initialMembers), members, state: 'new' };
}

export function writeBootstrapList(dir: string, initialMembers: readonly BootstrapPeer[]): void {
  writeFileSync(path.join(dir, BOOTSTRAP_LIST_FILE), `${JSON.stringify(initialMembers, undefined, 2)}\n`);
}

/**
 * Reads the stored bootstrap members. Returns undefined if this member is not a bootstrap member, or if the file is
 * left over from a failed bootstrap. The check uses the member id, because a restored cluster does not have its list's
 * cluster id.
 */
export function loadInitialMembers(dir: string, memberId: number): readonly BootstrapPeer[] | undefined {
  try {
    const initialMembers = readBootstrapList(JSON.parse(readFileSync(path.join(dir, BOOTSTRAP_LIST_FILE), 'utf8')));
    const isOwn =
      initialMembers !== undefined &&
      staticIds(staticClusterOf(initialMembers)).members.some(({ id }) => id === memberId);
    return isOwn ? initialMembers : undefined;
  } catch {
    return undefined;
  }
}

/** Validates a bootstrap list from another member or a file. Returns undefined if the list is invalid. */
export function readBootstrapList(given: unknown): readonly BootstrapPeer[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const initialMembers = given.map(parseInitialMember);
  return initialMembers.includes(undefined) ? undefined : (initialMembers as BootstrapPeer[]);
}

export function parseInitialMember(given: unknown): BootstrapPeer | undefined {
  const { name, peerAddress, instance } = (given ?? {}) as Readonly<Record<string, unknown>>;
  const isWhole = typeof name === 'string' && typeof peerAddress === 'string' && typeof instance === 'string';
  return isWhole ? { name, peerAddress, instance } : undefined;
}
