/**
 * Finds out afterwards whether a put has created its key. A put that returned the previous pair would tell the same, but a session cannot
 * keep a large pair, and the put's repetition would then end with an unknown outcome.
 */

import { failure, type Result, success } from '@quorate/core';
import { type PutOperation, rangeOf, type Store } from '@quorate/store';
import { type ServedDoor, UserDoor } from '../member/user-door.js';

const UNTOLD = failure('outcome-unknown', 'unknown', "applied, but this member lacks the put's revision");

/** A put that its caller may not make stays as it is, so that the lack of the permission to read the key still refuses it. */
export function withoutPrevious(door: ServedDoor, put: PutOperation): PutOperation {
  return door instanceof UserDoor && door.refusalOf(put) !== undefined ? put : { ...put, returnPrevious: false };
}

export function hasCreated(store: Store, key: string, revision: number): Result<boolean> {
  if (store.revision < revision) return UNTOLD;
  let found = store.get(key);
  // The key may have been deleted between a put and its repetition.
  if (found === undefined || found.createRevision > revision) {
    const past = store.range(rangeOf(key, undefined, { revision }));
    found = past.kind === 'range' ? past.keyValues[0] : undefined;
  }
  return found === undefined ? UNTOLD : success(found.createRevision === revision);
}
