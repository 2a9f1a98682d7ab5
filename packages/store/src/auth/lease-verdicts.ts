/**
 * Caches the results of expensive permission checks on leases. Idempotency markers (`once`) must be checked one by one, and leases are
 * renewed often. Each member has its own cache, so a result is valid only while all its inputs are unchanged.
 */

import type { LeaseEdition } from '../model/types.js';
import type { Permitted } from './unions.js';

/** Minimum total length of the checked keys for a result to be cached. The quota counts those keys, and the cache is far smaller. */
export const COSTLY_CHARS = 4_096;
/**
 * A lease caches at most one result per this many characters of its keys, so that the results for many users stay smaller than the keys.
 */
const CHARS_PER_VERDICT = 256;

interface Verdicts {
  readonly changes: number;
  readonly clusterVersion: number;
  /** True if allowed. If denied, the count of lazy deletions: a later one can lift the denial with the same LeaseKeysVersion. */
  readonly byRanges: Map<Permitted, true | number>;
}

export class LeaseVerdicts {
  readonly #byLease = new WeakMap<LeaseEdition, Verdicts>();
  readonly #lazyDeletions: () => number;

  constructor(lazyDeletions: () => number) {
    this.#lazyDeletions = lazyDeletions;
  }

  #valid(edition: LeaseEdition, clusterVersion: number): Verdicts | undefined {
    const known = this.#byLease.get(edition);
    return known?.changes === edition.changes && known.clusterVersion === clusterVersion ? known : undefined;
  }

  get(edition: LeaseEdition, clusterVersion: number, ranges: Permitted): boolean | undefined {
    const known = this.#valid(edition, clusterVersion)?.byRanges.get(ranges);
    if (known === true) return true;
    return known === this.#lazyDeletions() ? false : undefined;
  }

  note(edition: LeaseEdition, clusterVersion: number, ranges: Permitted, isCovered: boolean, chars: number): void {
    if (chars < COSTLY_CHARS) return;
    const byRanges = this.#valid(edition, clusterVersion)?.byRanges ?? new Map<Permitted, true | number>();
    if (byRanges.size >= chars / CHARS_PER_VERDICT && !byRanges.has(ranges)) return;
    byRanges.set(ranges, isCovered || this.#lazyDeletions());
    this.#byLease.set(edition, { changes: edition.changes, clusterVersion, byRanges });
  }
}
