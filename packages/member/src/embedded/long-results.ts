/** Reads ranges and large transaction results a bounded slice at a time, and converts them for the application. */
import type { KeyValue, OperationResult, RangeResult } from '@quorate/api';
import { StoreError } from '@quorate/api';
import { tooManyResults } from '@quorate/replica';
import {
  CHEAP_READ_STEPS_MAX,
  type LongResponse,
  nextSlice,
  type RangeOperation,
  type RangeWalk,
  type Response,
  SLICE_STEPS,
} from '@quorate/state-machine';
import { toError } from '../member/interface/member-errors.js';
import { storeError } from '../member/key-value.js';
import { slicedWork } from '../member/sliced-work.js';
import type { ServedStore } from '../member/user-executor.js';
import { keyValueOf, resultOf } from './requests.js';

/** Runs before a slice is copied. It may throw to end the read. */
export type CheckSlice = (slice: ReturnType<typeof nextSlice>) => void;

/** Reads a range in slices, yielding to other work in between. Stops early if the signal is aborted. */
export async function readRangeInSlices(
  store: ServedStore,
  operation: RangeOperation,
  signal?: AbortSignal,
  checkSlice?: CheckSlice,
): Promise<RangeResult> {
  const { revision } = store;
  const walk = store.walkRange(operation);
  if ('kind' in walk) throw storeError(walk);

  const keyValues: KeyValue[] = [];
  const copy = (steps: number): void => {
    const slice = nextSlice(walk, steps);
    checkSlice?.(slice);
    for (const found of slice) keyValues.push(keyValueOf(found));
  };

  copy(slicedWork.mayBegin() ? SLICE_STEPS : CHEAP_READ_STEPS_MAX);
  if (!walk.isDone) {
    walk.retain();
    try {
      await slicedWork.run(() => {
        signal?.throwIfAborted();
        if (walk.isAborted) throw new StoreError('busy', 'rejected', 'too many slow reads are in progress');
        copy(SLICE_STEPS);
        return !walk.isDone;
      });
    } finally {
      walk.release();
    }
  }

  return { revision, more: walk.more, count: walk.count, keyValues };
}

/**
 * Reads a large response. Call this synchronously when it arrives. Rejects if its ranges return more than `resultsMax`
 * key-values, which would fill the heap.
 */
export async function longResultOf({ response, walks }: LongResponse, resultsMax: number): Promise<OperationResult> {
  const found = new Map<RangeWalk, KeyValue[]>();
  let resultsLeft = resultsMax;

  // The store must not abort these reads, because the command cannot be repeated. They never wait for a slow client.
  for (const walk of walks.values()) walk.retain(true);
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
