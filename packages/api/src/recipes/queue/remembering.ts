/** The leases of a queue's `done` keys. */
import type { BasicStore } from '../../store/basic-store.js';
import { Memory } from '../../store/memory.js';
import { op } from '../../store/operations.js';
import { commit } from '../reserve.js';
import { firstOf } from '../results.js';
import { newToken } from './adding.js';
import type { QueueKeys } from './keys.js';

/** A granted lease stands still while the store is closed. The lease of a key with `ttlMs` follows the date, so the ids share such a one. */
export function memoryOf(store: BasicStore, keys: QueueKeys, rememberMs: number): Memory {
  const grant = async (ttlMs: number): Promise<bigint> => {
    const key = `${keys.own}remembered/${newToken(store)}`;
    const { results } = await commit(store, [], [op.put(key, '', { ttlMs }), op.get(key)]);
    return firstOf(results[1])?.lease as bigint;
  };
  return new Memory(grant, store.clock, rememberMs);
}
