/**
 * Copies users and roles between clusters. The API does not expose password hashes, so each copied user gets a new
 * password. Users that are known to have no password stay without one. A second run adds whatever is missing and leaves
 * existing passwords unchanged.
 */

import { randomBytes } from 'node:crypto';
import { type Client, type Permission, StoreError } from '@quorate/client';
import { isGrpcError } from '@quorate/client/errors';
import { SERVICES } from '@quorate/proto';
import type { RefusalCode } from '@quorate/proto/refusals';

const PASSWORD_BYTES = 15;
const END_OF_KEYS = Buffer.of(0);

export interface CopiedUsers {
  readonly roles: number;
  /** Names of the users that the target did not have. */
  readonly added: readonly string[];
  /** Users in `added` that have no password. */
  readonly withoutPassword: readonly string[];
}

/**
 * Copies the users and roles. Each new password is passed to `keep` before the user is added, so the password is known
 * even if the copy then fails.
 */
export async function copyUsers(
  source: Client,
  target: Client,
  keep: (user: string, password: string) => void,
): Promise<CopiedUsers> {
  // On etcd, a trial login shows whether a user has a password. If the source is Quorate, skip these logins: they would
  // reveal nothing and would trigger login throttling.
  const mayProbe = (await isAuthEnabled(source)) && !(await isQuorate(source));

  const roles = await source.auth.roles();
  for (const role of roles) {
    await ignoreError('RoleAlreadyExists', target.auth.addRole(role));
    for (const permission of await source.auth.permissionsOf(role)) await grant(target, role, permission);
  }

  const known = new Set(await target.auth.users());
  const added: string[] = [];
  const withoutPassword: string[] = [];
  for (const user of await source.auth.users()) {
    if (!known.has(user)) {
      const hasNone = mayProbe && (await probeLogin(source, user)) === 'NoPasswordUser';
      const password = hasNone ? undefined : randomBytes(PASSWORD_BYTES).toString('base64url');
      if (password === undefined) withoutPassword.push(user);
      else keep(user, password);
      await target.auth.addUser(user, password);
      added.push(user);
    }
    for (const role of await source.auth.rolesOf(user)) await target.auth.grantRole(user, role);
  }

  return { roles: roles.length, added, withoutPassword };
}

/**
 * Whether authentication is enabled. etcd 3.4 has no AuthStatus method, so there the state is inferred from a login
 * attempt.
 */
export async function isAuthEnabled(client: Client): Promise<boolean> {
  try {
    return (await client.auth.status()).enabled;
  } catch (error) {
    // Some releases of etcd give the status only to root. A refusal for lack of permission needs authentication.
    if (error instanceof StoreError && error.kind === 'denied') return true;
    if (!(error instanceof StoreError) || error.grpcName !== 'UNIMPLEMENTED') throw error;
    return (await probeLogin(client, '')) !== 'AuthNotEnabled';
  }
}

/** Detects Quorate by sending an invalid put request. etcd rejects the request too, but with one of its own errors. */
async function isQuorate(source: Client): Promise<boolean> {
  const request = { key: Buffer.from('quorate/probe'), lease: 1n, ignoreLease: true, ignoreValue: true, ttlMs: 1 };
  try {
    await source.call(SERVICES['etcdserverpb.KV'].Put, request);
    return false;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    return error.refusal === 'Invalid';
  }
}

/**
 * Tries to log in with an empty password. Returns the error's code, or undefined on success. etcd offers no other way
 * to detect that a user has no password.
 */
async function probeLogin(source: Client, name: string): Promise<RefusalCode | undefined> {
  try {
    await source.call(SERVICES['etcdserverpb.Auth'].Authenticate, { name });
    return undefined;
  } catch (error) {
    const expected: readonly RefusalCode[] = ['AuthFailed', 'NoPasswordUser', 'AuthNotEnabled', 'LoginThrottled'];
    if (isGrpcError(error) && expected.includes(error.refusal)) return error.refusal;
    throw error;
  }
}

async function grant({ auth }: Client, role: string, { access, key, rangeEnd }: Permission): Promise<void> {
  // etcd 3.4 can store a permission that starts at the empty key and grants nothing. Skip it: the client would read it
  // as starting at the first key.
  if (key.length === 0) return;
  if (rangeEnd.length === 0) await auth.grantPermission(role, access, { key });
  else if (rangeEnd.equals(END_OF_KEYS)) await auth.grantPermission(role, access, { from: key });
  else await auth.grantPermission(role, access, { from: key, to: rangeEnd });
}

async function ignoreError(name: StoreError['etcdName'], change: Promise<void>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!(error instanceof StoreError) || error.etcdName !== name) throw error;
  }
}
