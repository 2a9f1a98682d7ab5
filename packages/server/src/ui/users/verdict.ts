/** Uses the store's authorizer to check whether a user may do something, and which of the user's roles grant it. */
import type { AccessRequest, AuthState, Key, LeaseKeys, User } from '@quorate/state-machine';
import { Authorizer } from '@quorate/state-machine/auth/authorizer';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import type { AccessVerdict, Action } from '@quorate/ui/protocol/users';
import { jsonKey } from '../common/bytes.js';

/** An empty lease table, because these checks never involve a lease. */
const NO_LEASES: LeaseKeys = { keysOf: () => [], span: () => undefined, ids: () => [] };
/** Maximum number of roles for which a minimal granting set is computed. That work is quadratic. */
const MINIMIZED_ROLES_MAX = 32;

export function accessRequestOf(action: Action, key: Key, isPrefix: boolean): AccessRequest {
  if (action === 'administer') return { kind: 'root' };
  const range = isPrefix ? keyRangeOf(prefixInterval(key)) : { key, rangeEnd: undefined };
  // An empty prefix begins at the first key. A put needs the same permission as a deletion.
  const keys = { ...range, key: range.key || '\0' };
  return action === 'read' ? { kind: 'watch', ...keys } : { kind: 'delete', ...keys, returnPrevious: false };
}

export function verdictOf(auth: AuthState, clusterVersion: number, user: User, access: AccessRequest): AccessVerdict {
  const allow = (roles: readonly string[]): boolean => {
    const state = { ...auth, isEnabled: true, users: new Map([[user.name, { ...user, roles }]]) };
    const authorizer = new Authorizer(state, NO_LEASES, () => clusterVersion);
    return authorizer.refusalOf({ user: user.name, revision: auth.revision }, access) === undefined;
  };

  if (!allow(user.roles)) return { isAllowed: false, roles: [], isJoint: false };
  const enough = user.roles.filter((role) => allow([role]));
  if (enough.length > 0) return { isAllowed: true, roles: enough.map(jsonKey), isJoint: false };

  let needed = user.roles;
  for (const role of needed.length > MINIMIZED_ROLES_MAX ? [] : needed) {
    const others = needed.filter((other) => other !== role);
    if (allow(others)) needed = others;
  }
  return { isAllowed: true, roles: needed.map(jsonKey), isJoint: true };
}
