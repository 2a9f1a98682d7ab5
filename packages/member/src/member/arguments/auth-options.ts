/** Validates the `auth` option of open(). Error messages omit any value that may contain a password. */

import type { Bytes } from '@quorate/api';
import type { PermissionType } from '@quorate/state-machine';
import { clusterPermissionOf } from '@quorate/state-machine/auth/cluster-permissions';
import { type Check, checks, isObject } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';

/** One key, or a range of them. */
export type AuthKeys =
  | { readonly key: Bytes }
  | { readonly prefix: Bytes }
  | { readonly from: Bytes; readonly to?: Bytes };

export interface AuthRole {
  readonly name: string;
  readonly permissions: readonly (AuthKeys & { readonly access: PermissionType })[];
}

export interface AuthUser {
  readonly name: string;
  /**
   * If omitted, an existing user keeps the current password, and a new user can authenticate only with a client
   * certificate.
   */
  readonly password?: string | undefined;
  /** The user's roles. Each must be `root` or be declared in `AuthOptions.roles`. */
  readonly roles?: readonly string[] | undefined;
}

export interface AuthOptions {
  /** Password of the user `root`, who gets the role `root`. */
  readonly rootPassword: string;
  readonly roles?: readonly AuthRole[] | undefined;
  /** Users other than `root`. */
  readonly users?: readonly AuthUser[] | undefined;
}

function secretCheck<T>(allowed: string, isOf: (value: unknown) => boolean, check: Check<T>): Check<T> {
  return (name, value) => {
    if (!isOf(value)) throw invalid(`${name} must be ${allowed}`);
    return check(name, value);
  };
}

const NON_EMPTY_DESCRIPTION = 'a non-empty string';
const isNonEmpty = (value: unknown): boolean => typeof value === 'string' && value !== '';
const nonEmptyString = checks.kind<string>(NON_EMPTY_DESCRIPTION, isNonEmpty);
const password = secretCheck(NON_EMPTY_DESCRIPTION, isNonEmpty, nonEmptyString);
const keyCopy = checks.optional((name, value): Buffer => Buffer.from(checks.textOrBytes(name, value)));

const permissionFields = checks.record<{
  access: PermissionType;
  key?: Buffer;
  prefix?: Buffer;
  from?: Buffer;
  to?: Buffer;
}>({
  access: checks.oneOf('read', 'write', 'readwrite'),
  key: keyCopy,
  prefix: keyCopy,
  from: keyCopy,
  to: keyCopy,
});

const permission: Check<AuthRole['permissions'][number]> = (name, value) => {
  const checked = permissionFields(name, value);
  const { key, prefix, from, to } = checked;
  if ([key, prefix, from].filter((one) => one !== undefined).length !== 1) {
    throw invalid(`${name} must have exactly one of "key", "prefix" and "from"`);
  }
  if (key?.length === 0) throw invalid(`${name}.key is empty`);
  const isOfCluster = clusterPermissionOf({ key: from?.toString() ?? '', rangeEnd: to?.toString() }) !== undefined;
  if (to !== undefined && !isOfCluster && (from === undefined || from.compare(to) >= 0)) {
    throw invalid(`${name}: "to" requires "from" and must be greater than "from"`);
  }
  return checked as AuthRole['permissions'][number];
};

const role = checks.record<AuthRole>({
  name: nonEmptyString,
  permissions: checks.listOf(permission, 'a list of permissions'),
});
const user = checks.record<AuthUser>({
  name: nonEmptyString,
  password: checks.optional(password),
  roles: checks.optional(checks.listOf(nonEmptyString, 'a list of names')),
});
const USERS_DESCRIPTION = 'a list of { name, password, roles }';
const fields = checks.record<AuthOptions>({
  rootPassword: password,
  roles: checks.optional(checks.listOf(role, 'a list of { name, permissions }')),
  users: checks.optional(
    secretCheck(
      USERS_DESCRIPTION,
      (value) => Array.isArray(value) && value.every(isObject),
      checks.listOf(user, USERS_DESCRIPTION),
    ),
  ),
});

export const authOptions: Check<AuthOptions> = secretCheck('an object with rootPassword', isObject, (name, value) => {
  const checked = fields(name, value);
  const { roles = [], users = [] } = checked;
  if (new Set(['root', ...users.map((one) => one.name)]).size <= users.length) {
    throw invalid(`${name}.users must not contain duplicate names or "root" (use "rootPassword" to set up root)`);
  }
  if (new Set(roles.map((one) => one.name)).size < roles.length) {
    throw invalid(`${name}.roles contains a duplicate name`);
  }
  const declared = checks.listOf(checks.oneOf('root', ...roles.map((one) => one.name)), 'a list of names');
  for (const [at, one] of users.entries()) declared(`${name}.users[${at}].roles`, one.roles ?? []);
  return checked;
});
