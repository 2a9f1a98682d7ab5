/** The operations that delay a job, or take it out of its queue. Producers, workers and operators all use them. */
import type { Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import type { QueueKeys, StoredJob } from './keys.js';

/** Returns the operation that delays a job, if the delay is not 0. */
export function delayOperations(store: BasicStore, keys: QueueKeys, id: string, delayMs: number): readonly Operation[] {
  if (delayMs === 0) return [];
  return [
    op.put(keys.of('delays', id), String(Math.ceil(store.clock.dateMs() + delayMs)), { ttlMs: Math.ceil(delayMs) }),
  ];
}

/**
 * Returns the operations for a job that leaves the queue: they delete its priority marker, and release its group lock
 * or its place.
 */
export function dequeueOperations(
  keys: QueueKeys,
  id: string,
  { priority = 0, group }: Omit<StoredJob, 'value'>,
): Operation[] {
  const operations = priority === 0 ? [] : [op.delete(keys.priority(priority, id))];
  if (group !== undefined) operations.push(unlockGroupOperation(keys, group, id));
  return operations;
}

/** Returns the operation that releases the holder's group lock, or else its place (dispatch/group-places.ts). */
export function unlockGroupOperation(keys: QueueKeys, group: string, holder: string): Operation {
  const lock = keys.groupPrefix(group);
  return op.txn([when.value(lock, '=', holder)], [op.delete(lock)], [op.delete(keys.placesOf(lock) + holder)]);
}
