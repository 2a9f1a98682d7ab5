/**
 * Removes a job. The handler of a running job may take a while to obey its signal, so the job retains its group lock meanwhile. The worker
 * releases that lock after the handler, and a dispatcher does so if the worker's lease ends.
 */
import type { CallOptions } from '../../arguments/call-options.js';
import { StoreError } from '../../common/errors.js';
import { recordIn } from '../../common/records.js';
import type { KeyValue, Operation, TxnResult } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';
import { op, when } from '../../store/operations.js';
import { commit } from '../reserve.js';
import { firstOf } from '../results.js';
import { leaving } from './claims.js';
import { type QueueKeys, RESULTS, unparsedJobIn } from './keys.js';
import { freeingId } from './receipts.js';

/** Returns false if no job has this id. `remaining` returns the options for the next request. */
export async function removeJob(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  left: () => CallOptions,
): Promise<boolean> {
  const homes = [keys.of('jobs', id), keys.of('failed', id), keys.of(RESULTS, id)];
  const claimKey = keys.of('claims', id);
  const marks = [keys.mark('alone', id), keys.mark('shared', id), keys.mark('postponed', id)];
  const others = [claimKey, keys.of('delays', id), ...marks];
  const read = await commit(store, [], [op.get(keys.of('jobs', id)), op.get(claimKey)], [], left());
  const [queued, claim] = read.results.map(firstOf);
  const job = (queued && unparsedJobIn(queued.value)) ?? { failures: 0, group: undefined };
  const line = job.group === undefined ? undefined : keys.line(job.group);
  const own = [...homes, ...others, ...(line === undefined ? [] : [keys.behind(id), line + id])].map((key) =>
    op.delete(key),
  );
  const deletions = [...own, ...leaving(keys, id, job)];
  const operations =
    line !== undefined && claim !== undefined && (await endsKeptTurns(store, keys, claim, left()))
      ? [
          ...own,
          ...leaving(keys, id, { ...job, group: undefined }),
          op.put(line, keys.keptTurn(claim.lease, claim.createRevision)),
        ]
      : deletions;
  const compare = line === undefined ? [] : [when.createRevision(claimKey, '=', claim?.createRevision ?? 0)];
  const write = (success: readonly Operation[]): Promise<TxnResult> => commit(store, compare, success, [], left());
  const { succeeded, results } = await write([...operations, freeingId(keys.receipt(id))]).catch((error: unknown) => {
    // A full store without reserved space accepts only deletions. A deduplication key then keeps the id in use until it expires.
    if (!(error instanceof StoreError) || error.kind !== 'no-space') throw error;
    return write(deletions);
  });
  if (!succeeded) return await removeJob(store, keys, id, left);
  return results.slice(0, homes.length).some((result) => result.kind === 'delete' && result.deleted > 0);
}

/** Whether the claim's worker releases the group lock of a removed job. A worker of release 0.8.0 never would. */
async function endsKeptTurns(store: BasicStore, keys: QueueKeys, claim: KeyValue, call: CallOptions): Promise<boolean> {
  const worker = await store.kv.get(keys.worker(claim.lease), call);
  const record = (worker && recordIn(worker.value)) as { readonly endsKeptTurns?: unknown } | null | undefined;
  return record?.endsKeptTurns === true;
}
