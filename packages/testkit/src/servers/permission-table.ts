/**
 * Lists every method of etcd's API and who may call it. guards/permissions.slow.test.ts checks the table over each
 * protocol, and foreign/users.slow.test.ts checks it against a real etcd.
 */
import { type AnyMethod, type MessageInit, type Method, SERVICES } from '@quorate/proto';

/**
 * One caller for each kind of token.
 *
 * - `nobody` sends no token.
 * - `stranger` sends a made-up token.
 * - `former` sends the token of a deleted user.
 * - `outsider` is a valid user without access to the test's keys.
 * - `reader` may read the key `mine` and the keys with the prefix `shared`.
 * - `writer` may write the key `mine`, and may read and write the keys with the prefix `shared`.
 */
export const TOKEN_CALLERS = ['nobody', 'stranger', 'former', 'outsider', 'reader', 'writer', 'root'] as const;
export type TokenCaller = (typeof TOKEN_CALLERS)[number];
/** Every caller in the table. An "old JWT" is one that was issued before the last change to users or roles. */
export type CallerName = TokenCaller | `certificate of ${'reader' | 'writer'}` | 'JWT of root' | 'old JWT of root';

export type RouteCall = readonly [method: string, path: string, body?: unknown];

export interface PermissionRow {
  readonly method: AnyMethod;
  readonly request: object;
  /** Callers who have permission to make this call. */
  readonly allowedCallers: readonly CallerName[];
  readonly name?: string;
  /**
   * Set if the row cannot be tested against a real etcd, because etcd lacks the method or does not check its
   * permissions.
   */
  readonly isOurs?: true;
  /** HTTP requests under `/key` and `/cluster` that need the same permission as this method. */
  readonly http?: readonly RouteCall[];
}

const ROOT: readonly CallerName[] = ['root', 'JWT of root'];
/** Callers that may make admin calls. As in etcd, an admin call requires the root role but accepts an outdated JWT. */
const ADMIN: readonly CallerName[] = [...ROOT, 'old JWT of root'];
const READER: readonly CallerName[] = ['reader', 'certificate of reader', ...ROOT];
const WRITER: readonly CallerName[] = ['writer', 'certificate of writer', ...ROOT];
const READERS_AND_WRITERS: readonly CallerName[] = [...READER, ...WRITER];
const USERS: readonly CallerName[] = ['outsider', ...READERS_AND_WRITERS];

const bytes = (text: string): Uint8Array => Buffer.from(text);
const GRANTED_KEY = bytes('mine');
const FORBIDDEN_KEY = bytes('other');
/** The lease that the key `mine` is attached to. */
export const LEASE = 77n;
/**
 * The lease for all lock and election requests. Requests with the same lease count as the same owner, so no caller has
 * to wait for another.
 */
export const LOCK_LEASE = 78n;

function row<Request, Response>(
  method: Method<Request, Response>,
  request: MessageInit<Request>,
  allowedCallers: readonly CallerName[],
  more: Pick<PermissionRow, 'name' | 'isOurs' | 'http'> = {},
): PermissionRow {
  return { method, request: request as object, allowedCallers, ...more };
}

const KV = SERVICES['etcdserverpb.KV'];
const LEASES = SERVICES['etcdserverpb.Lease'];
const CLUSTER = SERVICES['etcdserverpb.Cluster'];
const MAINTENANCE = SERVICES['etcdserverpb.Maintenance'];
const AUTH = SERVICES['etcdserverpb.Auth'];
const WATCH = SERVICES['etcdserverpb.Watch'];
const LOCK = SERVICES['v3lockpb.Lock'];
const ELECTION = SERVICES['v3electionpb.Election'];

const ELECTION_NAME = bytes('shared/post');
const pastLeader = { name: ELECTION_NAME, key: bytes('shared/post/1'), rev: 1, lease: LOCK_LEASE };
const putMine = { requestPut: { key: GRANTED_KEY, value: bytes('1') } };
const putOther = { requestPut: { key: FORBIDDEN_KEY, value: bytes('1') } };

/** The requests to test. No request changes state that later requests depend on. */
export const ROWS: readonly PermissionRow[] = [
  // The lease requests must come first. They need the key `mine` to be attached to its lease, and later requests detach
  // the key.
  row(KV.Put, { key: GRANTED_KEY, value: bytes('1'), lease: LEASE }, WRITER, { name: 'Put, with a lease' }),
  row(LEASES.LeaseGrant, { TTL: 100 }, USERS),
  row(LEASES.LeaseTimeToLive, { ID: LEASE }, USERS),
  row(LEASES.LeaseTimeToLive, { ID: LEASE, keys: true }, READER, { name: 'LeaseTimeToLive, with keys' }),
  row(LEASES.LeaseKeepAlive, { ID: LEASE }, WRITER),
  row(LEASES.LeaseLeases, {}, READER),
  row(LEASES.LeaseRevoke, { ID: 4711n }, USERS, { name: 'LeaseRevoke, without keys' }),
  row(KV.Range, { key: GRANTED_KEY }, READER, {
    http: [
      ['GET', '/key/mine'],
      ['GET', '/key/mine?history=true'],
    ],
  }),
  row(KV.Range, { key: FORBIDDEN_KEY }, ROOT, { name: 'Range, another key', http: [['GET', '/key/other']] }),
  row(KV.RangeStream, { key: GRANTED_KEY }, READER),
  row(KV.RangeStream, { key: GRANTED_KEY, rangeEnd: bytes('\0') }, ROOT, { name: 'RangeStream, to the end' }),
  row(WATCH.Watch, { createRequest: { key: GRANTED_KEY } }, READER),
  row(WATCH.Watch, { createRequest: { key: GRANTED_KEY, rangeEnd: bytes('\0') } }, ROOT, { name: 'Watch, to the end' }),
  row(KV.Range, { key: GRANTED_KEY, serializable: true }, READER, { name: 'Range, serializable' }),
  row(KV.Range, { key: bytes('m'), rangeEnd: bytes('n') }, ROOT, { name: 'Range, wider than the right' }),
  row(KV.Range, { key: GRANTED_KEY, rangeEnd: bytes('\0') }, ROOT, { name: 'Range, to the end' }),
  row(KV.Put, { key: GRANTED_KEY, value: bytes('1') }, WRITER),
  row(KV.Put, { key: FORBIDDEN_KEY, value: bytes('1') }, ROOT, { name: 'Put, another key' }),
  row(KV.Put, { key: GRANTED_KEY, value: bytes('1'), prevKv: true }, ROOT, {
    name: 'Put, with prev_kv',
    http: [
      ['PUT', '/key/mine', { value: '1' }],
      ['POST', '/key', { key: 'mine', value: '1' }],
    ],
  }),
  row(KV.Put, { key: bytes('shared'), prevKv: true }, WRITER, {
    name: 'Put, with prev_kv and both permissions',
    http: [
      ['PUT', '/key/shared', { value: '1' }],
      ['POST', '/key', { key: 'shared', value: '1' }],
    ],
  }),
  row(KV.Put, { key: GRANTED_KEY, value: bytes('1'), change: 'APPEND' }, ROOT, {
    name: 'Put, with a change',
    isOurs: true,
  }),
  row(KV.Put, { key: GRANTED_KEY, value: bytes('1'), ttlMs: 60_000 }, WRITER, { name: 'Put, with a time to live' }),
  row(KV.DeleteRange, { key: GRANTED_KEY }, WRITER, { http: [['DELETE', '/key/mine']] }),
  row(KV.DeleteRange, { key: bytes('mine\0') }, ROOT, { name: 'DeleteRange, another key' }),
  row(KV.Txn, { failure: [{ requestDeleteRange: { key: GRANTED_KEY, prevKv: true } }] }, ROOT, {
    name: 'Txn, delete with prev_kv',
  }),
  row(KV.Txn, { success: [putMine] }, WRITER),
  row(KV.Txn, { success: [putMine], failure: [putOther] }, ROOT, { name: 'Txn, the other branch' }),
  row(KV.Txn, { success: [{ requestTxn: { success: [putOther] } }] }, ROOT, { name: 'Txn, nested' }),
  row(
    KV.Txn,
    { success: [{ requestTxn: { success: [{ requestPut: { ...putMine.requestPut, prevKv: true } }] } }] },
    ROOT,
    {
      name: 'Txn, nested with prev_kv',
    },
  ),
  row(KV.Txn, { compare: [{ key: GRANTED_KEY, target: 'VERSION', result: 'EQUAL', version: 99 }] }, READER, {
    name: 'Txn, a comparison',
  }),
  row(KV.Txn, { success: [{ requestRange: { key: GRANTED_KEY } }] }, READER, { name: 'Txn, reading' }),
  row(KV.Compact, { revision: 1_000_000 }, ADMIN, { http: [['POST', '/cluster/raise-revision', {}]] }),
  row(LOCK.Lock, { name: bytes('shared/lock'), lease: LOCK_LEASE }, WRITER),
  row(LOCK.Unlock, { key: bytes('shared/lock/1') }, WRITER),
  row(ELECTION.Campaign, { name: ELECTION_NAME, lease: LOCK_LEASE, value: GRANTED_KEY }, WRITER),
  row(ELECTION.Leader, { name: ELECTION_NAME }, READERS_AND_WRITERS),
  row(ELECTION.Observe, { name: ELECTION_NAME }, READERS_AND_WRITERS),
  row(ELECTION.Proclaim, { leader: pastLeader, value: GRANTED_KEY }, WRITER),
  row(ELECTION.Resign, { leader: pastLeader }, WRITER),
  row(CLUSTER.MemberList, {}, USERS, { http: [['GET', '/cluster/members']] }),
  row(CLUSTER.MemberAdd, { peerURLs: ['nonsense'] }, ADMIN, { isOurs: true, http: [['POST', '/cluster/members', {}]] }),
  row(CLUSTER.MemberRemove, { ID: 4711n }, ADMIN, { http: [['DELETE', '/cluster/members/missing']] }),
  row(CLUSTER.MemberUpdate, { ID: 4711n, peerURLs: ['http://127.0.0.1:1'] }, ADMIN),
  row(CLUSTER.MemberPromote, { ID: 4711n }, ADMIN, { http: [['POST', '/cluster/members/missing/promote']] }),
  row(MAINTENANCE.Status, {}, USERS, { http: [['GET', '/cluster/status']] }),
  row(MAINTENANCE.Alarm, { action: 'GET' }, USERS),
  row(MAINTENANCE.Alarm, { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: 1n }, ADMIN, {
    name: 'Alarm, deactivate',
  }),
  row(MAINTENANCE.Defragment, {}, ADMIN),
  row(MAINTENANCE.Snapshot, {}, ADMIN),
  row(MAINTENANCE.Hash, {}, ADMIN),
  row(MAINTENANCE.HashKV, {}, ADMIN),
  row(MAINTENANCE.MoveLeader, { targetID: 4711n }, ADMIN, { http: [['POST', '/cluster/transfer-leadership', []]] }),
  row(MAINTENANCE.Downgrade, { action: 'VALIDATE', version: '3.6.0' }, ADMIN),
  row(AUTH.AuthStatus, {}, ['nobody', 'old JWT of root', ...USERS]),
  // The test sends GET, which the server refuses only after the permission check. A POST would rotate the token key and
  // invalidate the tokens of all callers.
  row(AUTH.AuthEnable, {}, ADMIN, { http: [['GET', '/cluster/rotate-token-key']] }),
  row(AUTH.UserAdd, { name: 'root', password: 'long enough' }, ADMIN),
  row(AUTH.UserList, {}, ADMIN),
  row(AUTH.UserGet, { name: 'reader' }, [...READER, ...ADMIN]),
  row(AUTH.UserDelete, { name: 'missing' }, ADMIN),
  row(AUTH.UserChangePassword, { name: 'missing', password: 'long enough' }, ADMIN),
  row(AUTH.UserGrantRole, { user: 'missing', role: 'root' }, ADMIN),
  row(AUTH.UserRevokeRole, { name: 'missing', role: 'root' }, ADMIN),
  row(AUTH.RoleAdd, { name: 'reads' }, ADMIN),
  row(AUTH.RoleList, {}, ADMIN),
  row(AUTH.RoleGet, { role: 'reads' }, [...READER, ...ADMIN]),
  row(AUTH.RoleDelete, { role: 'missing' }, ADMIN),
  row(AUTH.RoleGrantPermission, { name: 'missing', perm: { key: GRANTED_KEY } }, ADMIN),
  row(AUTH.RoleRevokePermission, { role: 'missing', key: GRANTED_KEY }, ADMIN),
  // This request must come last, because it disables authentication. For the same reason, root must be the last caller
  // to send it.
  row(AUTH.AuthDisable, {}, ADMIN),
];

/**
 * Returns how a caller without permission is refused: the error message in etcd's API, and the status code in the HTTP
 * API at /key.
 */
export function refusalOf(caller: CallerName): readonly [text: string, status: number] {
  if (caller === 'nobody') return ['user name is empty', 401];
  if (caller === 'old JWT of root') return ['revision of auth store is old', 401];
  return caller === 'stranger' || caller === 'former' ? ['invalid auth token', 401] : ['permission denied', 403];
}
