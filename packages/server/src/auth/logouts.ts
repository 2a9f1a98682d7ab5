/**
 * The tokens whose users have logged out. Each has an empty key in the store until the token would have expired, so
 * every member refuses the token, also after a restart. The key is named after a digest: only a holder of the token can
 * compute the name, and the name does not reveal the token.
 *
 * The key's lease has an id from the same digest, and counts too. So a deletion of a range of keys revives no token.
 * Nobody may revoke that lease.
 */
import { createHash } from 'node:crypto';
import type { LeaseId, StateMachine } from '@quorate/state-machine';
import { LOGOUTS_PREFIX } from '@quorate/state-machine/auth/logout-leases';
import { TokenMap } from './token-map.js';

export interface LogoutRecord {
  readonly key: string;
  readonly lease: LeaseId;
}

/** Returns what marks the token's logout. The digest omits the signature, which has several valid encodings. */
export function logoutRecordOf(token: string): LogoutRecord {
  const signedPart = token.slice(0, token.lastIndexOf('.'));
  const digest = createHash('sha256').update(signedPart).digest();
  // A lease's id is a positive 64-bit integer with a sign.
  return { key: LOGOUTS_PREFIX + digest.toString('hex'), lease: (digest.readBigUInt64BE() >> 1n) | 1n };
}

interface Lookup extends LogoutRecord {
  /** The store's revision at the last lookup that found no logout. */
  absentAt: number;
}

export class Logouts {
  /** Cached lookups, because a digest takes longer than most reads. */
  readonly #lookups = new TokenMap<Lookup>();

  has(store: Pick<StateMachine, 'revision' | 'get' | 'lease'>, token: string): boolean {
    let lookup = this.#lookups.get(token);
    if (lookup === undefined) {
      lookup = { ...logoutRecordOf(token), absentAt: 0 };
      this.#lookups.set(token, lookup);
    }

    if (lookup.absentAt === store.revision) return false;
    if (store.get(lookup.key) !== undefined) return true;
    // Only a member's own lease counts. A thief could otherwise fake a logout with a short lease, and return after it.
    const lease = store.lease(lookup.lease);
    if (lease !== undefined && lease.user === undefined) return true;
    lookup.absentAt = store.revision;
    return false;
  }
}
