/** Puts failed jobs back into the queue. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { enqueueOperations, newToken } from '../add/adding.js';
import type { QueueKeys } from '../common/keys.js';
import { orderKeyOf } from '../common/order-keys.js';
import { retryOperations } from '../common/parts.js';
import { QueueReader } from '../common/reader.js';
import { type BatchResult, type JobSelection, selectJobs } from './job-selection.js';

/**
 * Retries the first of these jobs in one transaction, in this order. Returns undefined, and has changed nothing, if one
 * of them has changed meanwhile.
 */
export async function retryBatch(
  store: BasicStore,
  keys: QueueKeys,
  ids: readonly string[],
  selection: JobSelection,
  remaining: () => CallOptions,
): Promise<BatchResult | undefined> {
  const names = ids.map((id) => keys.of('failed', id));
  const records = await new QueueReader(store, keys, remaining).get(names, { keysOnly: false });
  const { jobs: selected, taken } = selectJobs(ids, records, selection, 1);
  const jobs = selected.flatMap(({ id, found, job }) => (job ? { id, found, job, priority: job.priority ?? 0 } : []));
  if (jobs.length === 0) return { taken, changed: 0 };

  // The order key comes first, so that a dispatcher sees it before its jobs.
  const orderKey = orderKeyOf(keys, jobs, () => newToken(store));
  const operations = orderKey === undefined ? [] : [op.put(orderKey, '')];
  for (const { id, found, job } of jobs) {
    const { value, excused: _excused, error: _error, stack: _stack, failedAt: _failedAt, ...kept } = job;
    const parent = job.parent && { ...job.parent, isRetried: true as const };
    operations.push(
      op.delete(found.key),
      ...enqueueOperations(store, keys, id, value, { ...kept, failures: 0, parent }),
      ...retryOperations(keys, id, job),
    );
  }

  const compare = jobs.map(({ found }) => when.modRevision(found.key, '=', found.modRevision));
  const { succeeded } = await commitWithReserve(store, compare, operations, [], remaining());
  return succeeded ? { taken, changed: jobs.length } : undefined;
}
