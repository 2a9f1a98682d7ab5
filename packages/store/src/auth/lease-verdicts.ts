/**
 * Remembers the costly checks of permissions on leases. No range spares the check of each marker of `once`, and a lease is renewed again and
 * again. Members remember different checks, so a verdict counts only while all that decides it is unchanged.
 */

import type { LeaseEdition } from '../model/types.js';
import type { Permitted } from './unions.js';

/** Characters of checked keys from which a verdict is kept. The quota counts those keys, and the verdicts take far less memory. */
export const COSTLY_CHARS = 4_096;
/** Characters of a lease's keys that pay for one verdict, so that the verdicts of many users stay small beside those keys. */
const CHARS_PER_VERDICT = 256;

interface Verdicts {
  readonly changes: number;
  readonly clusterVersion: number;
  /** True, or for a denial the number of lazy deletions before it. A later one can lift the denial without changing the edition. */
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
