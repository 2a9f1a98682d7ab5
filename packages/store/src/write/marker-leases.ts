/**
 * Lets the markers of `once` end in a store that is mostly closed. They are attached to granted leases, whose time stands still meanwhile.
 *
 * An outage counts against such a lease, but slowly: a caller may be repeating a write throughout the outage, and needs its marker afterwards.
 * A marker thus outlasts an outage of twelve hours, and is gone after one of a day.
 */
import type { Leases } from '../keyspace/leases.js';
import { MARKERS } from '../keyspace/marker-account.js';

/** Time to live that every release of the client asks for. It identifies the lease even if no write has left a marker on it. */
export const MARKER_LEASE_SECONDS = 1_200;
const SLOWDOWN = 72;
/** Shorter outages, such as an election, are not worth a visit to every granted lease. */
const OUTAGE_MS_MIN = 10_000;

export function ageMarkerLeases(leases: Leases, outageMs: number): void {
  if (outageMs < OUTAGE_MS_MIN) return;
  for (const info of leases.due(Infinity, -Infinity, Infinity)) {
    if (info.ttlSeconds !== MARKER_LEASE_SECONDS) continue;
    const { first = MARKERS, last = MARKERS } = leases.keysOf(info.lease);
    if (!first.startsWith(MARKERS) || !last.startsWith(MARKERS)) continue;
    leases.renew({ ...info, deadlineMs: Math.max(0, info.deadlineMs - Math.floor(outageMs / SLOWDOWN)) });
  }
}
