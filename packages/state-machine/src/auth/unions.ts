/**
 * Checks a key range against all of a user's roles. Each role's ranges are stored once, and the roles are searched one
 * by one. Once a user's searches have cost as much as merging the roles, their union is built and cached. Only the
 * latest unions stay cached, because many users may each combine a large role with another.
 */
import { intervalOf, KeyRanges } from '../keyspace/key-ranges.js';
import type { KeyRange } from '../model/types.js';

/** The readable or the writable ranges of each of a user's roles. */
export type RoleRanges = readonly KeyRanges[];

/** Maximum total number of ranges in the cached unions. */
export const CACHED_RANGES_MAX = 100_000;
/** At least two unions stay cached, because one request may alternate between a user's readable and writable ranges. */
const CACHED_UNIONS_MIN = 2;

export class RoleUnionCache {
  readonly #cache = new Map<RoleRanges, KeyRanges>();
  readonly #searchesLeft = new WeakMap<RoleRanges, number>();
  #cachedRangeCount = 0;

  /** Whether every key of the range is in some role. */
  cover(roles: RoleRanges, range: KeyRange): boolean {
    const known = roles.length === 1 ? roles[0] : this.#cache.get(roles);
    if (known !== undefined) return known.covers(range);

    let left = this.#searchesLeft.get(roles) ?? roles.reduce((sum, { size }) => sum + size, 0);
    for (let from = range.key; left > 0; ) {
      let reach = from;
      for (const role of roles) {
        const end = role.endAt(from);
        if (end > reach) reach = end;
      }

      left -= roles.length;
      this.#searchesLeft.set(roles, left);
      if (reach === from) return false;
      if (range.rangeEnd === undefined || intervalOf(range).end <= reach) return true;
      from = reach;
    }

    this.#searchesLeft.delete(roles);
    return this.#buildUnion(roles).covers(range);
  }

  #buildUnion(roles: RoleRanges): KeyRanges {
    const union = new KeyRanges();
    for (const role of roles) union.addAll(role);
    this.#cache.set(roles, union);
    this.#cachedRangeCount += 1 + union.size;
    for (const [oldest, { size }] of this.#cache) {
      if (this.#cachedRangeCount <= CACHED_RANGES_MAX || this.#cache.size <= CACHED_UNIONS_MIN) break;
      this.#cache.delete(oldest);
      this.#cachedRangeCount -= 1 + size;
    }
    return union;
  }
}
