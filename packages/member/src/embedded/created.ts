/**
 * Finds out afterwards whether a put has created its key. A put that returned the previous pair would show the same,
 * but write deduplication cannot cache a large pair, and a retry would then end with an unknown outcome.
 */

import { failure, type Result, success } from '@quorate/replica';
import { type PutOperation, rangeOf, type StateMachine } from '@quorate/state-machine';
import { type ServedExecutor, UserExecutor } from '../member/user-executor.js';

const REVISION_UNAVAILABLE = failure(
  'outcome-unknown',
  'unknown',
  'the put was applied, but this member cannot determine the revision at which it was written',
);

/**
 * Turns `returnPrevious` off. A put that would be denied stays unchanged, so that a missing read permission still
 * denies it.
 */
export function withoutPrevious(executor: ServedExecutor, put: PutOperation): PutOperation {
  return executor instanceof UserExecutor && executor.refusalOf(put) !== undefined
    ? put
    : { ...put, returnPrevious: false };
}

export function hasCreated(store: StateMachine, key: string, revision: number): Result<boolean> {
  if (store.revision < revision) return REVISION_UNAVAILABLE;
  let found = store.get(key);
  // The key may have been deleted between a put and its retry.
  if (found === undefined || found.createRevision > revision) {
    const past = store.range(rangeOf(key, undefined, { revision }));
    found = past.kind === 'range' ? past.keyValues[0] : undefined;
  }
  return found === undefined ? REVISION_UNAVAILABLE : success(found.createRevision === revision);
}
