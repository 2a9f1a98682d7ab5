/** `member.auth`: manages the cluster's users and roles from within a member's process. */

import { randomBytes } from 'node:crypto';
import type { Kv } from '@quorate/api';
import { StoreError } from '@quorate/api';
import { hashPassword, PasswordsBusyError } from '@quorate/io/passwords';
import type { AuthChange, AuthState, KeyRange, PermissionType, Response } from '@quorate/state-machine';
import { grantOf } from '@quorate/state-machine/auth/cluster-permissions';
import { checks } from '@quorate/store/arguments';
import { addCallerStacks, invalid } from '@quorate/store/common';
import type { AuthKeys } from '../member/arguments/auth-options.js';
import { type BareMember } from '../member/interface/api.js';
import { promiseCallback } from '../member/interface/member-errors.js';
import { boundsOf, expectResponse, toKey } from '../member/key-value.js';
import { privilegedExecutor, servedExecutor } from '../member/privileged-executor.js';
import { UserExecutor } from '../member/user-executor.js';
import type { CallRetrier } from './call-retrier.js';
import { kvThrough } from './kv-through.js';

const TOKEN_KEY_BYTES = 32;

export interface AuthPermission {
  readonly access: PermissionType;
  readonly key: Buffer;
  /**
   * Exclusive end of the key range. An empty value selects only `key`. A single zero byte selects all keys from `key`
   * onwards.
   */
  readonly rangeEnd: Buffer;
}

const access = checks.oneOf<PermissionType>('read', 'write', 'readwrite');

/**
 * The in-process equivalent of `client.auth`. The member's own process has full access, so no credentials are needed.
 */
export class MemberAuth {
  static {
    addCallerStacks(MemberAuth.prototype);
  }

  readonly #member: BareMember;
  readonly #retrier: CallRetrier | undefined;

  constructor(member: BareMember, repeated?: CallRetrier) {
    this.#member = member;
    this.#retrier = repeated;
  }

  /** Returns a Kv restricted to this user's permissions while authentication is enabled. */
  kvOf(user: string): Kv {
    const executor = servedExecutor(this.#member.executor);
    const options = { repeated: this.#retrier, haltError: () => executor.haltError };
    return kvThrough(new UserExecutor(executor, { user: nameOf('user', user), revision: undefined }), options);
  }

  /** Returns whether authentication is enabled, and the revision of the users and roles. */
  async status(): Promise<{ readonly enabled: boolean; readonly revision: number }> {
    const { isEnabled, revision } = await this.#readAuthState();
    return { enabled: isEnabled, revision };
  }

  /**
   * Enables authentication, so that network clients must authenticate as a user. The user `root` must exist and have
   * the role `root`.
   */
  enable(): Promise<void> {
    return this.#change({ change: 'enable', tokenKey: randomBytes(TOKEN_KEY_BYTES) });
  }

  /** Disables authentication, which gives every client full access. Users and roles are kept. */
  disable(): Promise<void> {
    return this.#change({ change: 'disable' });
  }

  /** Adds a user. Without a password, the user can authenticate only with a client certificate. */
  async addUser(name: string, password?: string): Promise<void> {
    const user = nameOf('name', name);
    const passwordHash = password === undefined ? '' : await hashOf(password);
    await this.#change({ change: 'add-user', user, passwordHash });
  }

  /**
   * Deletes a user and invalidates the user's tokens. The user `root` cannot be deleted while authentication is
   * enabled.
   */
  async deleteUser(name: string): Promise<void> {
    await this.#change({ change: 'delete-user', user: nameOf('name', name) });
  }

  /**
   * Sets a user's password and invalidates the user's tokens. Rejects for a user who was added without a password.
   */
  async changePassword(name: string, password: string): Promise<void> {
    const user = nameOf('name', name);
    if ((await this.#readAuthState()).users.get(user)?.passwordHash === '') {
      throw invalid('the user was added without a password, and cannot get one: add a new user instead');
    }
    await this.#change({ change: 'change-password', user, passwordHash: await hashOf(password) });
  }

  /** Returns the names of all users. */
  async users(): Promise<readonly string[]> {
    return namesOf((await this.#readAuthState()).users.keys());
  }

  /** Returns the names of a user's roles. */
  async rolesOf(user: string): Promise<readonly string[]> {
    const name = nameOf('user', user);
    const found = (await this.#readAuthState()).users.get(name);
    if (found === undefined) throw invalid('user name not found');
    return namesOf(found.roles);
  }

  /** Grants a role to a user. The role must exist, unless it is `root`. */
  async grantRole(user: string, role: string): Promise<void> {
    await this.#change({ change: 'grant-role', user: nameOf('user', user), role: nameOf('role', role) });
  }

  /** Revokes a role from a user. Rejects if the user does not have the role. */
  async revokeRole(user: string, role: string): Promise<void> {
    await this.#change({ change: 'revoke-role', user: nameOf('user', user), role: nameOf('role', role) });
  }

  /** Creates a role without permissions. Rejects if the role exists. */
  async addRole(name: string): Promise<void> {
    await this.#change({ change: 'add-role', role: nameOf('name', name) });
  }

  /** Deletes a role and revokes it from all users. */
  async deleteRole(name: string): Promise<void> {
    await this.#change({ change: 'delete-role', role: nameOf('name', name) });
  }

  /** Returns the names of all roles. */
  async roles(): Promise<readonly string[]> {
    return namesOf((await this.#readAuthState()).roles.keys());
  }

  /** Returns a role's permissions. */
  async permissionsOf(role: string): Promise<readonly AuthPermission[]> {
    const name = nameOf('role', role);
    const found = (await this.#readAuthState()).roles.get(name);
    if (found === undefined) throw invalid('role name not found');
    return found.permissions.map(({ type, key, rangeEnd = '' }) => ({
      access: type,
      key: Buffer.from(key, 'latin1'),
      rangeEnd: Buffer.from(rangeEnd, 'latin1'),
    }));
  }

  /**
   * Grants a role access to keys: `grantPermission('writer', 'readwrite', { prefix: 'jobs/' })`.
   * Replaces an earlier grant for the same keys. `{ from: 'quorate:backup', to: 'quorate:backup' }` grants the
   * permission `backup`, and `quorate:monitor` likewise.
   */
  async grantPermission(role: string, kind: PermissionType, keys: AuthKeys): Promise<void> {
    const type = access('kind', kind);
    await this.#change(grantOf(nameOf('role', role), { type, ...rangeOf(keys) }));
  }

  /** Revokes a permission. `keys` must match the keys passed to grantPermission(). */
  async revokePermission(role: string, keys: AuthKeys): Promise<void> {
    await this.#change({ change: 'revoke-permission', role: nameOf('role', role), ...rangeOf(keys) });
  }

  async #readAuthState(): Promise<AuthState> {
    const executor = servedExecutor(this.#member.executor);
    await new Promise<undefined>((resolve, reject) =>
      executor.read('linearizable', promiseCallback(resolve, reject, executor)),
    );
    return executor.rights().auth;
  }

  async #change(change: AuthChange): Promise<void> {
    const executor = privilegedExecutor(this.#member.executor);
    const command = { operation: { kind: 'auth', ...change }, limits: undefined } as const;
    const response = await new Promise<Response>((resolve, reject) =>
      executor.execute(command, promiseCallback(resolve, reject, servedExecutor(this.#member.executor))),
    );
    expectResponse(response, 'auth');
  }
}

function nameOf(argument: string, given: string): string {
  return Buffer.from(checks.text(argument, given), 'utf8').toString('latin1');
}

/** Hashes a password. Error messages omit the invalid value, which may be a secret. */
async function hashOf(password: unknown): Promise<string> {
  if (typeof password !== 'string' || password === '') {
    throw invalid('password must be a non-empty string');
  }
  try {
    return await hashPassword(password);
  } catch (error) {
    if (!(error instanceof PasswordsBusyError)) throw error;
    throw new StoreError('busy', 'rejected', error.message, { cause: error });
  }
}

function namesOf(names: Iterable<string>): readonly string[] {
  return [...names].toSorted().map((name) => Buffer.from(name, 'latin1').toString());
}

export function rangeOf(keys: AuthKeys): KeyRange {
  return 'key' in keys ? { key: toKey('key', keys.key), rangeEnd: undefined } : boundsOf(keys);
}
