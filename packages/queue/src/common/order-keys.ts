/**
 * The order of the jobs that one transaction of addMany() or retryAll() has added. They share a revision, so they
 * would start in the order of their ids. If that is not the given order, the transaction also writes one *order key*:
 *
 *     <queue>/.queue/order/<lowest priority>/<digests>/<random>
 *
 * A dispatcher sees no values, so the key's name lists a digest of each id. The dispatcher deletes the key once its
 * jobs are gone. One key for each job would be simpler to delete, but would double the writes.
 */
import type { QueueKeys } from './keys.js';

/** Length of a digest: 31 bits in base 36. */
export const DIGEST_CHARS = 6;

/** Returns 31 bits of an id's FNV-1a hash. */
export function hashOf(id: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193);
  return hash >>> 1;
}

export function digestOf(id: string): string {
  return hashOf(id).toString(36).padStart(DIGEST_CHARS, '0');
}

export function areInOrder(jobs: readonly { readonly id: string }[]): boolean {
  return jobs.every(({ id }, at) => at === 0 || (jobs[at - 1]?.id as string) < id);
}

/** Returns the order key for the jobs of one transaction, or undefined if their ids are in order. */
export function orderKeyOf(
  keys: QueueKeys,
  jobs: readonly { readonly id: string; readonly priority: number }[],
  newToken: () => string,
): string | undefined {
  if (areInOrder(jobs)) return undefined;
  const priority = Math.min(...jobs.map((job) => job.priority));
  return `${keys.orders}${priority}/${jobs.map(({ id }) => digestOf(id)).join('')}/${newToken()}`;
}
