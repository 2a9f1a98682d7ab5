/**
 * Merges the ranges of a user's roles, so that a check is one search. A role's ranges are kept once, and a union only refers to them. Many
 * users may each combine a large role with another, so only the latest unions are kept.
 */
import { KeyRanges } from '../keyspace/key-ranges.js';

/** The readable or the writable ranges of each of a user's roles. */
export type Permitted = readonly KeyRanges[];

/** Most ranges in all kept unions. */
export const UNITED_RANGES_MAX = 100_000;
/** One request may alternate between a user's readable and writable ranges. */
const KEPT_MIN = 2;

export class Unions {
  readonly #kept = new Map<Permitted, KeyRanges>();
  #ranges = 0;

  of(roles: Permitted): KeyRanges {
    const known = roles.length === 1 ? roles[0] : this.#kept.get(roles);
    if (known !== undefined) return known;
    const union = new KeyRanges();
    for (const role of roles) union.addAll(role);
    this.#kept.set(roles, union);
    this.#ranges += 1 + union.size;
    for (const [oldest, { size }] of this.#kept) {
      if (this.#ranges <= UNITED_RANGES_MAX || this.#kept.size <= KEPT_MIN) break;
      this.#kept.delete(oldest);
      this.#ranges -= 1 + size;
    }
    return union;
  }
}
