/** Puts failed jobs back into the queue. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { enqueueOperations, joinGroupOperations, newToken } from '../add/adding.js';
import { unlockGroupOperation } from '../common/job-operations.js';
import { QueueKeys, type StoredJob, unparsedJobIn } from '../common/keys.js';
import { orderKeyOf } from '../common/order-keys.js';
import { type RetryPlan, retryOperations } from '../common/parts.js';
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
 * Returns how the queued jobs above a grouped part get behind it, or undefined if none has a group. They move if all
 * groups above the part are its own, and none of them has started. Otherwise one may be in the part's way.
 */
async function planFor(store: BasicStore, reader: QueueReader, { group, parent }: StoredJob): Promise<RetryPlan> {
  if (group === undefined) return undefined;
  const [ids, compare]: [string[], Condition[]] = [[], []];
  let hasOtherGroup = false;
  for (let [link, level] = [parent, 0]; link !== undefined && !link.isGroupFree; level++) {
    const keys = new QueueKeys(link.queue);
    const key = keys.of('jobs', link.id);
    // A failed job between the two may be retried next, and the job above it then waits for this part again.
    const names = [key, keys.of('failed', link.id)];
    const records = level < LEVELS_MAX && (await reader.get(names, { keysOnly: false }).catch(ignoreDenial));
    if (!records) return 'blocked';
    const [found, failed] = records;
    const record = found ?? failed;
    const above = record && unparsedJobIn(record.value);
    if (above?.group !== undefined) {
      hasOtherGroup ||= above.group !== group || keys.name !== reader.keys.name;
      if (found) ids.push(link.id);
    }
    compare.push(when.createRevision(key, '=', found?.createRevision ?? 0), when.absent(keys.of('claims', link.id)));
    link = above?.parent;
  }
  if (ids.length === 0) return undefined;
  const moveOf = (id: string): readonly Operation[] => [
    unlockGroupOperation(reader.keys, group, id),
    ...joinGroupOperations(store, reader.keys, id, group),
  ];
  return hasOtherGroup ? 'blocked' : { compare, move: () => ids.flatMap(moveOf) };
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
  const plans = await Promise.all(jobs.map(({ job }) => planFor(store, reader, job)));
  if (jobs.length > 1 && plans.some((plan) => typeof plan === 'object')) return undefined;

  // The order key comes first, so that a dispatcher sees it before its jobs.
  const orderKey = orderKeyOf(keys, jobs, () => newToken(store));
  const operations = orderKey === undefined ? [] : [op.put(orderKey, '')];
  for (const [at, { id, found, job }] of jobs.entries()) {
    const { value, excused: _excused, error: _error, stack: _stack, failedAt: _failedAt, ...kept } = job;
    const parent = job.parent && { ...job.parent, isRetried: true as const };
    operations.push(
      op.delete(found.key),
      ...enqueueOperations(store, keys, id, value, { ...kept, failures: 0, parent }),
    );
    operations.push(...retryOperations(keys, id, job, plans[at]));
  }

  const compare = jobs.map(({ found }) => when.modRevision(found.key, '=', found.modRevision));
  const { succeeded } = await commitWithReserve(store, compare, operations, [], remaining());
  return succeeded ? { taken, changed: jobs.length } : undefined;
}
