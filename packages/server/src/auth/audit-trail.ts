/** Writes the audit lines of one request, for every protocol. */
import type { Audit, AuditEntry, Release } from './audit.js';
import { type AuditFields, TEXT_MAX } from './audit-about.js';
import { type Callers, fromStoredName, parseBasicAuth, type Requester } from './callers.js';

type AuditIdentity = Pick<AuditEntry, 'user' | 'claimedUser'>;
export type LineDetails = Pick<AuditEntry, 'about' | 'revision' | 'succeeded' | 'nestedSucceeded'>;

export interface AuditTrail {
  record(outcome: string, details?: LineDetails, isRefusal?: boolean): void;
  /** See Audit.reserve(). A write without fields needs no capacity. */
  reserve(fields: AuditFields | undefined, requestBytes: number): Release | Promise<Release | undefined> | undefined;
}

export function auditTrail(
  audit: Audit,
  call: string,
  { address = '' }: Requester,
  identity: () => AuditIdentity,
): AuditTrail {
  return {
    record: (outcome, { about, ...result } = {}, isRefusal = false) =>
      audit.record({ ...identity(), address, call, about, outcome: outcome.slice(0, TEXT_MAX), ...result }, isRefusal),
    reserve: (fields, requestBytes) => (fields && audit.reserve ? audit.reserve(fields, requestBytes) : () => {}),
  };
}

/**
 * Identifies a caller before the call runs, because the call may invalidate the caller's credentials. The returned
 * function gives the audit fields. It identifies an unknown caller again, whose password may have been verified
 * meanwhile, and remembers the first user it finds.
 */
export function auditIdentityOf(callers: Callers | undefined, sender: Requester): () => AuditIdentity {
  let caller = callers?.identify(sender);
  return () => {
    if (typeof caller !== 'object') caller = callers?.identify(sender);
    if (caller !== 'unchecked') return { user: typeof caller === 'object' ? fromStoredName(caller.user) : undefined };
    const name = parseBasicAuth(sender.authorization ?? '')?.name ?? '';
    // Do not log an unknown user name: it may be a password or token sent in the wrong field.
    return { user: undefined, claimedUser: callers?.hasUser(name) ? name.slice(0, TEXT_MAX) : undefined };
  };
}
