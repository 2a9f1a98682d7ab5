/** `client.auth`: etcd's Auth service. */

import { Buffer } from 'node:buffer';
import { type Permission as PermissionMessage, type PermissionType, SERVICES } from '@quorate/proto';
import type { SelectingKeys } from '@quorate/store/arguments';
import { checks, rangeOfKeys } from '@quorate/store/arguments';
import type { ClientCallOptions } from './arguments/options.js';
import { CALL_CHECKS } from './arguments/options.js';
import type { Calls } from './calls/calls.js';

/** `read`, `write`, or both. */
export type Access = 'read' | 'write' | 'readwrite';

export interface Permission {
  readonly access: Access;
  /** First key of the range, or the key itself for a single-key permission. */
  readonly key: Buffer;
  /** The first key after the range. Empty for a single key; a single zero byte means that the range has no end. */
  readonly rangeEnd: Buffer;
}

export interface AuthStatus {
  readonly enabled: boolean;
  /** Revision of the auth configuration: starts at 1 and increases with each change to users or roles. */
  readonly revision: number;
}

const METHODS = SERVICES['etcdserverpb.Auth'];
const PERMISSION_TYPES: Readonly<Record<Access, PermissionType>> = {
  read: 'READ',
  write: 'WRITE',
  readwrite: 'READWRITE',
};
const access = checks.oneOf<Access>('read', 'write', 'readwrite');

function permissionOf({ permType, key, rangeEnd }: PermissionMessage): Permission {
  const found = (Object.keys(PERMISSION_TYPES) as Access[]).find((one) => PERMISSION_TYPES[one] === permType);
  return { access: found ?? 'read', key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) };
}

/** Manages users, roles and permissions. Once authentication is enabled, these calls require the `root` role. */
export class Auth {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Returns whether authentication is enabled, and the revision of the users and roles. */
  async status(options?: ClientCallOptions): Promise<AuthStatus> {
    const validated = checks.optionsOf('status', options, CALL_CHECKS);
    const { enabled, authRevision } = await this.#calls.call(METHODS.AuthStatus, {}, validated);
    return { enabled, revision: authRevision };
  }

  /**
   * Enables authentication, so that later calls need an authorized user. The user `root` must exist and have the role
   * `root`.
   */
  async enable(options?: ClientCallOptions): Promise<void> {
    await this.#calls.call(METHODS.AuthEnable, {}, checks.optionsOf('enable', options, CALL_CHECKS));
  }

  /** Disables authentication, which gives every client full access. Users and roles are kept. */
  async disable(options?: ClientCallOptions): Promise<void> {
    await this.#calls.call(METHODS.AuthDisable, {}, checks.optionsOf('disable', options, CALL_CHECKS));
  }

  /** Creates a user. A user without a password can authenticate only with a client certificate. */
  async addUser(name: string, password?: string, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('addUser', options, CALL_CHECKS);
    const request = {
      name: checks.text('name', name),
      password: password === undefined ? '' : checkPassword(password),
    };
    await this.#calls.call(METHODS.UserAdd, { ...request, options: { noPassword: password === undefined } }, validated);
  }

  /**
   * Deletes a user and invalidates the user's tokens. The user `root` cannot be deleted while authentication is
   * enabled.
   */
  async deleteUser(name: string, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('deleteUser', options, CALL_CHECKS);
    await this.#calls.call(METHODS.UserDelete, { name: checks.text('name', name) }, validated);
  }

  /**
   * Sets a user's password and invalidates the user's tokens. Has no effect on a user who was added without a password.
   */
  async changePassword(name: string, password: string, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('changePassword', options, CALL_CHECKS);
    const request = { name: checks.text('name', name), password: checkPassword(password) };
    await this.#calls.call(METHODS.UserChangePassword, request, validated);
  }

  /** Returns the names of all users. */
  async users(options?: ClientCallOptions): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.UserList, {}, checks.optionsOf('users', options, CALL_CHECKS))).users;
  }

  /** Returns a user's roles. Users do not need the `root` role to list their own roles. */
  async rolesOf(user: string, options?: ClientCallOptions): Promise<readonly string[]> {
    const validated = checks.optionsOf('rolesOf', options, CALL_CHECKS);
    return (await this.#calls.call(METHODS.UserGet, { name: checks.text('user', user) }, validated)).roles;
  }

  /** Grants a role to a user. The role must exist, unless it is `root`. */
  async grantRole(user: string, role: string, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('grantRole', options, CALL_CHECKS);
    await this.#calls.call(
      METHODS.UserGrantRole,
      { user: checks.text('user', user), role: checks.text('role', role) },
      validated,
    );
  }

  /** Revokes a role from a user. Rejects if the user does not have the role. */
  async revokeRole(user: string, role: string, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('revokeRole', options, CALL_CHECKS);
    await this.#calls.call(
      METHODS.UserRevokeRole,
      { name: checks.text('user', user), role: checks.text('role', role) },
      validated,
    );
  }

  /** Creates a role without permissions. Rejects if the role exists. */
  async addRole(name: string, options?: ClientCallOptions): Promise<void> {
    await this.#calls.call(
      METHODS.RoleAdd,
      { name: checks.text('name', name) },
      checks.optionsOf('addRole', options, CALL_CHECKS),
    );
  }

  /** Deletes a role and revokes it from all users. */
  async deleteRole(name: string, options?: ClientCallOptions): Promise<void> {
    await this.#calls.call(
      METHODS.RoleDelete,
      { role: checks.text('name', name) },
      checks.optionsOf('deleteRole', options, CALL_CHECKS),
    );
  }

  /** Returns the names of all roles. */
  async roles(options?: ClientCallOptions): Promise<readonly string[]> {
    return (await this.#calls.call(METHODS.RoleList, {}, checks.optionsOf('roles', options, CALL_CHECKS))).roles;
  }

  /** Returns a role's permissions. Users do not need the `root` role to inspect their own roles. */
  async permissionsOf(role: string, options?: ClientCallOptions): Promise<readonly Permission[]> {
    const validated = checks.optionsOf('permissionsOf', options, CALL_CHECKS);
    return (await this.#calls.call(METHODS.RoleGet, { role: checks.text('role', role) }, validated)).perm.map(
      permissionOf,
    );
  }

  /**
   * Grants a role access to keys: `grantPermission('writer', 'readwrite', { prefix: 'jobs/' })`. Replaces an earlier
   * grant for the same keys.
   */
  async grantPermission<Given extends SelectingKeys<Given>>(
    role: string,
    kind: Access,
    keys: Given,
    options?: ClientCallOptions,
  ): Promise<void> {
    const validated = checks.optionsOf('grantPermission', options, CALL_CHECKS);
    const perm = { permType: PERMISSION_TYPES[access('kind', kind)], ...rangeOfKeys('grantPermission', keys) };
    await this.#calls.call(METHODS.RoleGrantPermission, { name: checks.text('role', role), perm }, validated);
  }

  /** Revokes a permission. `keys` must match the keys passed to grantPermission(). */
  async revokePermission<Given extends SelectingKeys<Given>>(
    role: string,
    keys: Given,
    options?: ClientCallOptions,
  ): Promise<void> {
    const validated = checks.optionsOf('revokePermission', options, CALL_CHECKS);
    const request = { role: checks.text('role', role), ...rangeOfKeys('revokePermission', keys) };
    await this.#calls.call(METHODS.RoleRevokePermission, request, validated);
  }
}

/** Validates a password without including it in the error message. */
function checkPassword(value: unknown): string {
  return checks.text('password', typeof value === 'string' ? value : undefined);
}
