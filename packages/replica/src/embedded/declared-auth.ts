/**
 * Applies the option `auth` of open(). Each step may be repeated, so several members may apply it at once, and the next open() completes an
 * interrupted one. An unchanged declaration leaves the auth revision alone, so tokens stay valid.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { isPassword } from '../adapters/passwords.js';
import { type Member, QuorateError } from '../api/api.js';
import type { AuthOptions, AuthUser } from '../arguments/auth-options.js';
import { directDoor } from '../arguments/door.js';
import { invalidArgument } from '../arguments/kinds.js';
import { toKey } from '../member/key-value.js';
import { MemberAuth } from './member-auth.js';

const RETRY_MS = 100;
const TRANSIENT: ReadonlySet<string> = new Set(['no-leader', 'not-leader', 'outcome-unknown', 'timeout', 'busy']);

/**
 * Applies the declared users and roles. Waits for a quorum indefinitely, unless the member stops.
 * Waits at most `versionWaitMs` for the cluster to reach a version that supports authentication.
 */
export async function declareAuth(member: Member, options: AuthOptions, versionWaitMs: number): Promise<void> {
  await member.ready();
  const deadlineMs = performance.now() + versionWaitMs;
  for (;;) {
    try {
      await apply(member, options);
      return;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const isEarly = error.code === 'configuration-refused' && performance.now() < deadlineMs;
      if (!isEarly && !TRANSIENT.has(error.code)) throw error;
    }
    await delay(RETRY_MS);
  }
}

async function apply(member: Member, { rootPassword, roles = [], users = [] }: AuthOptions): Promise<void> {
  const auth = new MemberAuth(member);
  for (const { name, permissions } of roles) {
    await addMissing(
      name,
      () => auth.roles(),
      () => auth.addRole(name),
    );
    for (const { access, ...keys } of permissions) await auth.grantPermission(name, access, keys);
  }
  for (const user of [{ name: 'root', password: rootPassword, roles: ['root'] }, ...users]) {
    const isNew = await addMissing(
      user.name,
      () => auth.users(),
      () => auth.addUser(user.name, user.password),
    );
    if (!isNew) await updatePassword(member, auth, user);
    for (const role of user.roles ?? []) await auth.grantRole(user.name, role);
  }
  await auth.enable();
  // A linearizable read, so that this member enforces the rights when open() resolves.
  await auth.status();
}

/** Adds a user or role if it is missing. Returns false if it already exists, for example because another member added it first. */
async function addMissing(
  name: string,
  list: () => Promise<readonly string[]>,
  add: () => Promise<void>,
): Promise<boolean> {
  if ((await list()).includes(name)) return false;
  try {
    await add();
    return true;
  } catch (error) {
    if ((await list()).includes(name)) return false;
    throw error;
  }
}

async function updatePassword(member: Member, auth: MemberAuth, { name, password }: AuthUser): Promise<void> {
  if (password === undefined) return;
  const hash = directDoor(member.door).rights().auth.users.get(toKey('name', name))?.passwordHash;
  if (hash === '') {
    throw invalidArgument(`auth: the user ${name} was added without a password and cannot get one: delete it first`);
  }
  if (!(await isPassword(password, hash))) await auth.changePassword(name, password);
}
