/** Detects transactions that read many keys, so that their results can be sent in slices. */

import type { ServedStore } from '@quorate/replica';
import { type Operation, type RangeWalk, SLICE_STEPS, type TxnOperation } from '@quorate/replica/internal';
import type { List } from './service.js';

/**
 * Returns iterators over the results of a read-only transaction. Returns undefined if the results are small or if the store rejects the
 * transaction.
 */
export function longTransaction(
  store: ServedStore,
  operation: TxnOperation,
): Pick<List, 'walks' | 'succeeded'> | undefined {
  if (![...operation.success, ...operation.failure].some(hasManyKeys)) return undefined;
  const [success, failure] = [operation.success.map(countedNow), operation.failure.map(countedNow)];
  const counted = store.query({ ...operation, success, failure });
  if (counted.kind !== 'txn') return undefined;
  const { succeeded, responses } = counted;
  const keys = responses.reduce((sum, response) => sum + (response.kind === 'range' ? response.count : 0), 0);
  if (keys <= SLICE_STEPS) return undefined;
  const walks: RangeWalk[] = [];
  for (const range of succeeded ? operation.success : operation.failure) {
    const walk = range.kind === 'range' ? store.walkRange(range) : undefined;
    if (walk === undefined || 'kind' in walk) return undefined;
    walks.push(walk);
  }
  return { walks, succeeded };
}

function hasManyKeys(operation: Operation): boolean {
  return operation.kind === 'range' && operation.rangeEnd !== undefined;
}

/** Converts a range operation into a cheap count-only query at the current revision. */
function countedNow(operation: Operation): Operation {
  return operation.kind === 'range' ? { ...operation, revision: 0, countOnly: true } : operation;
}
