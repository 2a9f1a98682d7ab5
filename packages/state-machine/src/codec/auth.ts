/**
 * Users and roles as bytes: authors and changes in commands, and the whole state in a snapshot.
 *
 *     author  user | auth revision varint
 *     change  number u8 | the change's fields, in the order of writeChange()
 *     state   enabled u8 | revision varint | token key
 *             | users: count varint, each: name | hash | password's revision varint | roles: count varint and names
 *             | roles: count varint, each: name | permissions: count varint, each: type u8 | key | range end
 *
 * Names, hashes and keys are stored as a length (varint) followed by the bytes. A range end is the byte 1 followed by a
 * key, or just the byte 0 if there is no range end. Users and roles are sorted by name.
 */

import { VARINT_BYTES_MAX } from '@quorate/common/integers';
import { Authors } from '../auth/authors.js';
import { comparePermissions } from '../auth/changes.js';
import type { LoadedPermissions } from '../auth/permissions.js';
import { ByteWriter, codeOf, FieldReader, StoreCodecError, StoreTruncatedError, unreachable } from '../bytes/bytes.js';
import type {
  AuthChange,
  AuthOperation,
  AuthState,
  NamedAuthor,
  Permission,
  PermissionType,
  Role,
  User,
} from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';

const TYPES: readonly PermissionType[] = ['read', 'write', 'readwrite'];
/** A name's index in this list is its code in the binary format. Never reorder the list; append new names. */
const CHANGES: readonly AuthChange['change'][] = [
  'enable',
  'disable',
  'add-user',
  'delete-user',
  'change-password',
  'grant-role',
  'revoke-role',
  'add-role',
  'delete-role',
  'grant-permission',
  'revoke-permission',
  'rotate-key',
  'grant-cluster-permission',
];

const textBytes = (text: string | undefined): number => VARINT_BYTES_MAX + (text?.length ?? 0);

export function authorBytesMax(author: NamedAuthor): number {
  return textBytes(author.user) + VARINT_BYTES_MAX;
}

export function writeAuthor(writer: ByteWriter, { user, revision }: NamedAuthor): void {
  writer.latin1(user);
  writer.varint(revision);
}

export function readAuthor(reader: FieldReader): NamedAuthor {
  return { user: reader.latin1(), revision: reader.varint() };
}

export function changeBytesMax(change: AuthChange): number {
  let bytes = 3;
  for (const field of Object.values(change)) bytes += VARINT_BYTES_MAX + (field?.length ?? 0);
  return bytes;
}

export function writeChange(writer: ByteWriter, change: AuthChange): void {
  writer.byte(codeOf(CHANGES, change.change, 'the change'));

  switch (change.change) {
    case 'enable':
    case 'rotate-key':
      writer.bytes(change.tokenKey);
      break;
    case 'disable':
      break;
    case 'add-user':
    case 'change-password':
      writer.latin1(change.user);
      writer.latin1(change.passwordHash);
      break;
    case 'delete-user':
      writer.latin1(change.user);
      break;
    case 'grant-role':
    case 'revoke-role':
      writer.latin1(change.user);
      writer.latin1(change.role);
      break;
    case 'add-role':
    case 'delete-role':
      writer.latin1(change.role);
      break;
    case 'grant-permission':
    case 'grant-cluster-permission':
      writer.latin1(change.role);
      writePermission(writer, change);
      break;
    case 'revoke-permission':
      writer.latin1(change.role);
      writer.latin1(change.key);
      writeRangeEnd(writer, change.rangeEnd);
      break;
    default:
      unreachable(change);
  }
}

export function readChange(reader: FieldReader): AuthOperation {
  const kind = 'auth';
  const change = CHANGES[reader.byte()];

  switch (change) {
    case 'enable':
    case 'rotate-key':
      return { kind, change, tokenKey: Uint8Array.from(reader.bytes()) };
    case 'disable':
      return { kind, change };
    case 'add-user':
    case 'change-password':
      return { kind, change, user: reader.latin1(), passwordHash: reader.latin1() };
    case 'delete-user':
      return { kind, change, user: reader.latin1() };
    case 'grant-role':
    case 'revoke-role':
      return { kind, change, user: reader.latin1(), role: reader.latin1() };
    case 'add-role':
    case 'delete-role':
      return { kind, change, role: reader.latin1() };
    case 'grant-permission':
    case 'grant-cluster-permission':
      return { kind, change, role: reader.latin1(), ...readPermission(reader) };
    case 'revoke-permission':
      return { kind, change, role: reader.latin1(), key: reader.latin1(), rangeEnd: readRangeEnd(reader) };
    case undefined:
      throw new StoreCodecError('unknown user or role operation');
    default:
      return unreachable(change);
  }
}

function writePermission(writer: ByteWriter, { type, key, rangeEnd }: Permission): void {
  writer.byte(codeOf(TYPES, type, 'the permission type'));
  writer.latin1(key);
  writeRangeEnd(writer, rangeEnd);
}

function readPermission(reader: FieldReader): Permission {
  const type = TYPES[reader.byte()];
  if (type === undefined) throw new StoreCodecError('unknown permission type');
  return { type, key: reader.latin1(), rangeEnd: readRangeEnd(reader) };
}

function writeRangeEnd(writer: ByteWriter, rangeEnd: string | undefined): void {
  writer.byte(rangeEnd === undefined ? 0 : 1);
  if (rangeEnd !== undefined) writer.latin1(rangeEnd);
}

function readRangeEnd(reader: FieldReader): string | undefined {
  return reader.boolean() ? reader.latin1() : undefined;
}

export function encodeAuthState(platform: Platform, state: AuthState): Uint8Array {
  const users = byName(state.users);
  const roles = byName(state.roles);

  let bytesMax = 1 + 4 * VARINT_BYTES_MAX + state.tokenKey.length;
  for (const user of users) {
    bytesMax += textBytes(user.name) + textBytes(user.passwordHash) + 2 * VARINT_BYTES_MAX;
    for (const role of user.roles) bytesMax += textBytes(role);
  }
  for (const { name, permissions } of roles) {
    bytesMax += textBytes(name) + VARINT_BYTES_MAX;
    for (const { key, rangeEnd } of permissions) bytesMax += 2 + textBytes(key) + textBytes(rangeEnd);
  }

  const writer = new ByteWriter(platform, bytesMax);
  writer.byte(state.isEnabled ? 1 : 0);
  writer.varint(state.revision);
  writer.bytes(state.tokenKey);

  writer.list(users, (user) => {
    writer.latin1(user.name);
    writer.latin1(user.passwordHash);
    writer.varint(user.passwordRevision);
    writer.list(user.roles, (role) => writer.latin1(role));
  });

  writer.list(roles, ({ name, permissions }) => {
    writer.latin1(name);
    writer.list(permissions, (permission) => writePermission(writer, permission));
  });

  return writer.finish();
}

function byName<Named extends { readonly name: string }>(all: ReadonlyMap<string, Named>): readonly Named[] {
  return [...all.values()].toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

/** Reads a snapshot's auth section. `revision` is the store's revision in that snapshot. */
export function readPermissions(reader: FieldReader, revision: number): LoadedPermissions {
  const stateBytes = reader.bytes();
  const blocks = reader.items(reader.varint(), () => reader.bytes());
  const { platform } = reader;
  try {
    return { state: decodeAuthState(platform, stateBytes), authors: Authors.load(platform, blocks, revision) };
  } catch (error) {
    // Report truncated data as corruption. The whole section has already arrived, so waiting for more bytes would not
    // help.
    throw error instanceof StoreTruncatedError
      ? new StoreCodecError('user and role data is truncated', { cause: error })
      : error;
  }
}

/** Decodes users and roles. Throws a StoreCodecError unless the bytes are valid output of encodeAuthState(). */
export function decodeAuthState(platform: Platform, bytes: Uint8Array): AuthState {
  const reader = new FieldReader(platform, bytes, 0, bytes.length);
  const isEnabled = reader.boolean();
  const revision = reader.varint();
  const tokenKey = Uint8Array.from(reader.bytes());

  const users = readNamed(reader, (): User => {
    const name = reader.latin1();
    const passwordHash = reader.latin1();
    const passwordRevision = reader.varint();
    const roles = readSorted(
      reader,
      () => reader.latin1(),
      (one, other) => (one < other ? -1 : 1),
    );
    return { name, passwordHash, passwordRevision, roles };
  });

  const roles = readNamed(reader, (): Role => {
    const name = reader.latin1();
    return { name, permissions: readSorted(reader, readPermission, comparePermissions) };
  });

  reader.finish();
  return { isEnabled, revision, tokenKey, users, roles };
}

function readNamed<Named extends { readonly name: string }>(
  reader: FieldReader,
  read: () => Named,
): ReadonlyMap<string, Named> {
  const all = readSorted(reader, read, (one, other) => (one.name < other.name ? -1 : 1));
  return new Map(all.map((one) => [one.name, one]));
}

/** Reads a count and as many items, which must be in strictly ascending order. */
function readSorted<Item>(
  reader: FieldReader,
  read: (reader: FieldReader) => Item,
  compare: (one: Item, other: Item) => number,
): Item[] {
  const items = reader.items(reader.count(1), read);
  if (items.some((item, index) => index > 0 && compare(items[index - 1] as Item, item) >= 0)) {
    throw new StoreCodecError('users, roles or permissions are out of order');
  }
  return items;
}
