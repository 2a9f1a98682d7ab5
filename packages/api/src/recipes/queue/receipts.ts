/**
 * A producer writes a *deduplication key* together with jobs whose ids are random. If the response is lost, the key keeps a retry from
 * adding the jobs again, even if they are done by then. Otherwise the producer's next write deletes the key. A job with a random id thus
 * leaves no key behind, however many jobs there are.
 *
 * remove() must free a job's id, but a retry may still be on its way. It therefore writes the key a second time: version 1 stops every
 * write of the id, and a later version only the retry.
 */
import type { Bounds } from '../../common/bounds.js';
import { StoreError } from '../../common/errors.js';
import type { Condition, Operation, OperationResult } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';
import { Period } from '../../store/memory.js';
import { op, when } from '../../store/operations.js';
import { firstOf } from '../results.js';

/** Shortest life in milliseconds of a deduplication key that is not deleted. The longest is twice as long. */
const KEPT_MS = 300_000;
/** Maximum number of old deduplication keys that a write deletes beyond the number that it adds. This cleans up after a burst. */
const DELETED_EXTRA = 3;

const stores = new WeakMap<BasicStore, { readonly period: Period; readonly queues: Map<string, Receipts> }>();

/**
 * Returns a function that limits the deadline of each retry of a write. A retry after the deduplication key expired would add the jobs
 * again.
 */
export function whileKept(store: BasicStore): (bounds: Bounds) => Bounds {
  const period = new Period(store.clock, KEPT_MS);
  return (bounds) => {
    if (period.isOver) throw new StoreError('timeout', 'rejected', 'it is too late to repeat the write');
    return { ...bounds, deadlineMs: Math.min(bounds.deadlineMs ?? KEPT_MS, KEPT_MS) };
  };
}

/** Returns the condition that a deduplication key does not keep callers from using its job's id. */
export function isIdFree(receipt: string): Condition {
  return when.version(receipt, '!=', 1);
}

/** Returns the operation after which a deduplication key no longer blocks new jobs with its id. */
export function freeingId(receipt: string): Operation {
  return op.txn([when.version(receipt, '=', 1)], [op.put(receipt, '', { keepLease: true })]);
}

/** The deduplication keys that one store writes for one queue, during one period. */
export class Receipts {
  /** True once the store has denied the write of a deduplication key. Each denial adds a line to the audit log. */
  areDenied = false;
  /** The lease of the first deduplication key, which the others share. */
  #lease: bigint | undefined;
  readonly #spent: string[] = [];

  static of(store: BasicStore, queue: string): Receipts {
    let present = stores.get(store);
    if (present === undefined || present.period.isOver) {
      present = { period: new Period(store.clock, KEPT_MS), queues: new Map() };
      stores.set(store, present);
    }
    const receipts = present.queues.get(queue) ?? new Receipts();
    present.queues.set(queue, receipts);
    return receipts;
  }

  /** Returns the operations that write these deduplication keys, and delete some that are no longer needed. */
  writing(keys: readonly string[]): readonly Operation[] {
    const lease = this.#lease;
    const operations = this.#spent.splice(-keys.length - DELETED_EXTRA).map((spent) => op.delete(spent));
    for (const key of keys) operations.push(op.put(key, '', lease === undefined ? { ttlMs: 2 * KEPT_MS } : { lease }));
    if (lease === undefined) operations.push(op.get(keys[0] as string));
    return operations;
  }

  /** Reports that a write got its response at its first attempt. `last` is the result of the last operation of writeOperations(). */
  confirm(keys: readonly string[], last: OperationResult | undefined): void {
    // The first key stays, because its lease would end with it.
    this.#spent.push(...(this.#lease === undefined ? keys.slice(1) : keys));
    this.#lease ??= firstOf(last)?.lease;
  }

  /** Reports that the store does not know the shared lease. */
  loseLease(): void {
    this.#lease = undefined;
  }
}
