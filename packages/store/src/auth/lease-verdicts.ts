/**
 * Remembers the costly checks of permissions on leases. No range spares the check of each marker of `once`, and a lease is renewed again and
 * again. Members remember different checks, so a verdict counts only while all that decides it is unchanged.
 */
import type { KeyRanges } from '../keyspace/key-ranges.js';
import type { LeaseEdition } from '../model/types.js';

/** Characters of checked keys from which a verdict is kept. The quota counts those keys, and the verdicts take far less memory. */
const COSTLY_CHARS = 16_384;
/** Characters of a lease's keys that pay for one verdict, so that the verdicts of many users stay small beside those keys. */
const CHARS_PER_VERDICT = 256;

interface Verdicts {
  readonly changes: number;
  readonly clusterVersion: number;
  readonly byRanges: Map<KeyRanges, boolean>;
}

export class LeaseVerdicts {
  readonly #byLease = new WeakMap<LeaseEdition, Verdicts>();

  #valid(edition: LeaseEdition, clusterVersion: number): Verdicts | undefined {
    const known = this.#byLease.get(edition);
    return known?.changes === edition.changes && known.clusterVersion === clusterVersion ? known : undefined;
  }

  get(edition: LeaseEdition, clusterVersion: number, ranges: KeyRanges): boolean | undefined {
    return this.#valid(edition, clusterVersion)?.byRanges.get(ranges);
  }

  note(edition: LeaseEdition, clusterVersion: number, ranges: KeyRanges, isCovered: boolean, chars: number): void {
    if (chars < COSTLY_CHARS) return;
    const byRanges = this.#valid(edition, clusterVersion)?.byRanges ?? new Map<KeyRanges, boolean>();
    if (byRanges.size >= chars / CHARS_PER_VERDICT) byRanges.clear();
    this.#byLease.set(edition, { changes: edition.changes, clusterVersion, byRanges: byRanges.set(ranges, isCovered) });
  }
}
