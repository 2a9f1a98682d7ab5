/** Leases that expire by the wall clock. A granted lease would not count down while the store is closed. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { firstKeyValueOf } from '@quorate/recipes/common/results';
import type { Condition } from '@quorate/store/backend/backend';
import { op } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { SharedLeases } from '@quorate/store/leases/shared-leases';
import type { QueueKeys } from '../common/keys.js';
import { newToken } from './adding.js';

/** Puts a key with `ttlMs`, and returns its lease. Returns 0 if a condition is false. */
export async function expiringLease(
  store: BasicStore,
  key: string,
  ttlMs: number,
  conditions: readonly Condition[] = [],
): Promise<bigint> {
  const { results } = await commitWithReserve(store, conditions, [op.put(key, '', { ttlMs }), op.get(key)]);
  return firstKeyValueOf(results[1])?.lease ?? 0n;
}

/** Returns the leases of a queue's `done` keys. */
export function doneLeasesOf(store: BasicStore, keys: QueueKeys, rememberMs: number): SharedLeases {
  const grant = (ttlMs: number): Promise<bigint> =>
    expiringLease(store, `${keys.internalPrefix}remembered/${newToken(store)}`, ttlMs);
  return new SharedLeases(grant, store.clock, rememberMs);
}
