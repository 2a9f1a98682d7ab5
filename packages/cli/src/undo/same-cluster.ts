/**
 * Checks that the endpoints still lead to the cluster that the undo was planned on, and that it has all of the undo's
 * writes.
 */
import type { ClientStore } from '@quorate/client';
import { type ClusterPosition, identityOf } from '../connection/cluster-identity.js';
import { isWrite, type UndoPlan, type UndoWrite } from './plan.js';

/** Milliseconds for which the command waits for a cluster's id and term. */
const IDENTITY_TIMEOUT_MS = 3000;

/** Fetches the cluster's id and term. Returns `before` if the cluster is unreachable. */
export function fetchClusterIdentity(
  { client }: ClientStore,
  prefix: Buffer,
  before: ClusterPosition,
): Promise<ClusterPosition> {
  return identityOf(client, prefix, IDENTITY_TIMEOUT_MS).catch(() => before);
}

/**
 * Returns the writes that the store lacks, unless their keys were written after the comparison at `comparedRevision`. A
 * cluster that was restarted with --force-new-cluster or rolled back keeps its id, and may even have the same term.
 */
export async function missingWrites(
  store: ClientStore,
  prefix: Buffer,
  plan: UndoPlan,
  comparedRevision: number,
): Promise<UndoWrite[]> {
  const keys = store.kv.scan({ prefix })[Symbol.asyncIterator]();
  const missing: UndoWrite[] = [];
  let now = await keys.next();

  for (const one of plan.inKeyOrder()) {
    while (now.done !== true && now.value.key.compare(one.key) < 0) now = await keys.next();
    const found = now.done !== true && now.value.key.equals(one.key) ? now.value : undefined;
    const isDone = one.kind === 'delete' ? found === undefined : found?.value.equals(one.value) === true;
    if (isWrite(one) && !isDone && (found?.modRevision ?? 0) <= comparedRevision) missing.push(one);
  }
  return missing;
}
