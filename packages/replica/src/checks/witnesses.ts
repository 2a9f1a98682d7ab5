/**
 * Counts the independent states (witnesses) among members with the same hash. States copied from one source count once,
 * because one fault can corrupt them all.
 */
import type { MemberId } from '@quorate/raft';
import type { Origin } from '@quorate/transport/wire';
import { UNKNOWN_SOURCE } from '../members/origin.js';

export interface StateHolder {
  readonly id: MemberId;
  readonly origin: Origin;
}

/**
 * States copied by snapshot before `sinceIndex` count as independent. A state of unknown origin is a witness only if
 * there is no other.
 */
export function countWitnesses(holders: readonly StateHolder[], sinceIndex = 0): number {
  let families: (readonly MemberId[])[] = [];
  for (const { id, origin } of holders) {
    const lineage = origin.copiedIndex < sinceIndex ? [id] : [id, ...origin.sources];
    if (lineage.includes(UNKNOWN_SOURCE)) continue;
    const isRelated = (family: readonly MemberId[]): boolean => family.some((member) => lineage.includes(member));
    families = [...families.filter((family) => !isRelated(family)), [...lineage, ...families.filter(isRelated).flat()]];
  }
  return Math.max(families.length, Math.min(1, holders.length));
}
