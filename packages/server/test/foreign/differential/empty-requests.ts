/** Calls every unary method with an empty request: etcd and Quorate must report the same error, with the same text. */
import { METHODS_BY_PATH } from '@quorate/proto';
import type { GrpcClient, Status } from '../support/grpc-client.js';

/** Methods that block on an empty request instead of answering, both in Quorate and in etcd. */
const WAITING: ReadonlySet<string> = new Set(['/v3lockpb.Lock/Lock', '/v3electionpb.Election/Campaign']);

/** Allowed differences: methods that etcd 3.4 lacks, and responses that newer versions have changed. */
const NEWER: ReadonlySet<string> = new Set([
  '/etcdserverpb.Maintenance/Downgrade',
  '/etcdserverpb.Auth/AuthStatus',
  // The empty request lacks both a role and a permission. etcd 3.4 reports the missing role, while 3.5 and later report
  // the missing permission.
  '/etcdserverpb.Auth/RoleGrantPermission',
  // etcd accepts a compaction at revision 0, because its compacted revision starts at -1 (see requests.ts).
  '/etcdserverpb.KV/Compact',
]);

export function emptyRequestPaths(): readonly string[] {
  const unary = [...METHODS_BY_PATH.values()].filter(({ kind }) => kind === 'unary');
  return unary.map(({ path }) => path).filter((path) => !WAITING.has(path) && !NEWER.has(path));
}

const RANGE = '/etcdserverpb.KV/Range';
/** A range request for the key `a`. */
const KEY_A = new Uint8Array([0x0a, 0x01, 0x61]);

/** Sends an empty request to each method and returns the statuses by path. */
export async function emptyRequestStatuses(client: GrpcClient): Promise<Readonly<Record<string, Status>>> {
  const statuses: Record<string, Status> = {};
  for (const path of emptyRequestPaths()) {
    const { code, message } = await client.callBytes(path, new Uint8Array(0));
    statuses[path] = { code, message };
    // etcd silently drops a membership change until its Raft layer has learned that the previous change was applied. A
    // linearizable read gives the Raft layer time to catch up.
    if (path.includes('.Cluster/')) await client.callBytes(RANGE, KEY_A);
  }
  return statuses;
}
