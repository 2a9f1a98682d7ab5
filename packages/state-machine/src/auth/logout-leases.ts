/**
 * Recognises the leases that keep a logged-out token refused (logouts.ts in @quorate/server).
 *
 * Such a lease must be recognised even after a deletion of a range has taken its key. So each logout has two leases
 * without a user, whose ids differ by a fixed pattern that no other pair of ids has by chance.
 */
import type { Key, LeaseId, LeaseInfo } from '../model/types.js';

export const LOGOUTS_PREFIX = 'quorate/logouts/';
export const LOGOUT_REFUSAL = 'this lease records a logout, and revoking it would let that login work again';
const TWIN_PATTERN = 0x2b7e151628aed2a6n;

interface LeaseReader {
  lease(lease: LeaseId): LeaseInfo | undefined;
  leaseKeys(lease: LeaseId): readonly Key[];
  leaseKeyCount(lease: LeaseId): number;
}

export function twinOf(lease: LeaseId): LeaseId {
  return lease ^ TWIN_PATTERN;
}

export function isLogoutLease(store: LeaseReader, lease: LeaseId): boolean {
  const hasNoUser = (id: LeaseId): boolean => {
    const info = store.lease(id);
    return info !== undefined && info.user === undefined;
  };
  if (!hasNoUser(lease)) return false;
  if (hasNoUser(twinOf(lease))) return true;
  return store.leaseKeyCount(lease) === 1 && store.leaseKeys(lease)[0]?.startsWith(LOGOUTS_PREFIX) === true;
}
