/** Finds out which cluster a client talks to. */
import type { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';

export interface ClusterPosition {
  readonly clusterId: bigint;
  readonly raftTerm: number;
  readonly revision: number;
}

/**
 * Reads the header of a response about `key`, which the user must be allowed to read. A status request would not do:
 * a shared directory serves none, and some releases of etcd serve it only to root.
 */
export async function identityOf(client: Client, key: Buffer, deadlineMs?: number): Promise<ClusterPosition> {
  const request = { key: key.length > 0 ? key : Buffer.of(0), countOnly: true, serializable: true };
  const { header } = await client.call(SERVICES['etcdserverpb.KV'].Range, request, { deadlineMs });
  return { clusterId: header?.clusterId ?? 0n, raftTerm: header?.raftTerm ?? 0, revision: header?.revision ?? 0 };
}
