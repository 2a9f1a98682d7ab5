/**
 * The calls about users and roles. As in etcd's API, a caller without the root role sees only itself and its own roles.
 */

import { type User as Account, type AuthState, ROOT, type StateMachine } from '@quorate/state-machine';
import type { Check } from '@quorate/store/arguments';
import type { Role, User, UsersCalls } from '@quorate/ui/protocol/users';
import type { NamesRequest, Paged } from '@quorate/ui/protocol/work';
import { bytesArgument, checks } from '../common/arguments.js';
import { jsonKey } from '../common/bytes.js';
import { type PageCallContext, type PageCallTable, read } from '../common/call.js';
import { invalid, notFound } from '../common/errors.js';
import { isRoot } from '../work/leases.js';
import { keyOf, NAME_LIST_ARGUMENTS, pageOf, rowsOf } from '../work/pages.js';
import { effectivePermissions, grantedPermissions } from './permissions.js';
import { accessRequestOf, verdictOf } from './verdict.js';

/** Number of permissions that are shown of one user or role. A row of a list has only the first. */
const PERMISSIONS_MAX = 500;

/** A name as the store keeps it: one character per byte. */
const name: Check<string> = (field, value) => bytesArgument(field, value).toString('latin1');

function userOf({ roles }: AuthState, account: Account, shownMax: number): User {
  const permissions = account.roles.flatMap((role) => roles.get(role)?.permissions ?? []);
  return {
    name: jsonKey(account.name),
    roles: account.roles.map(jsonKey),
    isRoot: account.roles.includes(ROOT),
    permissions: effectivePermissions(permissions, shownMax),
  };
}

function roleOf({ roles }: AuthState, role: string, shownMax: number): Role {
  return {
    name: jsonKey(role),
    isRoot: role === ROOT,
    permissions: grantedPermissions(roles.get(role)?.permissions ?? [], shownMax),
  };
}

function accountOf(user: string, { executor, requirePermission }: PageCallContext): Account {
  requirePermission({ kind: 'show-user', user });
  const account = executor.rights().auth.users.get(user);
  if (account === undefined) throw notFound('user not found');
  return account;
}

async function listOf<Row>(
  names: Iterable<string>,
  request: NamesRequest,
  rowOf: (name: string) => Row,
): Promise<Paged<Row>> {
  const page = pageOf(names, { ...request, filter: keyOf(request.filter ?? '') });
  return { ...page, rows: await rowsOf(page.rows, async (one) => rowOf(one)) };
}

export const USERS_CALLS: PageCallTable<UsersCalls> = {
  users: read(NAME_LIST_ARGUMENTS, async (request, context) => {
    const { auth } = context.executor.rights();
    const seesAll = isRoot(context);
    const names = seesAll ? auth.users.keys() : [accountOf(keyOf(context.user ?? ''), context).name];
    const page = await listOf(names, request, (user) => userOf(auth, auth.users.get(user) as Account, 1));
    return { ...page, isEnabled: auth.isEnabled, seesAll, hasRoot: auth.users.has('root') };
  }),
  user: read({ name }, (given, context) =>
    userOf(context.executor.rights().auth, accountOf(given.name, context), PERMISSIONS_MAX),
  ),
  roles: read(NAME_LIST_ARGUMENTS, (request, context) => {
    const { auth } = context.executor.rights();
    const names = isRoot(context) ? auth.roles.keys() : accountOf(keyOf(context.user ?? ''), context).roles;
    return listOf(names, request, (role) => roleOf(auth, role, 1));
  }),
  role: read({ name }, ({ name: role }, { executor, requirePermission }) => {
    requirePermission({ kind: 'show-role', role });
    const { auth } = executor.rights();
    // The root role can be granted without having been added.
    if (role !== ROOT && !auth.roles.has(role)) throw notFound('role not found');
    return roleOf(auth, role, PERMISSIONS_MAX);
  }),
  'user/may': read(
    { user: name, action: checks.oneOf('read', 'write', 'administer'), key: name, isPrefix: checks.flag },
    ({ user, action, key, isPrefix }, context) => {
      if (key === '' && !isPrefix && action !== 'administer') throw invalid('key must not be empty');
      // Read the cluster version from the member's store, which rights() returns, because the status of a member
      // without Raft has none.
      const { auth, clusterVersion } = context.executor.rights() as StateMachine;
      return verdictOf(auth, clusterVersion, accountOf(user, context), accessRequestOf(action, key, isPrefix));
    },
  ),
};
