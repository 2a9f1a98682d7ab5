/**
 * The permission that each method needs while authentication is enabled. The server fails to start if a method is missing here.
 *
 * docs/operating/users.md documents the same permissions.
 */

import type { Purpose } from '@quorate/core';
import type {
  AlarmRequest,
  AuthRoleGetRequest,
  AuthUserGetRequest,
  LeaderRequest,
  LeaseLeasesRequest,
  LeaseTimeToLiveRequest,
  RangeRequest,
} from '@quorate/proto';
import type { Demand } from '@quorate/store';
import { nameOf } from '../../auth/callers.js';
import { keyOf, rangeEndOf } from '../common/translate.js';
import { candidatesOf, endOf } from '../concurrency/candidates.js';

/** The checks that a method needs besides those of UserDoor (user-door.ts), which authorizes each operation on the store. */
export interface Right {
  /** Set if the method ignores the call's credentials. */
  readonly isForAnyone?: true;
  /** The permission to check before the method runs. For a stream, `request` is undefined. */
  readonly before?: (request: never) => Demand;
  /** The permission to check against the current state when the response is built, and before each message of a stream. */
  readonly answer?: (request: never) => Demand | undefined;
  /** The kind of call, which decides whether a member that refuses clients still serves it (ClientGate). Default: `data`. */
  readonly purpose?: Purpose;
  /** Whether a learner serves the request. By default, only voters do. */
  readonly atLearner?: (request: never) => boolean;
}

const user = (): Demand => ({ kind: 'user' });
const root = (): Demand => ({ kind: 'root' });
const backup = (): Demand => ({ kind: 'backup' });

const OPERATIONS: Right = {};
/**
 * A write is authorized again where it is executed. There is no check on its response, which must not report an applied write as denied.
 */
const ROOT: Right = { before: root };
const ROOT_READS: Right = { before: root, answer: root };

const RIGHTS: Readonly<Record<string, Right>> = {
  '/etcdserverpb.KV/Range': { atLearner: ({ serializable }: RangeRequest) => serializable },
  '/etcdserverpb.KV/RangeStream': {
    answer: ({ key, rangeEnd }: RangeRequest) => ({ kind: 'watch', key: keyOf(key), rangeEnd: rangeEndOf(rangeEnd) }),
  },
  '/etcdserverpb.KV/Put': OPERATIONS,
  '/etcdserverpb.KV/DeleteRange': OPERATIONS,
  '/etcdserverpb.KV/Txn': OPERATIONS,
  '/etcdserverpb.KV/Compact': OPERATIONS,
  // Each watch of a stream is authorized on its own, in watch/watch-stream.ts and watch/single-watch.ts.
  '/etcdserverpb.Watch/Watch': OPERATIONS,
  '/etcdserverpb.Lease/LeaseGrant': OPERATIONS,
  '/etcdserverpb.Lease/LeaseRevoke': OPERATIONS,
  '/etcdserverpb.Lease/LeaseKeepAlive': { answer: user },
  '/etcdserverpb.Lease/LeaseTimeToLive': {
    answer: ({ ID, keys }: LeaseTimeToLiveRequest) => (keys ? { kind: 'lease-keys', lease: ID } : { kind: 'user' }),
  },
  '/etcdserverpb.Lease/LeaseLeases': {
    answer: ({ users }: LeaseLeasesRequest) => ({ kind: users ? 'root' : 'list-leases' }),
  },
  '/etcdserverpb.Cluster/MemberList': { before: user, answer: user },
  '/etcdserverpb.Cluster/MemberAdd': ROOT,
  '/etcdserverpb.Cluster/MemberRemove': ROOT,
  '/etcdserverpb.Cluster/MemberUpdate': ROOT,
  '/etcdserverpb.Cluster/MemberPromote': ROOT,
  '/etcdserverpb.Maintenance/Status': { before: user, purpose: 'status', atLearner: () => true },
  '/etcdserverpb.Maintenance/Alarm': {
    before: ({ action }: AlarmRequest) => ({ kind: action === 'GET' ? 'user' : 'root' }),
    answer: ({ action }: AlarmRequest) => (action === 'GET' ? user() : undefined),
  },
  '/etcdserverpb.Maintenance/Defragment': ROOT,
  '/etcdserverpb.Maintenance/Hash': ROOT,
  '/etcdserverpb.Maintenance/HashKV': ROOT,
  '/etcdserverpb.Maintenance/Snapshot': { before: backup, answer: backup, purpose: 'backup', atLearner: () => true },
  '/etcdserverpb.Maintenance/MoveLeader': ROOT,
  '/etcdserverpb.Maintenance/Downgrade': ROOT,
  // Anonymous callers are allowed, but an invalid token is rejected, as in etcd.
  '/etcdserverpb.Auth/AuthStatus': OPERATIONS,
  '/etcdserverpb.Auth/Authenticate': { isForAnyone: true, purpose: 'backup' },
  '/etcdserverpb.Auth/AuthEnable': ROOT,
  '/etcdserverpb.Auth/AuthDisable': ROOT,
  '/etcdserverpb.Auth/UserAdd': ROOT,
  '/etcdserverpb.Auth/UserDelete': ROOT,
  '/etcdserverpb.Auth/UserChangePassword': ROOT,
  '/etcdserverpb.Auth/UserGrantRole': ROOT,
  '/etcdserverpb.Auth/UserRevokeRole': ROOT,
  '/etcdserverpb.Auth/UserList': ROOT_READS,
  '/etcdserverpb.Auth/UserGet': {
    answer: ({ name }: AuthUserGetRequest) => ({ kind: 'show-user', user: nameOf(name) }),
  },
  '/etcdserverpb.Auth/RoleAdd': ROOT,
  '/etcdserverpb.Auth/RoleDelete': ROOT,
  '/etcdserverpb.Auth/RoleList': ROOT_READS,
  '/etcdserverpb.Auth/RoleGrantPermission': ROOT,
  '/etcdserverpb.Auth/RoleRevokePermission': ROOT,
  '/etcdserverpb.Auth/RoleGet': {
    answer: ({ role }: AuthRoleGetRequest) => ({ kind: 'show-role', role: nameOf(role) }),
  },
  '/v3lockpb.Lock/Lock': OPERATIONS,
  '/v3lockpb.Lock/Unlock': OPERATIONS,
  '/v3electionpb.Election/Campaign': OPERATIONS,
  '/v3electionpb.Election/Proclaim': OPERATIONS,
  '/v3electionpb.Election/Leader': OPERATIONS,
  '/v3electionpb.Election/Observe': {
    answer: ({ name }: LeaderRequest) => ({
      kind: 'watch',
      key: candidatesOf(keyOf(name)),
      rangeEnd: endOf(keyOf(name)),
    }),
  },
  '/v3electionpb.Election/Resign': OPERATIONS,
  // Only a stream's first request names the queue, so queue/queue.ts authorizes each message.
  '/quoratepb.Queue/Dispatch': OPERATIONS,
};

/** Throws if the method is missing from METHOD_POLICIES. */
export function rightOf(path: string): Right {
  const right = RIGHTS[path];
  if (right === undefined) throw new Error(`${path} has no row in the permission table, so it is not served`);
  return right;
}
