/** Bounds the keys that the comparisons of one transaction visit. Every member visits them in one turn, and a request needs few bytes for that. */
import { GRPC_CODES } from '@quorate/proto';
import type { ServedStore } from '@quorate/replica';
import { rangeOf, type TxnOperation } from '@quorate/store';
import { Refused } from '../common/translate.js';

/** So many keys take about 100 ms. The largest range does not count, so that one comparison works in a store of any size. */
const KEYS_MAX = 1_000_000;

function* countsOf(store: ServedStore, { compares, success, failure }: TxnOperation): Generator<number> {
  for (const { key, rangeEnd } of compares) {
    const response = rangeEnd === undefined ? undefined : store.range(rangeOf(key, rangeEnd, { countOnly: true }));
    // A range that the caller may not read fails the transaction before any comparison.
    if (response?.kind === 'range') yield response.count;
  }
  for (const branch of [success, failure])
    for (const operation of branch) if (operation.kind === 'txn') yield* countsOf(store, operation);
}

/** Returns the number of keys in the ranges that a transaction compares. Throws a Refused if there are too many. */
export function comparedKeys(store: ServedStore, txn: TxnOperation): number {
  let [total, largest] = [0, 0];
  for (const count of countsOf(store, txn)) {
    total += count;
    largest = Math.max(largest, count);
    if (total - largest > KEYS_MAX) {
      const message = `etcdserver: the comparisons cover too many keys; allowed: ${KEYS_MAX} beside the largest range`;
      throw new Refused({ code: GRPC_CODES.INVALID_ARGUMENT, message });
    }
  }
  return total;
}
