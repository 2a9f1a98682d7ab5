/** Translates Quorate's extensions to etcd's PutRequest: computed values, TTLs and rate limits. */
import type { MessageInit, PutRequest } from '@quorate/proto';
import { parseBounds } from '@quorate/proto/counter-bounds';
import { COMPUTATIONS, parseDecimal } from '@quorate/proto/updates';
import { type LeaseId, NO_LEASE, type PutOperation } from '@quorate/state-machine';

/** Random numbers for lease ids. One call to the generator costs as much for 256 of them as for one. */
const randomPool = new BigUint64Array(256);
let randomPoolLeft = 0;

/** A random positive int64. */
export function randomLeaseId(): LeaseId {
  if (randomPoolLeft === 0) randomPoolLeft = crypto.getRandomValues(randomPool).length;
  randomPoolLeft -= 1;
  return ((randomPool[randomPoolLeft] as bigint) >> 1n) | 1n;
}

/** Returns the id of a new lease. The lease may be shared if `ttlMs` is given. */
export type LeaseIdGenerator = (ttlMs?: number) => LeaseId;

/**
 * Gives the puts of one transaction one lease for each TTL, so that a record and its index keys end in one revision.
 */
export function sharedLeaseIds(newLeaseId: () => LeaseId = randomLeaseId): LeaseIdGenerator {
  let ids: Map<number, LeaseId> | undefined;
  return (ttlMs) => {
    if (ttlMs === undefined) return newLeaseId();
    const id = ids?.get(ttlMs) ?? newLeaseId();
    (ids ??= new Map()).set(ttlMs, id);
    return id;
  };
}

/**
 * Converts a request's `change` and `ttlMs` fields for use in a put operation. Returns undefined if the request uses
 * neither field, or if the kind of change is unknown or lacks what it needs.
 */
export function updateOf(
  request: MessageInit<PutRequest>,
  newLeaseId: LeaseIdGenerator = randomLeaseId,
): Pick<PutOperation, 'lease' | 'ignoreLease' | 'update'> | undefined {
  const { change = 'SET', ttlMs = 0, value = new Uint8Array(0) } = request;
  if (change === 'TAKE_SLOT' || change === 'TAKE_TOKEN') {
    const count = parseDecimal(value);
    if (!(Number.isSafeInteger(count) && count > 0 && ttlMs > 0)) return undefined;
    const computation = undefined;
    const update =
      change === 'TAKE_SLOT' ? { computation, ttlMs, slots: count } : { computation, ttlMs, tokens: count };
    return { lease: newLeaseId(), ignoreLease: false, update };
  }

  if ((change === 'SET' && ttlMs === 0) || !Object.hasOwn(COMPUTATIONS, change)) return undefined;
  const lease = ttlMs === 0 ? NO_LEASE : newLeaseId(ttlMs);
  const computation = COMPUTATIONS[change];
  if (change !== 'BOUNDED_INCREMENT') return { lease, ignoreLease: false, update: { computation, ttlMs } };
  const bounds = parseBounds(request);
  return bounds && { lease, ignoreLease: false, update: { computation, ttlMs, bounds } };
}
