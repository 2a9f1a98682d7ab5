/**
 * Remembers what open()'s `auth` option has granted, so that the next open() can take back what it no longer declares.
 * Grants that a program or an operator has made by a call are not in the record, and stay.
 *
 * The record is a role that nobody has. Each of its permissions names one grant, as JSON after the role's name. A key
 * would show up in the program's own ranges, and a user could delete it.
 */
import type { AuthOptions } from '../member/arguments/auth-options.js';
import { type MemberAuth, rangeOf } from './member-auth.js';

export const RECORD_ROLE = 'quorate:declared';

/** The keys of a permission have one character for each byte. */
type Grant =
  | readonly [kind: 'user', user: string]
  | readonly [kind: 'role', user: string, role: string]
  | readonly [kind: 'permission', role: string, key: string, rangeEnd: string];

/** Returns the record's keys for all that the option grants. */
export function recordOf({ roles = [], users = [] }: AuthOptions): readonly string[] {
  const grants = [
    ...roles.flatMap(({ name, permissions }) =>
      permissions.map(rangeOf).map(({ key, rangeEnd = '' }): Grant => ['permission', name, key, rangeEnd]),
    ),
    ...users.map(({ name }): Grant => ['user', name]),
    ...users.flatMap(({ name, roles = [] }) => roles.map((role): Grant => ['role', name, role])),
  ];
  return grants.map((grant) => RECORD_ROLE + JSON.stringify(grant));
}

export async function readRecord(auth: MemberAuth): Promise<readonly string[]> {
  if (!(await auth.roles()).includes(RECORD_ROLE)) return [];
  const keys = (await auth.permissionsOf(RECORD_ROLE)).map(({ key }) => key.toString());
  return keys.filter((key) => key.startsWith(`${RECORD_ROLE}[`));
}

/** Takes a recorded grant back, and only then forgets it. Another member or an operator may have done either. */
export async function revokeRecorded(auth: MemberAuth, key: string): Promise<void> {
  await revoke(auth, JSON.parse(key.slice(RECORD_ROLE.length)) as Grant).catch(ignoreAbsence);
  await auth.revokePermission(RECORD_ROLE, { key }).catch(ignoreAbsence);
}

function revoke(auth: MemberAuth, grant: Grant): Promise<void> {
  if (grant[0] === 'user') return auth.deleteUser(grant[1]);
  if (grant[0] === 'role') return auth.revokeRole(grant[1], grant[2]);
  const [from, to] = [Buffer.from(grant[2], 'latin1'), Buffer.from(grant[3], 'latin1')];
  return auth.revokePermission(grant[1], to.length === 0 ? { key: from } : { from, to });
}

function ignoreAbsence(error: Error): void {
  if (!/ not (?:found|granted)/.test(error.message)) throw error;
}
