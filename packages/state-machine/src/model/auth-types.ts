/**
 * Users and roles, as etcd has them. Names are strings with one char per byte, like keys.
 *
 * The store sees only password hashes, never the passwords.
 */

export type PermissionType = 'read' | 'write' | 'readwrite';

/** A permission on a single key or a key range (see KeyRange). */
export interface Permission {
  readonly type: PermissionType;
  readonly key: string;
  readonly rangeEnd: string | undefined;
}

export interface User {
  readonly name: string;
  /** Password hash as text. If it is empty, the user cannot log in with a password. */
  readonly passwordHash: string;
  /**
   * Auth revision at which the password was last set. Tokens include this revision, so changing the password
   * invalidates them.
   */
  readonly passwordRevision: number;
  /** Names of the user's roles, sorted. */
  readonly roles: readonly string[];
}

export interface Role {
  readonly name: string;
  /** Sorted by key, then by rangeEnd. */
  readonly permissions: readonly Permission[];
}

/** Users, roles and auth settings. Treat the object as immutable, because read-only views of the store share it. */
export interface AuthState {
  readonly isEnabled: boolean;
  /** Auth revision: starts at 1 and increases with every change except enabling authentication. */
  readonly revision: number;
  /** Token signing key, replaced by `enable` and `rotate-key`. Empty if authentication has never been enabled. */
  readonly tokenKey: Uint8Array;
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
}

export const FIRST_AUTH_REVISION = 1;

/** The state of a store that never had a user or a role. */
export const NO_AUTH: AuthState = {
  isEnabled: false,
  revision: FIRST_AUTH_REVISION,
  tokenKey: new Uint8Array(0),
  users: new Map(),
  roles: new Map(),
};

/**
 * Length of the key of members that were restored separately from one file. They need equal states, so their key comes
 * from that file, whose readers could sign with it. No token is valid until the leader has replaced such a key. All
 * other keys have 32 bytes.
 */
export const PROVISIONAL_KEY_BYTES = 33;

/** Users with this role may do everything, even if the role was never created. */
export const ROOT = 'root';

/** The user who requested a command, and the auth revision at which the user was authenticated. */
export interface NamedAuthor {
  readonly user: string;
  readonly revision: number;
}

/**
 * The author of commands that a member issues itself, and of in-process calls. This author has all permissions and no
 * user name.
 */
export const SYSTEM = 'system';

export type Author = NamedAuthor | typeof SYSTEM;

export type AuthChange =
  | { readonly change: 'enable'; readonly tokenKey: Uint8Array }
  | { readonly change: 'disable' }
  /** Replaces the key that signs tokens. Requires cluster version 4. */
  | { readonly change: 'rotate-key'; readonly tokenKey: Uint8Array }
  /** An empty hash creates a user without a password. */
  | { readonly change: 'add-user'; readonly user: string; readonly passwordHash: string }
  | { readonly change: 'delete-user'; readonly user: string }
  | { readonly change: 'change-password'; readonly user: string; readonly passwordHash: string }
  | { readonly change: 'grant-role'; readonly user: string; readonly role: string }
  | { readonly change: 'revoke-role'; readonly user: string; readonly role: string }
  | { readonly change: 'add-role'; readonly role: string }
  | { readonly change: 'delete-role'; readonly role: string }
  | ({ readonly change: 'grant-permission'; readonly role: string } & Permission)
  /** Grants a permission on the cluster, such as `backup`. Requires cluster version 6. */
  | ({ readonly change: 'grant-cluster-permission'; readonly role: string } & Permission)
  | {
      readonly change: 'revoke-permission';
      readonly role: string;
      readonly key: string;
      readonly rangeEnd: string | undefined;
    };

/** Changes users or roles, or turns authentication on or off. Requires cluster version 3. */
export type AuthOperation = { readonly kind: 'auth' } & AuthChange;

/** Error codes for rejected changes to users and roles, and for unauthorized calls. */
export type AuthErrorCode =
  | 'user-empty'
  | 'role-empty'
  /**
   * A permission's key range is empty, or the change would remove the root user or its root role while authentication
   * is enabled.
   */
  | 'auth-invalid'
  /** Users or roles have changed since the caller was authenticated. */
  | 'auth-old'
  | 'root-user-missing'
  | 'root-role-missing'
  | 'user-exists'
  | 'user-not-found'
  | 'role-exists'
  | 'role-not-found'
  | 'role-not-granted'
  | 'permission-not-granted'
  | 'permission-denied';
