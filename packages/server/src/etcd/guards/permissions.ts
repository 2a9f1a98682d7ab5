/**
 * The permission that each method needs while authentication is enabled. The server fails to start if a method is
 * missing here.
 *
 * docs/operating/users.md documents the same permissions.
 */

import type {
  AlarmRequest,
  AuthRoleGetRequest,
  AuthUserGetRequest,
  LeaderRequest,
  LeaseLeasesRequest,
  LeaseTimeToLiveRequest,
  RangeRequest,
} from '@quorate/proto';
import type { CallPurpose } from '@quorate/replica';
import type { AccessRequest } from '@quorate/state-machine';
import { toStoredName } from '../../auth/callers.js';
import { keyOf, rangeEndOf } from '../common/translate.js';
import { candidatePrefix, candidateRangeEnd } from '../concurrency/candidates.js';

/**
 * The checks that a method needs besides those of UserExecutor (user-executor.ts), which authorizes each operation on
 * the store.
 */
export interface MethodPolicy {
  /** Set if the method ignores the call's credentials. */
  readonly isForAnyone?: true;
  /** The permission to check before the method runs. For a stream, `request` is undefined. */
  readonly before?: (request: never) => AccessRequest;
  /**
   * The permission to check against the current state when the response is built, and before each message of a stream.
   */
  readonly onResponse?: (request: never) => AccessRequest | undefined;
  /**
   * The kind of call, which decides whether a member that refuses clients still serves it (ClientGate). Default:
   * `data`.
   */
  readonly purpose?: CallPurpose;
  /** Whether a learner serves the request. By default, only voters do. */
  readonly isServedByLearner?: (request: never) => boolean;
}

const user = (): AccessRequest => ({ kind: 'user' });
const root = (): AccessRequest => ({ kind: 'root' });
const backup = (): AccessRequest => ({ kind: 'backup' });

const CHECKED_PER_OPERATION: MethodPolicy = {};
/**
 * A write is authorized again where it is executed. There is no check on its response, which must not report an applied
 * write as denied.
 */
const ROOT_ONLY: MethodPolicy = { before: root };
const ROOT_READS: MethodPolicy = { before: root, onResponse: root };

const METHOD_POLICIES: Readonly<Record<string, MethodPolicy>> = {
  '/etcdserverpb.KV/Range': { isServedByLearner: ({ serializable }: RangeRequest) => serializable },
  '/etcdserverpb.KV/RangeStream': {
    onResponse: ({ key, rangeEnd }: RangeRequest) => ({
      kind: 'watch',
      key: keyOf(key),
      rangeEnd: rangeEndOf(rangeEnd),
    }),
  },
  '/etcdserverpb.KV/Put': CHECKED_PER_OPERATION,
  '/etcdserverpb.KV/DeleteRange': CHECKED_PER_OPERATION,
  '/etcdserverpb.KV/Txn': CHECKED_PER_OPERATION,
  '/etcdserverpb.KV/Compact': CHECKED_PER_OPERATION,
  // Each watch of a stream is authorized on its own, in watch/watch-stream.ts and watch/single-watch.ts.
  '/etcdserverpb.Watch/Watch': CHECKED_PER_OPERATION,
  '/etcdserverpb.Lease/LeaseGrant': CHECKED_PER_OPERATION,
  '/etcdserverpb.Lease/LeaseRevoke': CHECKED_PER_OPERATION,
  '/etcdserverpb.Lease/LeaseKeepAlive': { onResponse: user },
  '/etcdserverpb.Lease/LeaseTimeToLive': {
    onResponse: ({ ID, keys }: LeaseTimeToLiveRequest) => (keys ? { kind: 'lease-keys', lease: ID } : { kind: 'user' }),
  },
  '/etcdserverpb.Lease/LeaseLeases': {
    onResponse: ({ users }: LeaseLeasesRequest) => ({ kind: users ? 'root' : 'list-leases' }),
  },
  '/etcdserverpb.Cluster/MemberList': { before: user, onResponse: user },
  '/etcdserverpb.Cluster/MemberAdd': ROOT_ONLY,
  '/etcdserverpb.Cluster/MemberRemove': ROOT_ONLY,
  '/etcdserverpb.Cluster/MemberUpdate': ROOT_ONLY,
  '/etcdserverpb.Cluster/MemberPromote': ROOT_ONLY,
  '/etcdserverpb.Maintenance/Status': { before: user, purpose: 'status', isServedByLearner: () => true },
  '/etcdserverpb.Maintenance/Alarm': {
    before: ({ action }: AlarmRequest) => ({ kind: action === 'GET' ? 'user' : 'root' }),
    onResponse: ({ action }: AlarmRequest) => (action === 'GET' ? user() : undefined),
  },
  '/etcdserverpb.Maintenance/Defragment': ROOT_ONLY,
  '/etcdserverpb.Maintenance/Hash': ROOT_ONLY,
  '/etcdserverpb.Maintenance/HashKV': ROOT_ONLY,
  '/etcdserverpb.Maintenance/Snapshot': {
    before: backup,
    onResponse: backup,
    purpose: 'backup',
    isServedByLearner: () => true,
  },
  '/etcdserverpb.Maintenance/MoveLeader': ROOT_ONLY,
  '/etcdserverpb.Maintenance/Downgrade': ROOT_ONLY,
  // Anonymous callers are allowed, but an invalid token is rejected, as in etcd.
  '/etcdserverpb.Auth/AuthStatus': CHECKED_PER_OPERATION,
  '/etcdserverpb.Auth/Authenticate': { isForAnyone: true, purpose: 'backup' },
  '/etcdserverpb.Auth/AuthEnable': ROOT_ONLY,
  '/etcdserverpb.Auth/AuthDisable': ROOT_ONLY,
  '/etcdserverpb.Auth/UserAdd': ROOT_ONLY,
  '/etcdserverpb.Auth/UserDelete': ROOT_ONLY,
  '/etcdserverpb.Auth/UserChangePassword': ROOT_ONLY,
  '/etcdserverpb.Auth/UserGrantRole': ROOT_ONLY,
  '/etcdserverpb.Auth/UserRevokeRole': ROOT_ONLY,
  '/etcdserverpb.Auth/UserList': ROOT_READS,
  '/etcdserverpb.Auth/UserGet': {
    onResponse: ({ name }: AuthUserGetRequest) => ({ kind: 'show-user', user: toStoredName(name) }),
  },
  '/etcdserverpb.Auth/RoleAdd': ROOT_ONLY,
  '/etcdserverpb.Auth/RoleDelete': ROOT_ONLY,
  '/etcdserverpb.Auth/RoleList': ROOT_READS,
  '/etcdserverpb.Auth/RoleGrantPermission': ROOT_ONLY,
  '/etcdserverpb.Auth/RoleRevokePermission': ROOT_ONLY,
  '/etcdserverpb.Auth/RoleGet': {
    onResponse: ({ role }: AuthRoleGetRequest) => ({ kind: 'show-role', role: toStoredName(role) }),
  },
  '/v3lockpb.Lock/Lock': CHECKED_PER_OPERATION,
  '/v3lockpb.Lock/Unlock': CHECKED_PER_OPERATION,
  '/v3electionpb.Election/Campaign': CHECKED_PER_OPERATION,
  '/v3electionpb.Election/Proclaim': CHECKED_PER_OPERATION,
  '/v3electionpb.Election/Leader': CHECKED_PER_OPERATION,
  '/v3electionpb.Election/Observe': {
    onResponse: ({ name }: LeaderRequest) => ({
      kind: 'watch',
      key: candidatePrefix(keyOf(name)),
      rangeEnd: candidateRangeEnd(keyOf(name)),
    }),
  },
  '/v3electionpb.Election/Resign': CHECKED_PER_OPERATION,
  // Only a stream's first request names the queue, so queue/queue.ts authorizes each message.
  '/quoratepb.Queue/Dispatch': CHECKED_PER_OPERATION,
};

/** Throws if the method is missing from METHOD_POLICIES. */
export function methodPolicyOf(path: string): MethodPolicy {
  const policy = METHOD_POLICIES[path];
  if (policy === undefined) throw new Error(`cannot serve ${path}: the method is missing from the permission table`);
  return policy;
}
