/**
 * A producer writes a *deduplication key* together with jobs whose ids are random. If the response is lost, the key
 * keeps a retry from adding the jobs again, even if they are done by then. Otherwise the producer's next write deletes
 * the key. A job with a random id thus leaves no key behind, however many jobs there are.
 *
 * remove() must free a job's id, but a retry may still be on its way. It therefore writes the key a second time:
 * version 1 stops every write of the id, and a later version only the retry.
 */

import { firstKeyValueOf } from '@quorate/recipes/common/results';
import type { Condition, Operation, OperationResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import type { Bounds } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import { Period } from '@quorate/store/leases/shared-leases';

/** Shortest life in milliseconds of a deduplication key that is not deleted. The longest is twice as long. */
const LIFETIME_MS = 300_000;
/**
 * Maximum number of old deduplication keys that a write deletes beyond the number that it adds. This cleans up after a
 * burst.
 */
const DELETED_EXTRA = 3;

const stores = new WeakMap<BasicStore, { readonly period: Period; readonly queues: Map<string, DedupKeys> }>();

/**
 * Returns a function that limits the deadline of each retry of a write. A retry after the deduplication key expired
 * would add the jobs again.
 */
export function retryLimiter(store: BasicStore): (bounds: Bounds) => Bounds {
  const period = new Period(store.clock, LIFETIME_MS);
  return (bounds) => {
    if (period.isOver) {
      throw new StoreError('timeout', 'rejected', 'cannot retry the write: its deduplication key may have expired');
    }
    return { ...bounds, deadlineMs: Math.min(bounds.deadlineMs ?? LIFETIME_MS, LIFETIME_MS) };
  };
}

/** Returns the condition that a deduplication key does not keep callers from using its job's id. */
export function isIdFree(dedupKey: string): Condition {
  return when.version(dedupKey, '!=', 1);
}

/** Returns the operation after which a deduplication key no longer blocks new jobs with its id. */
export function freeIdOperation(dedupKey: string): Operation {
  return op.txn([when.version(dedupKey, '=', 1)], [op.put(dedupKey, '', { keepLease: true })]);
}

/** The deduplication keys that one store writes for one queue, during one period. */
export class DedupKeys {
  /** True once the store has denied the write of a deduplication key. Each denial adds a line to the audit log. */
  areDenied = false;
  /** The lease of the first deduplication key, which the others share. */
  #lease: bigint | undefined;
  readonly #obsoleteKeys: string[] = [];

  static of(store: BasicStore, queue: string): DedupKeys {
    let present = stores.get(store);
    if (present === undefined || present.period.isOver) {
      present = { period: new Period(store.clock, LIFETIME_MS), queues: new Map() };
      stores.set(store, present);
    }
    const dedupKeys = present.queues.get(queue) ?? new DedupKeys();
    present.queues.set(queue, dedupKeys);
    return dedupKeys;
  }

  /** Returns the operations that write these deduplication keys, and delete some that are no longer needed. */
  writeOperations(keys: readonly string[]): readonly Operation[] {
    const lease = this.#lease;
    const operations = this.#obsoleteKeys.splice(-keys.length - DELETED_EXTRA).map((spent) => op.delete(spent));
    for (const key of keys) {
      operations.push(op.put(key, '', lease === undefined ? { ttlMs: 2 * LIFETIME_MS } : { lease }));
    }
    if (lease === undefined) operations.push(op.get(keys[0] as string));
    return operations;
  }

  /**
   * Reports that a write got its response at its first attempt. `last` is the result of the last operation of
   * writeOperations().
   */
  confirm(keys: readonly string[], last: OperationResult | undefined): void {
    // The first key stays, because its lease would end with it.
    this.#obsoleteKeys.push(...(this.#lease === undefined ? keys.slice(1) : keys));
    this.#lease ??= firstKeyValueOf(last)?.lease;
  }

  /** Reports that the store does not know the shared lease. */
  loseLease(): void {
    this.#lease = undefined;
  }
}
