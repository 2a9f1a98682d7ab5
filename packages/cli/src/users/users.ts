/** `quorate auth`, `user` and `role`. */
import { type Access, type KeySelection, type Permission, StoreError } from '@quorate/client';
import { printable } from '@quorate/server/common';
import {
  CLUSTER_PERMISSIONS,
  type ClusterPermission,
  clusterPermissionKey,
  clusterPermissionOf,
} from '@quorate/state-machine/auth/cluster-permissions';
import { readSecretFromStdin } from '../common/input.js';
import { CliFailure, type CliIo, EXIT, print, table } from '../common/io.js';
import { withClient } from '../connection/client.js';
import type { ClientFlags } from '../connection/client-command.js';
import { hasRemainsOfFile, splitUser } from '../connection/credentials.js';

export interface KeyFlags {
  readonly prefix?: boolean;
  readonly fromKey?: boolean;
}

export interface KeyArguments extends KeyFlags {
  readonly key: string | undefined;
  readonly end: string | undefined;
}

const ACCESSES: readonly Access[] = ['read', 'write', 'readwrite'];

/** Enables authentication. Like etcdctl, grants the `root` role to the `root` user if the user lacks that role. */
export async function enable(io: CliIo, options: ClientFlags): Promise<void> {
  await withClient(io, options, async ({ auth }) => {
    try {
      await auth.enable();
    } catch (error) {
      const name = error instanceof StoreError ? error.etcdName : undefined;
      if (name === 'RootUserNotExist') {
        throw new CliFailure(EXIT.failed, 'the root user does not exist: create it with `quorate user add root`');
      }
      if (name !== 'RootRoleNotExist') throw error;

      await auth.grantRole('root', 'root');
      await auth.enable();
    }
  });

  // Print both ways to log in as root (password and certificate), because the API does not reveal whether root has a
  // password.
  const text =
    'authentication is enabled: add --user root:PASSWORD to commands, unless they use the client certificate named root\n' +
    'that certificate works on members with QUORATE_TLS_DIR or QUORATE_TLS_CLIENT_CERT_AUTH=true\n' +
    'members now need certificates or a shared QUORATE_JOIN_TOKEN to join, or to rejoin after losing a disk\n';
  print(io, options, { enabled: true }, text);
}

export async function disable(io: CliIo, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.disable());
  print(io, options, { enabled: false }, 'authentication is disabled\n');
}

export async function status(io: CliIo, options: ClientFlags): Promise<void> {
  const found = await withClient(io, options, ({ auth }) => auth.status());
  print(io, options, found, `authentication is ${found.enabled ? 'enabled' : 'disabled'}\n`);
}

export async function addUser(
  io: CliIo,
  given: string,
  options: ClientFlags & { readonly password: boolean },
): Promise<void> {
  // A name without a password is not split, as in etcdctl: names in certificates have colons, such as system:node:a.
  const user = options.password ? splitUser(given).user : given;
  const password = options.password ? await passwordOf(io, given) : undefined;
  await withClient(io, options, ({ auth }) => auth.addUser(user, password));
  print(io, options, { user }, `added ${printable(user)}\n`);
}

export async function changePassword(io: CliIo, given: string, options: ClientFlags): Promise<void> {
  const { user } = splitUser(given);
  const password = await passwordOf(io, given);
  await withClient(io, options, ({ auth }) => auth.changePassword(user, password));
  print(io, options, { user }, `${printable(user)} has a new password\n`);
}

async function passwordOf(io: CliIo, given: string): Promise<string> {
  const { password } = splitUser(given);
  if (password !== undefined) {
    if (!hasRemainsOfFile(password)) return password;
    throw new CliFailure(
      EXIT.usage,
      'the password has a line end or a byte order mark, which nobody could type: remove it',
    );
  }
  const input = io.input?.();
  if (input === undefined) {
    throw new CliFailure(
      EXIT.usage,
      'no password specified: use name:password, or pass the password on standard input',
    );
  }
  return await readSecretFromStdin(input);
}

export async function deleteUser(io: CliIo, user: string, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.deleteUser(user));
  print(io, options, { user }, `deleted ${printable(user)}\n`);
}

export async function listUsers(io: CliIo, options: ClientFlags): Promise<void> {
  const users = await withClient(io, options, ({ auth }) => auth.users());
  print(io, options, { users }, users.map((user) => `${printable(user)}\n`).join(''));
}

export async function showUser(io: CliIo, user: string, options: ClientFlags): Promise<void> {
  const roles = await withClient(io, options, ({ auth }) => auth.rolesOf(user));
  print(io, options, { user, roles }, roles.map((role) => `${printable(role)}\n`).join(''));
}

export async function grantRole(io: CliIo, user: string, role: string, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.grantRole(user, role));
  print(io, options, { user, role }, `${printable(user)} has the role ${printable(role)}\n`);
}

export async function revokeRole(io: CliIo, user: string, role: string, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.revokeRole(user, role));
  print(io, options, { user, role }, `${printable(user)} no longer has the role ${printable(role)}\n`);
}

export async function addRole(io: CliIo, role: string, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.addRole(role));
  print(io, options, { role }, `added ${printable(role)}\n`);
}

export async function deleteRole(io: CliIo, role: string, options: ClientFlags): Promise<void> {
  await withClient(io, options, ({ auth }) => auth.deleteRole(role));
  print(io, options, { role }, `deleted ${printable(role)}\n`);
}

export async function listRoles(io: CliIo, options: ClientFlags): Promise<void> {
  const roles = await withClient(io, options, ({ auth }) => auth.roles());
  print(io, options, { roles }, roles.map((role) => `${printable(role)}\n`).join(''));
}

export async function showRole(io: CliIo, role: string, options: ClientFlags): Promise<void> {
  const permissions = await withClient(io, options, ({ auth }) => auth.permissionsOf(role));
  const rows = permissions.map(({ access, key, rangeEnd }) => ({
    access,
    key: key.toString(),
    ...(rangeEnd.length > 0 && { end: rangeEnd.toString() }),
  }));
  print(io, options, { role, permissions: rows }, table(permissions.map(permissionRow)));
}

function permissionRow(permission: Permission): readonly string[] {
  const name = clusterPermissionOf({ key: permission.key.toString(), rangeEnd: permission.rangeEnd.toString() });
  return name === undefined ? [permission.access, keysText(permission)] : [name, 'the cluster'];
}

function keysText({ key, rangeEnd }: Permission): string {
  if (rangeEnd.length === 0) return key.toString();
  if (rangeEnd.equals(Buffer.of(0))) return key.equals(Buffer.of(0)) ? 'every key' : `from ${key.toString()}`;
  const last = key.length - 1;
  const isPrefix =
    rangeEnd.length === key.length &&
    rangeEnd.subarray(0, last).equals(key.subarray(0, last)) &&
    rangeEnd[last] === (key[last] ?? 0) + 1;
  return isPrefix ? `prefix ${key.toString()}` : `from ${key.toString()} to ${rangeEnd.toString()}`;
}

function clusterSelection(name: ClusterPermission, { key, end, prefix, fromKey }: KeyArguments): KeySelection {
  if (key !== undefined || end !== undefined || prefix === true || fromKey === true) {
    throw new CliFailure(EXIT.usage, `${name} is a cluster permission and does not accept keys`);
  }
  return { from: clusterPermissionKey(name), to: clusterPermissionKey(name) };
}

function selectionOf({ key, end, prefix, fromKey }: KeyArguments): KeySelection {
  if (key === undefined) throw new CliFailure(EXIT.usage, "missing required argument 'key'");
  if (end !== undefined && (prefix === true || fromKey === true)) {
    throw new CliFailure(EXIT.usage, 'the [end] argument, --prefix and --from-key are mutually exclusive');
  }
  if (prefix === true) return { prefix: key };
  if (fromKey === true) return { from: key };
  return end === undefined ? { key } : { from: key, to: end };
}

export async function grantPermission(
  io: CliIo,
  role: string,
  access: string,
  keys: KeyArguments,
  options: ClientFlags,
): Promise<void> {
  const name = CLUSTER_PERMISSIONS.find((one) => one === access);
  const kind = name === undefined ? ACCESSES.find((one) => one === access) : 'read';
  if (kind === undefined) {
    const allowed = `${ACCESSES.join(', ')}; without a key: ${CLUSTER_PERMISSIONS.join(', ')}`;
    throw new CliFailure(EXIT.usage, `unknown permission type ${access}; allowed: ${allowed}`);
  }

  const selection = name === undefined ? selectionOf(keys) : clusterSelection(name, keys);
  await withClient(io, options, ({ auth }) => auth.grantPermission(role, kind, selection));
  const granted = name === undefined ? `may ${access} ${scopeText(keys)}` : `has the permission ${access}`;
  print(io, options, { role, access }, `${printable(`${role} ${granted}`)}\n`);
}

/** Says which keys a grant covers, so that a forgotten --prefix shows at once. */
function scopeText({ key, end, prefix, fromKey }: KeyArguments): string {
  if (prefix === true) return `the keys that begin with "${key}"`;
  if (fromKey === true) return `the keys from "${key}" on`;
  return end === undefined ? `the single key "${key}"` : `the keys from "${key}" to before "${end}"`;
}

export async function revokePermission(
  io: CliIo,
  role: string,
  keys: KeyArguments,
  options: ClientFlags & { readonly cluster?: boolean },
): Promise<void> {
  const name = options.cluster === true ? CLUSTER_PERMISSIONS.find((one) => one === keys.key) : undefined;
  if (options.cluster === true && name === undefined) {
    throw new CliFailure(
      EXIT.usage,
      `${keys.key} is not a cluster permission; allowed: ${CLUSTER_PERMISSIONS.join(', ')}`,
    );
  }

  const selection = name === undefined ? selectionOf(keys) : clusterSelection(name, { ...keys, key: undefined });
  await withClient(io, options, ({ auth }) => auth.revokePermission(role, selection));
  print(io, options, { role }, `revoked the permission from ${printable(role)}\n`);
}
