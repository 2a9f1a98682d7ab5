/** Adds any number of jobs, in as few transactions as the store's limits allow. */
import { pluralize } from '@quorate/common/plural';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import type { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { isTooLarge, StoreError } from '@quorate/store/common/errors';
import type { QueueKeys } from '../common/keys.js';
import { areInOrder, hashOf } from '../common/order-keys.js';
import { type AddResult, addJobs, type PreparedJob } from './adding.js';

/**
 * Maximum number of jobs, and of operations, in one transaction. etcd allows 128 operations, and the deduplication key
 * needs a few.
 */
const OPERATIONS_MAX = 100;
/** Maximum bytes of jobs in one transaction, unless a single job has more. */
const BYTES_MAX = 512 * 1024;

export async function addInBatches(
  store: BasicStore,
  keys: QueueKeys,
  jobs: readonly PreparedJob[],
  call: CallOptions,
): Promise<AddResult[]> {
  const left = shareDeadline(store.clock, call);
  const results: AddResult[] = [];
  let jobsMax = OPERATIONS_MAX;

  while (results.length < jobs.length) {
    const batch = batchOf(jobs.slice(results.length, results.length + jobsMax));
    try {
      results.push(...(await addJobs(store, keys, batch, left())));
    } catch (error) {
      if (!isTooLarge(error) || batch.length === 1) {
        throw withProgress(error, results.length, batch.length, jobs.length);
      }
      jobsMax = batch.length >> 1;
    }
  }
  return results;
}

/**
 * Returns the first jobs that fit into a transaction. A transaction may write a key only once, so a repeated id begins
 * the next. So does an id with an earlier one's hash, which the order key could not tell apart.
 */
function batchOf(jobs: readonly PreparedJob[]): readonly PreparedJob[] {
  let [count, operations, bytes] = [0, 0, 0];
  for (const { success } of jobs) {
    operations += success.length;
    for (const { requestPut } of success) bytes += requestPut?.value?.length ?? 0;
    if (count > 0 && (operations > OPERATIONS_MAX || bytes > BYTES_MAX)) break;
    count += 1;
  }
  const batch = jobs.slice(0, count);
  if (areInOrder(batch)) return batch;

  const hashes = new Set<number>();
  const repeated = batch.findIndex(({ id }, at) => hashes.add(hashOf(id)).size === at);
  return repeated === -1 ? batch : batch.slice(0, repeated);
}

/**
 * Adds to an error how many jobs were written. The outcome becomes `unknown`, because any other would say that nothing
 * was written.
 */
function withProgress(error: unknown, done: number, sent: number, all: number): unknown {
  if (!(error instanceof StoreError) || (done === 0 && error.outcome !== 'unknown')) return error;
  const doubt = error.outcome === 'unknown' ? `, the next ${sent} may have been added` : '';
  const progress = `the first ${done} of ${pluralize(all, 'job was', 'jobs were')} added${doubt}, and the rest were not`;
  return new StoreError(error.code, 'unknown', `${error.message}; ${progress}`, { cause: error });
}
