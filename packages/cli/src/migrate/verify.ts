/** Counts and hashes a cluster's keys, values and leases in key order, so that two clusters can be compared. */
import { createHash } from 'node:crypto';
import type { ClientStore } from '@quorate/client';
import { isProgressMarker } from './target.js';

export interface StoreDigest {
  readonly keys: number;
  /** SHA-256 of keys, values and leases, in hexadecimal. */
  readonly hash: string;
}

/** Counts and hashes the cluster's keys at the given revision, by default the latest. */
export async function computeDigest(store: ClientStore, revision?: number): Promise<StoreDigest> {
  const digest = createHash('sha256');
  const numbers = Buffer.alloc(16);
  let keys = 0;
  for await (const keyValue of store.kv.scan(revision === undefined ? {} : { revision })) {
    if (isProgressMarker(keyValue)) continue;
    const { key, value, lease } = keyValue;
    numbers.writeUInt32BE(key.length, 0);
    numbers.writeUInt32BE(value.length, 4);
    numbers.writeBigInt64BE(lease, 8);
    digest.update(numbers).update(key).update(value);
    keys += 1;
  }
  return { keys, hash: digest.digest('hex') };
}
