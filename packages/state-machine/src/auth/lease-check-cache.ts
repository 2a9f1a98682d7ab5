/**
 * Caches the results of expensive permission checks on leases. Idempotency markers (`once`) must be checked one by one,
 * and leases are renewed often. Each member has its own cache, so a result is valid only while all its inputs are
 * unchanged.
 */

import type { LeaseKeysVersion } from '../model/types.js';
import type { RoleRanges } from './unions.js';

/**
 * Minimum total length of the checked keys for a result to be cached. The quota counts those keys, and the cache is far
 * smaller.
 */
export const COSTLY_CHECK_CHARS = 4_096;
/**
 * A lease caches at most one result per this many characters of its keys, so that the results for many users stay
 * smaller than the keys.
 */
const KEY_CHARS_PER_RESULT = 256;

interface CachedResults {
  readonly changes: number;
  readonly clusterVersion: number;
  /**
   * True if allowed. If denied, the count of lazy deletions: a later one can lift the denial with the same
   * LeaseKeysVersion.
   */
  readonly byRanges: Map<RoleRanges, true | number>;
}

export class LeaseCheckCache {
  readonly #byLease = new WeakMap<LeaseKeysVersion, CachedResults>();
  readonly #lazyDeletions: () => number;

  constructor(lazyDeletions: () => number) {
    this.#lazyDeletions = lazyDeletions;
  }

  #validResults(keysVersion: LeaseKeysVersion, clusterVersion: number): CachedResults | undefined {
    const known = this.#byLease.get(keysVersion);
    return known?.changes === keysVersion.changes && known.clusterVersion === clusterVersion ? known : undefined;
  }

  get(keysVersion: LeaseKeysVersion, clusterVersion: number, ranges: RoleRanges): boolean | undefined {
    const known = this.#validResults(keysVersion, clusterVersion)?.byRanges.get(ranges);
    if (known === true) return true;
    return known === this.#lazyDeletions() ? false : undefined;
  }

  set(
    keysVersion: LeaseKeysVersion,
    clusterVersion: number,
    ranges: RoleRanges,
    isCovered: boolean,
    chars: number,
  ): void {
    if (chars < COSTLY_CHECK_CHARS) return;
    const byRanges = this.#validResults(keysVersion, clusterVersion)?.byRanges ?? new Map<RoleRanges, true | number>();
    if (byRanges.size >= chars / KEY_CHARS_PER_RESULT && !byRanges.has(ranges)) return;
    byRanges.set(ranges, isCovered || this.#lazyDeletions());
    this.#byLease.set(keysVersion, { changes: keysVersion.changes, clusterVersion, byRanges });
  }
}
