/**
 * The right that each method needs while authentication is enabled. The server fails to start if a method is missing here.
 *
 * docs/users.md documents the same permissions.
 */
import type {
  AlarmRequest,
  AuthRoleGetRequest,
  AuthUserGetRequest,
  LeaseLeasesRequest,
  LeaseTimeToLiveRequest,
} from '@quorate/proto';
import type { Demand } from '@quorate/replica/internal';
import { nameOf } from '../auth/callers.js';

export type Right =
  | 'anyone'
  /** The method needs no check of its own, because each store operation that it performs is checked by UserDoor (user-door.ts). */
  | 'operations'
  /** Check the caller's permissions before the method runs. */
  | { readonly before: (request: never) => Demand }
  /** Check the caller's permissions while the response is being built, so that the check and the response see the same state. */
  | { readonly answer: (request: never) => Demand };

const USER: Right = { before: () => ({ kind: 'user' }) };
const ROOT: Right = { before: () => ({ kind: 'root' }) };

const RIGHTS: Readonly<Record<string, Right>> = {
  '/etcdserverpb.KV/Range': 'operations',
  '/etcdserverpb.KV/RangeStream': 'operations',
  '/etcdserverpb.KV/Put': 'operations',
  '/etcdserverpb.KV/DeleteRange': 'operations',
  '/etcdserverpb.KV/Txn': 'operations',
  '/etcdserverpb.KV/Compact': 'operations',
  '/etcdserverpb.Watch/Watch': 'operations',
  '/etcdserverpb.Lease/LeaseGrant': 'operations',
  '/etcdserverpb.Lease/LeaseRevoke': 'operations',
  '/etcdserverpb.Lease/LeaseKeepAlive': 'operations',
  '/etcdserverpb.Lease/LeaseTimeToLive': {
    answer: ({ ID, keys }: LeaseTimeToLiveRequest) => (keys ? { kind: 'lease-keys', lease: ID } : { kind: 'user' }),
  },
  '/etcdserverpb.Lease/LeaseLeases': {
    answer: ({ users }: LeaseLeasesRequest) => ({ kind: users ? 'root' : 'list-leases' }),
  },
  '/etcdserverpb.Cluster/MemberList': USER,
  '/etcdserverpb.Cluster/MemberAdd': ROOT,
  '/etcdserverpb.Cluster/MemberRemove': ROOT,
  '/etcdserverpb.Cluster/MemberUpdate': ROOT,
  '/etcdserverpb.Cluster/MemberPromote': ROOT,
  '/etcdserverpb.Maintenance/Status': USER,
  '/etcdserverpb.Maintenance/Alarm': {
    before: ({ action }: AlarmRequest) => ({ kind: action === 'GET' ? 'user' : 'root' }),
  },
  '/etcdserverpb.Maintenance/Defragment': ROOT,
  '/etcdserverpb.Maintenance/Hash': ROOT,
  '/etcdserverpb.Maintenance/HashKV': ROOT,
  '/etcdserverpb.Maintenance/Snapshot': ROOT,
  '/etcdserverpb.Maintenance/MoveLeader': ROOT,
  '/etcdserverpb.Maintenance/Downgrade': ROOT,
  // Anonymous callers are allowed, but an invalid token is rejected, as in etcd.
  '/etcdserverpb.Auth/AuthStatus': 'operations',
  '/etcdserverpb.Auth/Authenticate': 'anyone',
  '/etcdserverpb.Auth/AuthEnable': ROOT,
  '/etcdserverpb.Auth/AuthDisable': ROOT,
  '/etcdserverpb.Auth/UserAdd': ROOT,
  '/etcdserverpb.Auth/UserDelete': ROOT,
  '/etcdserverpb.Auth/UserChangePassword': ROOT,
  '/etcdserverpb.Auth/UserGrantRole': ROOT,
  '/etcdserverpb.Auth/UserRevokeRole': ROOT,
  '/etcdserverpb.Auth/UserList': ROOT,
  '/etcdserverpb.Auth/UserGet': {
    answer: ({ name }: AuthUserGetRequest) => ({ kind: 'show-user', user: nameOf(name) }),
  },
  '/etcdserverpb.Auth/RoleAdd': ROOT,
  '/etcdserverpb.Auth/RoleDelete': ROOT,
  '/etcdserverpb.Auth/RoleList': ROOT,
  '/etcdserverpb.Auth/RoleGrantPermission': ROOT,
  '/etcdserverpb.Auth/RoleRevokePermission': ROOT,
  '/etcdserverpb.Auth/RoleGet': {
    answer: ({ role }: AuthRoleGetRequest) => ({ kind: 'show-role', role: nameOf(role) }),
  },
  '/v3lockpb.Lock/Lock': 'operations',
  '/v3lockpb.Lock/Unlock': 'operations',
  '/v3electionpb.Election/Campaign': 'operations',
  '/v3electionpb.Election/Proclaim': 'operations',
  '/v3electionpb.Election/Leader': 'operations',
  '/v3electionpb.Election/Observe': 'operations',
  '/v3electionpb.Election/Resign': 'operations',
};

/** Throws if the method is missing from RIGHTS. */
export function rightOf(path: string): Right {
  const right = RIGHTS[path];
  if (right === undefined) throw new Error(`${path} has no row in the table of rights, so it is not served`);
  return right;
}
