/**
 * Classifies requests as reads or writes. As in etcd's clients, a request that was already sent is retried only if it
 * is a read.
 */
import type { AlarmRequest, AnyMethod, MessageInit, RangeRequest, RequestOp, TxnRequest } from '@quorate/proto';
import { hasOperations, isSerializable } from '@quorate/proto/txn-parts';

const READ_METHODS: ReadonlySet<string> = new Set([
  '/etcdserverpb.KV/Range',
  '/etcdserverpb.KV/RangeStream',
  '/etcdserverpb.Watch/Watch',
  '/etcdserverpb.Lease/LeaseTimeToLive',
  '/etcdserverpb.Lease/LeaseLeases',
  '/etcdserverpb.Cluster/MemberList',
  '/etcdserverpb.Maintenance/Status',
  '/etcdserverpb.Maintenance/Hash',
  '/etcdserverpb.Maintenance/HashKV',
  '/etcdserverpb.Maintenance/Snapshot',
  '/etcdserverpb.Auth/AuthStatus',
  '/etcdserverpb.Auth/Authenticate',
  '/etcdserverpb.Auth/UserGet',
  '/etcdserverpb.Auth/UserList',
  '/etcdserverpb.Auth/RoleGet',
  '/etcdserverpb.Auth/RoleList',
  '/v3electionpb.Election/Leader',
  '/v3electionpb.Election/Observe',
  '/quoratepb.Queue/Dispatch',
  '/grpc.health.v1.Health/Check',
  '/grpc.health.v1.Health/Watch',
]);

/** Maximum nesting depth to which a transaction is inspected for writes. A deeper transaction is treated as a write. */
const DEPTH_MAX = 8;

export function isRead(method: Pick<AnyMethod, 'path'>, request: unknown): boolean {
  if (method.path === '/etcdserverpb.KV/Txn') return isReadOnly(request as MessageInit<TxnRequest>, 0);
  if (method.path === '/etcdserverpb.Maintenance/Alarm') {
    return ((request as MessageInit<AlarmRequest>).action ?? 'GET') === 'GET';
  }
  return READ_METHODS.has(method.path);
}

/** Returns whether only a voting member serves the request. A learner would refuse it. */
export function needsVoter({ path }: Pick<AnyMethod, 'path'>, request: unknown): boolean {
  if (path === '/etcdserverpb.KV/Range') return (request as MessageInit<RangeRequest>).serializable !== true;
  return path !== '/etcdserverpb.Maintenance/Status';
}

/** A serializable read, which a member serves from its local state. */
export interface LocalRead {
  /** The requested revision, or 0 for the latest. */
  readonly revision: number;
  linearizable(): object;
}

export function localReadOf({ path }: Pick<AnyMethod, 'path'>, request: unknown): LocalRead | undefined {
  if (path === '/etcdserverpb.KV/Range') {
    const range = request as MessageInit<RangeRequest>;
    if (range.serializable !== true) return undefined;
    return { revision: range.revision ?? 0, linearizable: () => ({ ...range, serializable: false }) };
  }

  const txn = request as MessageInit<TxnRequest>;
  if (path !== '/etcdserverpb.KV/Txn' || !isSerializable(txn) || !hasOperations(txn)) return undefined;

  const { compare = [], success = [], failure = [] } = txn;
  const revisions = [...success, ...failure].map(({ requestRange }) => requestRange?.revision ?? 0);
  return {
    // Conditions always read the newest revision.
    revision: compare.length > 0 ? 0 : revisions.reduce((lowest, one) => Math.min(lowest, one)),
    linearizable: () => ({ compare, success: success.map(asLinearizable), failure: failure.map(asLinearizable) }),
  };
}

function asLinearizable({ requestRange }: MessageInit<RequestOp>): MessageInit<RequestOp> {
  return { requestRange: { ...requestRange, serializable: false } };
}

function isReadOnly({ success, failure }: MessageInit<TxnRequest>, depth: number): boolean {
  return areReads(success, depth) && areReads(failure, depth);
}

function areReads(operations: MessageInit<TxnRequest>['success'], depth: number): boolean {
  for (const { requestPut, requestDeleteRange, requestTxn } of operations ?? []) {
    if (requestPut !== undefined || requestDeleteRange !== undefined) return false;
    if (requestTxn !== undefined && (depth >= DEPTH_MAX || !isReadOnly(requestTxn, depth + 1))) return false;
  }
  return true;
}
