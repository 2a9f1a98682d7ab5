/**
 * The calls about users and roles. A caller without the root role sees only itself and its own roles, as in etcd's API.
 */
import type { BytesArgument, JsonBytes } from './common.js';
import type { NamesRequest, Paged } from './work.js';

/**
 * Access to some keys. A `range` without `end` reaches to the last key. With the shape `cluster`, `key` is a name such
 * as `backup`.
 */
export interface Permission {
  readonly type: 'read' | 'write' | 'readwrite';
  readonly shape: 'all' | 'key' | 'prefix' | 'range' | 'cluster';
  readonly key: JsonBytes;
  readonly end?: JsonBytes | undefined;
}

/** The first permissions of a list. */
export interface Permissions {
  readonly first: readonly Permission[];
  readonly count: number;
}

export interface User {
  readonly name: JsonBytes;
  readonly roles: readonly JsonBytes[];
  readonly isRoot: boolean;
  /** The permissions of all roles together, merged. */
  readonly permissions: Permissions;
}

export interface Role {
  readonly name: JsonBytes;
  readonly isRoot: boolean;
  readonly permissions: Permissions;
}

export type Action = 'read' | 'write' | 'administer';

export interface AccessVerdict {
  readonly isAllowed: boolean;
  /** The roles that each allow the request. */
  readonly roles: readonly JsonBytes[];
  /** Whether no role is enough by itself. `roles` then lists roles that allow the request together. */
  readonly isJoint: boolean;
}

export type UsersCalls = {
  users: { request: NamesRequest; response: Paged<User> & { isEnabled: boolean; seesAll: boolean; hasRoot: boolean } };
  user: { request: { name: BytesArgument }; response: User };
  roles: { request: NamesRequest; response: Paged<Role> };
  role: { request: { name: BytesArgument }; response: Role };
  /** Checks a user's permission for a request, as if authentication were enabled. `administer` needs no key. */
  'user/may': {
    request: { user: BytesArgument; action: Action; key: BytesArgument; isPrefix: boolean };
    response: AccessVerdict;
  };
};
