/**
 * The list of the members that bootstrapped a cluster together (QUORATE_BOOTSTRAP_EXPECT). Each bootstrap member stores the list next to its log
 * before it writes the first entry. A bootstrap member whose bootstrap was interrupted later fetches the list from another bootstrap
 * member.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type Cofounder, foundersToken } from '@quorate/core';
import { type StaticCluster, staticIds } from '@quorate/replica';

export const FOUNDERS_FILE = 'founders.json';

/** Derives the initial cluster configuration from the bootstrap list. Every bootstrap member computes the same result. */
export function together(founders: readonly Cofounder[]): StaticCluster {
  const members = founders.map(({ name, peerAddress }) => ({ name, peerUrls: [`http://${peerAddress}`] }));
  return { token: foundersToken(founders), members, state: 'new' };
}

export function writeBootstrapList(dir: string, founders: readonly Cofounder[]): void {
  writeFileSync(path.join(dir, FOUNDERS_FILE), `${JSON.stringify(founders, undefined, 2)}\n`);
}

/**
 * Reads the stored bootstrap members. Returns undefined if this member is not a bootstrap member, or if the file is left over from a failed
 * bootstrap. The check uses the member id, because a restored cluster does not have its list's cluster id.
 */
export function foundersOf(dir: string, memberId: number): readonly Cofounder[] | undefined {
  try {
    const founders = readBootstrapList(JSON.parse(readFileSync(path.join(dir, FOUNDERS_FILE), 'utf8')));
    const isOwn = founders !== undefined && staticIds(together(founders)).members.some(({ id }) => id === memberId);
    return isOwn ? founders : undefined;
  } catch {
    return undefined;
  }
}

/** Validates a bootstrap list from another member or a file. Returns undefined if the list is invalid. */
export function readBootstrapList(given: unknown): readonly Cofounder[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const founders = given.map(readFounder);
  return founders.includes(undefined) ? undefined : (founders as Cofounder[]);
}

export function readFounder(given: unknown): Cofounder | undefined {
  const { name, peerAddress, instance } = (given ?? {}) as Readonly<Record<string, unknown>>;
  const isWhole = typeof name === 'string' && typeof peerAddress === 'string' && typeof instance === 'string';
  return isWhole ? { name, peerAddress, instance } : undefined;
}
