/**
 * Runs a plain put (codec/plain-put.ts) without a KeyspaceWriter, which is built for commands that can fail halfway.
 * This fast path handles no errors: it takes only a put that succeeds, and leaves every other to StateMachine.apply().
 * A property test compares the two.
 */
import type { PlainPut } from '../codec/plain-put.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { isTombstone, NO_VERSION } from '../keyspace/versions.js';
import type { PutOperation } from '../model/types.js';
import type { ApplyResult } from './applied.js';
import type { Control } from './control.js';
import { checkLeaseGrant, updatedLease } from './key-ttl.js';
import { validateOperation } from './txn.js';
import { NO_EVENTS } from './writer.js';

/** Whether the put passes all checks, apart from the check of its request id. */
export function passesAllChecks(keyspace: Keyspace, control: Control, { operation, author }: PlainPut): boolean {
  const { authStore } = control;
  if ((validateOperation(operation, 0) ?? control.blockingAlarm(operation)) !== undefined) return false;
  if (authStore.state.isEnabled && authStore.refusalOf(author, operation) !== undefined) return false;
  return (
    operation.update === undefined ||
    checkLeaseGrant(keyspace, operation.lease, 1, control.clusterVersion) === undefined
  );
}

/**
 * Writes the key at `revision`. The response lacks the previous key-value unless `isRead` says that somebody may read
 * it.
 */
export function runPlainPut(
  keyspace: Keyspace,
  control: Control,
  operation: PutOperation,
  revision: number,
  isRead: boolean,
  hasEvents: boolean,
): ApplyResult {
  const { key, value, update } = operation;
  const head = keyspace.tree.locate(key);
  const returnsPrevious = isRead && operation.returnPrevious;
  const isNeeded = (returnsPrevious || hasEvents) && head !== NO_VERSION && !isTombstone(head);
  const previous = isNeeded ? keyspace.keyValue(key, head) : undefined;

  const lease =
    update === undefined ? operation.lease : updatedLease(keyspace, operation, update, head, control.keyTimeMs);
  const version = keyspace.put(key, head, value, lease, revision, 0);
  if (keyspace.leases.detachedFrom.length > 0) keyspace.endEmptyLeases();

  return {
    response: { kind: 'put', revision, previous: returnsPrevious ? previous : undefined },
    events: hasEvents ? [{ type: 'put', keyValue: keyspace.keyValue(key, version), previous }] : NO_EVENTS,
  };
}
