/** Applies changes to users and roles. Validation errors and their precedence match etcd's. */
import { unreachable } from '../bytes/bytes.js';
import {
  type AuthChange,
  type AuthErrorCode,
  type AuthState,
  type Permission,
  ROOT,
  type Role,
  type User,
} from '../model/auth-types.js';
import { clusterPermissionOf } from './cluster-permissions.js';

/** Returns the state after the change, or an error code. Returns the same object if the change has no effect. */
export function applyAuthChange(state: AuthState, change: AuthChange): AuthState | AuthErrorCode {
  switch (change.change) {
    case 'enable':
      return enableAuth(state, change.tokenKey);
    case 'disable':
      return state.isEnabled ? nextState(state, { isEnabled: false }) : state;
    case 'rotate-key':
      return state.isEnabled ? nextState(state, { tokenKey: Uint8Array.from(change.tokenKey) }) : 'auth-invalid';
    case 'add-user':
      return addUser(state, change.user, change.passwordHash);
    case 'delete-user':
      if (state.isEnabled && change.user === ROOT) return 'auth-invalid';
      return withUser(state, change.user, () => undefined);
    case 'change-password':
      return withUser(state, change.user, (user) =>
        // As in etcd, ignore a password change for a user who was created without a password.
        user.passwordHash === ''
          ? user
          : { ...user, passwordHash: change.passwordHash, passwordRevision: state.revision + 1 },
      );
    case 'grant-role':
      return grantRole(state, change.user, change.role);
    case 'revoke-role':
      return revokeRole(state, change.user, change.role);
    case 'add-role':
      if (change.role === '') return 'role-empty';
      if (state.roles.has(change.role)) return 'role-exists';
      return nextState(state, { roles: new Map(state.roles).set(change.role, { name: change.role, permissions: [] }) });
    case 'delete-role':
      return deleteRole(state, change.role);
    case 'grant-permission':
      return isNonEmptyRange(change) ? grantPermission(state, change) : 'auth-invalid';
    case 'grant-cluster-permission':
      return clusterPermissionOf(change) === undefined ? 'auth-invalid' : grantPermission(state, change);
    case 'revoke-permission':
      return withRole(state, change.role, ({ permissions }) => {
        const left = permissions.filter((permission) => !isSameRange(permission, change));
        return left.length === permissions.length ? 'permission-not-granted' : left;
      });
    default:
      return unreachable(change);
  }
}

function nextState(state: AuthState, changes: Partial<AuthState>): AuthState {
  return { ...state, ...changes, revision: state.revision + 1 };
}

function enableAuth(state: AuthState, tokenKey: Uint8Array): AuthState | AuthErrorCode {
  if (state.isEnabled) return state;
  const root = state.users.get(ROOT);
  if (root === undefined) return 'root-user-missing';
  if (!root.roles.includes(ROOT)) return 'root-role-missing';
  return { ...state, isEnabled: true, tokenKey: Uint8Array.from(tokenKey) };
}

function addUser(state: AuthState, name: string, passwordHash: string): AuthState | AuthErrorCode {
  if (name === '') return 'user-empty';
  if (state.users.has(name)) return 'user-exists';
  const user = { name, passwordHash, passwordRevision: state.revision + 1, roles: [] };
  return nextState(state, { users: new Map(state.users).set(name, user) });
}

function withUser(
  state: AuthState,
  name: string,
  change: (user: User) => User | undefined | AuthErrorCode,
): AuthState | AuthErrorCode {
  const user = state.users.get(name);
  if (user === undefined) return 'user-not-found';
  const after = change(user);
  if (typeof after === 'string') return after;
  const users = new Map(state.users);
  if (after === undefined) users.delete(name);
  else users.set(name, after);
  return nextState(state, { users });
}

function grantRole(state: AuthState, name: string, role: string): AuthState | AuthErrorCode {
  const user = state.users.get(name);
  if (user === undefined) return 'user-not-found';
  if (role !== ROOT && !state.roles.has(role)) return 'role-not-found';
  if (user.roles.includes(role)) return state;
  return withUser(state, name, () => ({ ...user, roles: [...user.roles, role].toSorted() }));
}

function revokeRole(state: AuthState, name: string, role: string): AuthState | AuthErrorCode {
  if (state.isEnabled && name === ROOT && role === ROOT) return 'auth-invalid';
  return withUser(state, name, (user) =>
    user.roles.includes(role) ? { ...user, roles: user.roles.filter((one) => one !== role) } : 'role-not-granted',
  );
}

/** Deletes a role and revokes it from all users. */
function deleteRole(state: AuthState, name: string): AuthState | AuthErrorCode {
  if (state.isEnabled && name === ROOT) return 'auth-invalid';
  if (!state.roles.has(name)) return 'role-not-found';
  const roles = new Map(state.roles);
  roles.delete(name);
  const users = new Map(state.users);
  for (const user of state.users.values()) {
    if (user.roles.includes(name)) {
      users.set(user.name, { ...user, roles: user.roles.filter((role) => role !== name) });
    }
  }
  return nextState(state, { roles, users });
}

/**
 * Grants a permission to a role. If the role already has a permission on exactly this range, the new permission
 * replaces it.
 */
function grantPermission(
  state: AuthState,
  { role, type, key, rangeEnd }: Permission & { readonly role: string },
): AuthState | AuthErrorCode {
  const granted: Permission = { type, key, rangeEnd };
  const before = state.roles.get(role)?.permissions.find((permission) => isSameRange(permission, granted));
  if (before?.type === type) return state;
  return withRole(state, role, ({ permissions }) =>
    [...permissions.filter((permission) => permission !== before), granted].toSorted(comparePermissions),
  );
}

function withRole(
  state: AuthState,
  name: string,
  change: (role: Role) => readonly Permission[] | AuthErrorCode,
): AuthState | AuthErrorCode {
  const role = state.roles.get(name);
  if (role === undefined) return 'role-not-found';
  const permissions = change(role);
  if (typeof permissions === 'string') return permissions;
  return nextState(state, { roles: new Map(state.roles).set(name, { name, permissions }) });
}

type Bounds = Pick<Permission, 'key' | 'rangeEnd'>;

function isNonEmptyRange({ key, rangeEnd }: Bounds): boolean {
  return key !== '' && (rangeEnd === undefined || rangeEnd === '\0' || key < rangeEnd);
}

export function isSameRange(one: Bounds, other: Bounds): boolean {
  return one.key === other.key && one.rangeEnd === other.rangeEnd;
}

export function comparePermissions(one: Bounds, other: Bounds): number {
  if (one.key !== other.key) return one.key < other.key ? -1 : 1;
  const [end, otherEnd] = [one.rangeEnd ?? '', other.rangeEnd ?? ''];
  return end === otherEnd ? 0 : end < otherEnd ? -1 : 1;
}
