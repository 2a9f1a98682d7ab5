/** Leases that expire by the wall clock. A granted lease would not count down while the store is closed. */
import type { Condition } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';
import { op } from '../../store/operations.js';
import { SharedLeases } from '../../store/shared-leases.js';
import { commit } from '../reserve.js';
import { firstKeyValueOf } from '../results.js';
import { newToken } from './adding.js';
import type { QueueKeys } from './keys.js';

/** Puts a key with `ttlMs`, and returns its lease. Returns 0 if a condition is false. */
export async function expiringLease(
  store: BasicStore,
  key: string,
  ttlMs: number,
  conditions: readonly Condition[] = [],
): Promise<bigint> {
  const { results } = await commit(store, conditions, [op.put(key, '', { ttlMs }), op.get(key)]);
  return firstKeyValueOf(results[1])?.lease ?? 0n;
}

/** Returns the leases of a queue's `done` keys. */
export function doneLeasesOf(store: BasicStore, keys: QueueKeys, rememberMs: number): SharedLeases {
  const grant = (ttlMs: number): Promise<bigint> =>
    expiringLease(store, `${keys.internalPrefix}remembered/${newToken(store)}`, ttlMs);
  return new SharedLeases(grant, store.clock, rememberMs);
}
