/** Reads the postponed results of a transaction in slices, and converts them for the application. */
import type { KeyValue, OperationResult } from '@quorate/api';
import { type LongAnswer, nextSlice, type RangeWalk, type Response } from '@quorate/store';
import { tooManyResults } from '../core/common/failure.js';
import { toError } from '../member/interface/member-errors.js';
import { slicedWork } from '../member/sliced-work.js';
import { keyValueOf, resultOf } from './requests.js';

/**
 * Call this in the turn that gave the response. Rejects if the walks return more than `resultsMax` key-values, which would fill the heap.
 */
export async function longResultOf({ response, walks }: LongAnswer, resultsMax: number): Promise<OperationResult> {
  const found = new Map<RangeWalk, KeyValue[]>();
  let resultsLeft = resultsMax;
  // The store must not abort these reads, because the command cannot be repeated. They never wait for a slow client.
  for (const walk of walks.values()) walk.keep(true);
  try {
    for (const walk of walks.values()) {
      const keyValues: KeyValue[] = [];
      found.set(walk, keyValues);
      await slicedWork.run(() => {
        const slice = nextSlice(walk);
        resultsLeft -= slice.length;
        if (resultsLeft < 0) throw toError(tooManyResults(resultsMax));
        for (const stored of slice) keyValues.push(keyValueOf(stored));
        return !walk.isDone;
      });
      walk.release();
    }
  } finally {
    for (const walk of walks.values()) walk.release();
  }
  const completed = (one: Response): OperationResult => {
    if (one.kind === 'txn') return { kind: 'txn', succeeded: one.succeeded, results: one.responses.map(completed) };
    const walk = walks.get(one);
    if (walk === undefined) return resultOf(one);
    const keyValues = found.get(walk) as KeyValue[];
    if (one.kind === 'delete') return { kind: 'delete', deleted: one.deleted, previous: keyValues };
    return { kind: 'range', keyValues, count: walk.count, more: walk.more };
  };
  return completed(response);
}
