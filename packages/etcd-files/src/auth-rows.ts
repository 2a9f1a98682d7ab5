/**
 * The rows of etcd's buckets for users and roles.
 *
 *     auth        authEnabled: one byte | authRevision: u64, big-endian
 *     authUsers   1 name | 2 hash of the password | 3 role, repeated | 4 options: 1 has no password
 *     authRoles   1 name | 2 permission, repeated: 1 type | 2 key | 3 end of the range
 */
import {
  type AuthState,
  comparePermissions,
  EVERY_KEY_FROM,
  FIRST_AUTH_REVISION,
  type Permission,
  type PermissionType,
  type Role,
  type User,
} from '@quorate/state-machine';
import { type BoltReader, corruptionError } from './bolt-reader.js';
import { type OutputBucket, type OutputRow, rowOf } from './bolt-writer.js';
import { encodeFields, ProtobufFieldReader } from './fields.js';

const TYPES: readonly PermissionType[] = ['read', 'write', 'readwrite'];

/**
 * etcd's files have no token signing key. A user with an empty password gets `lockedHash`, which matches no password.
 */
export function readAuth(bolt: BoltReader, lockedHash: string): Omit<AuthState, 'tokenKey'> {
  let [isEnabled, revision] = [false, FIRST_AUTH_REVISION];
  for (const row of bolt.rows('auth')) {
    const value = bolt.valueOf(row);
    if (row.key === 'authEnabled') {
      if (value.length !== 1 || (value[0] as number) > 1) {
        throw corruptionError(row.position, 'the "authEnabled" value must be 0 or 1');
      }
      isEnabled = value[0] === 1;
    } else if (row.key === 'authRevision') {
      revision = value.length === 8 ? Math.max(FIRST_AUTH_REVISION, Number(value.readBigUInt64BE())) : Number.NaN;
      if (!Number.isSafeInteger(2 * revision)) throw corruptionError(row.position, 'authRevision is malformed');
    }
  }

  const users = new Map<string, User>();
  for (const row of bolt.rows('authUsers')) {
    users.set(row.key, decodeUser(row.key, bolt.valueOf(row), revision, lockedHash));
  }

  const roles = new Map<string, Role>();
  for (const row of bolt.rows('authRoles')) roles.set(row.key, decodeRole(row.key, bolt.valueOf(row), row.position));
  return { isEnabled, revision, users, roles };
}

function decodeUser(name: string, message: Buffer, passwordRevision: number, lockedHash: string): User {
  const roles = new Set<string>();
  let [passwordHash, hasPassword] = ['', true];
  for (const fields = new ProtobufFieldReader(message); fields.next(); ) {
    if (fields.field === 2) passwordHash = fields.text;
    if (fields.field === 3) roles.add(fields.text);
    if (fields.field !== 4) continue;
    for (const options = new ProtobufFieldReader(fields.bytes); options.next(); ) {
      if (options.field === 1) hasPassword = options.number === 0;
    }
  }
  // etcd keeps an empty hash for a user whose password was changed to the empty one.
  passwordHash = hasPassword ? passwordHash || lockedHash : '';
  return { name, passwordHash, passwordRevision, roles: [...roles].toSorted() };
}

function decodeRole(name: string, message: Buffer, position: number): Role {
  const all: Permission[] = [];
  for (const fields = new ProtobufFieldReader(message); fields.next(); ) {
    if (fields.field === 2) all.push(decodePermission(fields.bytes, position));
  }
  const permissions: Permission[] = [];
  // etcd may list a range twice, and then allows what either entry allows.
  for (const permission of all.filter(coversKeys).toSorted(comparePermissions)) {
    const last = permissions.at(-1);
    if (last === undefined || comparePermissions(last, permission) !== 0) permissions.push(permission);
    else if (last.type !== permission.type) permissions.splice(-1, 1, { ...last, type: 'readwrite' });
  }
  return { name, permissions };
}

function decodePermission(message: Buffer, position: number): Permission {
  let [code, key, rangeEnd] = [0, '', ''];
  for (const fields = new ProtobufFieldReader(message); fields.next(); ) {
    if (fields.field === 1) code = fields.number;
    else if (fields.field === 2) key = fields.text;
    else if (fields.field === 3) rangeEnd = fields.text;
  }
  const type = TYPES[code];
  if (type === undefined) throw corruptionError(position, `unknown permission type ${code}`);
  return { type, key, rangeEnd: rangeEnd === '' ? undefined : rangeEnd };
}

/**
 * Whether the permission's range is non-empty. An empty range allows nothing in etcd, but may encode a cluster
 * permission in Quorate, so it is neither imported nor exported. A range from the empty key, which etcd 3.4 stores, is
 * empty too, because etcd sorts that key above all others.
 */
export function coversKeys({ key, rangeEnd }: Permission): boolean {
  return key !== '' && (rangeEnd === undefined || rangeEnd === EVERY_KEY_FROM || key < rangeEnd);
}

/** Returns the buckets `auth`, `authRoles` and `authUsers`. `lockedHash` is written as the empty hash. */
export function authBuckets(
  { isEnabled, revision, users, roles }: AuthState,
  lockedHash: string,
): readonly OutputBucket[] {
  const revisionBytes = Buffer.alloc(8);
  revisionBytes.writeBigUInt64BE(BigInt(revision));
  const settings = [
    rowOf(Buffer.from('authEnabled'), Buffer.of(isEnabled ? 1 : 0)),
    rowOf(Buffer.from('authRevision'), revisionBytes),
  ];

  return [
    { name: 'auth', rows: () => settings.values() },
    { name: 'authRoles', rows: () => namedRows(roles, encodeRole) },
    { name: 'authUsers', rows: () => namedRows(users, (user) => encodeUser(user, lockedHash)) },
  ];
}

function* namedRows<T>(all: ReadonlyMap<string, T>, encode: (one: T) => Buffer): Generator<OutputRow, void> {
  for (const name of [...all.keys()].toSorted()) yield rowOf(Buffer.from(name, 'latin1'), encode(all.get(name) as T));
}

function encodeUser({ name, passwordHash, roles }: User, lockedHash: string): Buffer {
  const options = encodeFields(passwordHash === '' ? [[1, 1n]] : []);
  const hash = passwordHash === lockedHash ? '' : passwordHash;
  return encodeFields([[1, name], [2, hash], ...roles.map((role) => [3, role] as const), [4, options]]);
}

function encodeRole({ name, permissions }: Role): Buffer {
  const encoded = permissions.filter(coversKeys).map(({ type, key, rangeEnd = '' }) =>
    encodeFields([
      [1, BigInt(TYPES.indexOf(type))],
      [2, key],
      [3, rangeEnd],
    ]),
  );
  return encodeFields([[1, name], ...encoded.map((permission) => [2, permission] as const)]);
}
