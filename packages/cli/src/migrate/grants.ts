/**
 * Lists what a cluster's users and roles allow, so that a migration can find what the target allows and the source no
 * longer does.
 */
import type { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';

/**
 * Maps the description of each user, role, permission and role assignment to the call that removes it. An entry comes
 * after the user or role that it refers to.
 */
export type Grants = ReadonlyMap<string, () => Promise<unknown>>;

export async function grantsOf(client: Client): Promise<Grants> {
  const { auth } = client;
  const grants = new Map<string, () => Promise<unknown>>();

  for (const role of await auth.roles()) {
    grants.set(`role ${quoted(role)}`, () => auth.deleteRole(role));
    // The role root allows everything, whichever permissions a server lists for it.
    for (const { access, key, rangeEnd } of role === 'root' ? [] : await auth.permissionsOf(role)) {
      const keys = rangeEnd.length === 0 ? quotedKey(key) : `${quotedKey(key)} to ${quotedKey(rangeEnd)}`;
      grants.set(`permission ${access} on ${keys} of role ${quoted(role)}`, () =>
        client.call(SERVICES['etcdserverpb.Auth'].RoleRevokePermission, { role, key, rangeEnd }),
      );
    }
  }

  for (const user of await auth.users()) {
    grants.set(`user ${quoted(user)}`, () => auth.deleteUser(user));
    for (const role of await auth.rolesOf(user)) {
      grants.set(`role ${quoted(role)} of user ${quoted(user)}`, () => auth.revokeRole(user, role));
    }
  }
  return grants;
}

/**
 * Revokes the target's grants that the source no longer has, except the `preexisting` ones from before the migration.
 */
export async function revokeOutdated(source: Client, target: Client, preexisting: Grants): Promise<void> {
  const wanted = await grantsOf(source);
  for (const [grant, remove] of [...(await grantsOf(target))].toReversed()) {
    if (!preexisting.has(grant) && !wanted.has(grant)) await remove();
  }
}

/** Describes the grants that only the target has. */
export async function targetOnlyGrants(source: Client, target: Client): Promise<readonly string[]> {
  const wanted = await grantsOf(source);
  return [...(await grantsOf(target)).keys()].filter((grant) => !wanted.has(grant));
}

function quoted(text: string): string {
  return JSON.stringify(text);
}

function quotedKey(key: Buffer): string {
  return quoted(key.toString('latin1'));
}
