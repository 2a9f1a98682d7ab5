/**
 * Ends the delays of many jobs in one transaction. A program may have keys of its own below the queue's name, so a key
 * counts as a delay only if it expires and has a job.
 */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { prefixRange } from '@quorate/store/arguments/selection';
import { Extension } from '@quorate/store/backend/extension';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { octets } from '@quorate/store/common/octets';
import { type QueueKeys, REPEAT_IDS } from '../common/keys.js';
import { QueueReader } from '../common/reader.js';
import { spanOf } from './batch-removal.js';
import type { BatchResult, JobSelection } from './job-selection.js';

/** Maximum jobs that get an operation each. etcd allows 128 operations. */
const SINGLE_JOBS_MAX = 100;

/** Returns a revision at which every delay had a job, or undefined. etcd ignores the filter, and so cannot tell. */
export async function checkDelays(store: BasicStore, keys: QueueKeys, call: CallOptions): Promise<number | undefined> {
  const request = {
    ...prefixRange(octets(keys.of('delays', ''))),
    unlessUnder: [octets(keys.of('jobs', ''))],
    limit: 1,
  };
  const jobless = await new Extension(store.clock).use(() => new QueueReader(store, keys, () => call).range(request));
  return jobless?.keyValues.length === 0 ? jobless.revision : undefined;
}

/** Promotes the first of these jobs, whose ids must be in the order of their keys. */
export async function promoteBatch(
  store: BasicStore,
  keys: QueueKeys,
  ids: readonly string[],
  { checkedRevision }: JobSelection,
  remaining: () => CallOptions,
): Promise<BatchResult> {
  // One deletion covers all delays from the first id to the last, unless another key may lie between them.
  const mayHoldRepeats = (ids[0] as string) < REPEAT_IDS && (ids.at(-1) as string) > REPEAT_IDS;
  if (checkedRevision !== undefined && !mayHoldRepeats) {
    const span = spanOf(keys.of('delays', ''), ids);
    const compare = [when.lease(span, '!=', 0n), when.modRevision(span, '<', checkedRevision + 1)];
    const [result] = (await commitWithReserve(store, compare, [op.delete(span)], [], remaining())).results;
    if (result?.kind === 'delete') return { taken: ids.length, changed: result.deleted };
  }

  const deletions = ids.slice(0, SINGLE_JOBS_MAX).map((id) => {
    const delay = keys.of('delays', id);
    return op.txn([when.exists(keys.of('jobs', id)), when.lease(delay, '!=', 0n)], [op.delete(delay)], []);
  });
  const { results } = await commitWithReserve(store, [], deletions, [], remaining());
  return { taken: deletions.length, changed: results.filter((one) => one.kind === 'txn' && one.succeeded).length };
}
