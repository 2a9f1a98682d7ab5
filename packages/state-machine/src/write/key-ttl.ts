/** Grants and renews the lease that implements a key's time to live. */
import type { Keyspace } from '../keyspace/keyspace.js';
import { keyTtlLease, LEASES_MAX } from '../keyspace/leases.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { SINCE } from '../model/features.js';
import {
  type Key,
  type LeaseId,
  type LeaseInfo,
  NO_LEASE,
  type PutOperation,
  type PutUpdate,
  type StoreErrorCode,
} from '../model/types.js';

/** Undo record for a lease that the command granted or renewed. */
export interface LeaseUndo {
  readonly lease: LeaseId;
  readonly before: LeaseInfo | undefined;
}

/** Returns an error code unless a command may grant `lease` as the last of `grants` new leases. */
export function checkLeaseGrant(
  { leases }: Keyspace,
  lease: LeaseId,
  grants: number,
  clusterVersion: number,
): StoreErrorCode | undefined {
  if (leases.has(lease)) return 'lease-exists';
  return clusterVersion < SINCE.lightKeyLeases && leases.size + grants > LEASES_MAX ? 'no-space' : undefined;
}

/**
 * Returns the lease of a key after a put with an update. For a new time to live, the key's current lease is renewed if
 * it is a TTL lease with no other keys. Otherwise the key gets a lease with the id given in the operation. It always
 * does with `isShared`, which says that another put of the transaction gives that id too.
 *
 * `head` must be what tree.locate() has just returned for the key. The tree is at that position afterwards too.
 */
export function updatedLease(
  keyspace: Keyspace,
  { key, lease }: PutOperation,
  { computation, ttlMs }: PutUpdate,
  head: Version,
  keyTimeMs: number,
  undo?: LeaseUndo[],
  isShared: boolean = false,
): LeaseId {
  const { leases, record } = keyspace;
  const exists = head !== NO_VERSION && !isTombstone(head);
  if (exists) record.read(head);
  const present = exists ? record.lease : NO_LEASE;
  if ((exists && computation !== undefined) || ttlMs === 0) return present;

  const before = present === NO_LEASE ? undefined : leases.get(present);
  if (!isShared && before?.ttlMs !== undefined && isOnlyLiveKey(keyspace, key, present)) {
    undo?.push({ lease: present, before });
    leases.renew(keyTtlLease(present, ttlMs, keyTimeMs));
    return present;
  }

  // An earlier put in this transaction may already have granted the lease.
  if (leases.has(lease)) return lease;
  undo?.push({ lease, before: undefined });
  leases.grant(keyTtlLease(lease, ttlMs, keyTimeMs));
  return lease;
}

/** Returns true if `key`, which the lease holds, is its only live key. */
function isOnlyLiveKey(keyspace: Keyspace, key: Key, lease: LeaseId): boolean {
  if (keyspace.leases.attachedKeyCount(lease) === 1) return true;
  const isShared = keyspace.holdsLiveKey(lease, key);
  // The search may have invalidated the tree's saved position.
  keyspace.tree.locate(key);
  return !isShared;
}
