/** Puts failed jobs back into the queue. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import type { Condition } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { enqueueOperations, joinGroupOperations, newToken } from '../add/adding.js';
import { unlockGroupOperation } from '../common/job-operations.js';
import { QueueKeys, type StoredJob, unparsedJobIn } from '../common/keys.js';
import { orderKeyOf } from '../common/order-keys.js';
import { retryOperations } from '../common/parts.js';
import { QueueReader } from '../common/reader.js';
import { type BatchResult, type JobSelection, selectJobs } from './job-selection.js';

/** Maximum levels of jobs that move behind a retried part, so that the write fits the limits of every server. */
const LEVELS_MAX = 16;

/** A user may retry a part without any permission on the queues of the jobs above it. */
function ignoreDenial(error: unknown): undefined {
  if (error instanceof StoreError && error.kind === 'denied') return undefined;
  throw error;
}

/**
 * Returns the ids of the queued jobs above a part in its group, nearest first, with the conditions that none has
 * started. Returns undefined if there is none, or a job above the part may be in another group.
 */
async function jobsAbove(
  reader: QueueReader,
  { group, parent }: StoredJob,
): Promise<{ group: string; ids: readonly string[]; compare: readonly Condition[] } | undefined> {
  if (group === undefined) return undefined;
  const [ids, compare]: [string[], Condition[]] = [[], []];
  for (let [link, level] = [parent, 0]; link !== undefined && !link.isGroupFree; level++) {
    if (level === LEVELS_MAX) return undefined;
    const keys = new QueueKeys(link.queue);
    const key = keys.of('jobs', link.id);
    // A failed job between the two may be retried next, and the job above it then waits for this part again.
    const records = await reader.get([key, keys.of('failed', link.id)], { keysOnly: false }).catch(ignoreDenial);
    if (records === undefined) return undefined;
    const [found, failed] = records;
    const record = found ?? failed;
    const above = record && unparsedJobIn(record.value);
    if (above?.group !== undefined && (above.group !== group || keys.name !== reader.keys.name)) return undefined;
    if (found && above?.group === group) ids.push(link.id);
    compare.push(when.createRevision(key, '=', found?.createRevision ?? 0), when.absent(keys.of('claims', link.id)));
    link = above?.parent;
  }
  return ids.length === 0 ? undefined : { group, ids, compare };
}

/**
 * Retries the first of these jobs in one transaction, in this order. Returns undefined, and has changed nothing, if one
 * of them has changed meanwhile, or needs a transaction of its own.
 */
export async function retryBatch(
  store: BasicStore,
  keys: QueueKeys,
  ids: readonly string[],
  selection: JobSelection,
  remaining: () => CallOptions,
): Promise<BatchResult | undefined> {
  const names = ids.map((id) => keys.of('failed', id));
  const reader = new QueueReader(store, keys, remaining);
  const records = await reader.get(names, { keysOnly: false });
  const { jobs: selected, taken } = selectJobs(ids, records, selection, 1);
  const jobs = selected.flatMap(({ id, found, job }) => (job ? { id, found, job, priority: job.priority ?? 0 } : []));
  if (jobs.length === 0) return { taken, changed: 0 };

  // Two parts may have one parent, and a transaction cannot move it twice.
  const [above] = (await Promise.all(jobs.map(({ job }) => jobsAbove(reader, job)))).filter(Boolean);
  if (above !== undefined && jobs.length > 1) return undefined;

  // The order key comes first, so that a dispatcher sees it before its jobs.
  const orderKey = orderKeyOf(keys, jobs, () => newToken(store));
  const operations = orderKey === undefined ? [] : [op.put(orderKey, '')];
  for (const { id, found, job } of jobs) {
    const { value, excused: _excused, error: _error, stack: _stack, failedAt: _failedAt, ...kept } = job;
    const parent = job.parent && { ...job.parent, isRetried: true as const };
    operations.push(
      op.delete(found.key),
      ...enqueueOperations(store, keys, id, value, { ...kept, failures: 0, parent }),
    );
    // The part goes to the end of its group, so a job that is to wait for it must go behind it.
    const moves = above?.ids.flatMap((one) => [
      unlockGroupOperation(keys, above.group, one),
      ...joinGroupOperations(store, keys, one, above.group),
    ]);
    operations.push(...retryOperations(keys, id, job, above && { compare: above.compare, operations: moves ?? [] }));
  }

  const compare = jobs.map(({ found }) => when.modRevision(found.key, '=', found.modRevision));
  const { succeeded } = await commitWithReserve(store, compare, operations, [], remaining());
  return succeeded ? { taken, changed: jobs.length } : undefined;
}
