/**
 * A *receipt* is a key that a producer writes together with jobs whose ids are random. If the response is lost, the receipt keeps a
 * repetition from adding the jobs again, even if they are done by then. Otherwise the producer's next write deletes the receipt. A job with
 * a random id thus leaves no key behind, however many jobs there are.
 *
 * remove() must free a job's id, but a repetition may still be on its way. It therefore writes the receipt a second time: version 1 stops
 * every write of the id, and a later version only the repetition.
 */
import type { Bounds } from '../../common/bounds.js';
import { StoreError } from '../../common/errors.js';
import type { Condition, Operation, OperationResult } from '../../store/backend.js';
import type { BasicStore } from '../../store/basic-store.js';
import { Period } from '../../store/memory.js';
import { op, when } from '../../store/operations.js';
import { firstOf } from '../results.js';

/** Shortest life in milliseconds of a receipt that is not deleted. The longest is twice as long. */
const KEPT_MS = 300_000;
/** Most receipts that one write deletes beyond the number that it writes. The receipts of a burst thus go too. */
const DELETED_EXTRA = 3;

const stores = new WeakMap<BasicStore, { readonly period: Period; readonly queues: Map<string, Receipts> }>();

/** Returns the function that bounds each repetition of a write that begins now. A repetition that outlasts the receipt adds the jobs again. */
export function whileKept(store: BasicStore): (bounds: Bounds) => Bounds {
  const period = new Period(store.clock, KEPT_MS);
  return (bounds) => {
    if (period.isOver) throw new StoreError('timeout', 'rejected', 'it is too late to repeat the write');
    return { ...bounds, deadlineMs: Math.min(bounds.deadlineMs ?? KEPT_MS, KEPT_MS) };
  };
}

/** Returns the condition that a receipt does not keep callers from using its job's id. */
export function isIdFree(receipt: string): Condition {
  return when.version(receipt, '!=', 1);
}

/** Returns the operation that lets callers use the id of a receipt's job again. */
export function freeingId(receipt: string): Operation {
  return op.txn([when.version(receipt, '=', 1)], [op.put(receipt, '', { keepLease: true })]);
}

/** The receipts that one store writes for one queue, during one period. */
export class Receipts {
  /** True once the store has denied a receipt. Each denial adds a line to the audit log. */
  areDenied = false;
  /** The lease of the first receipt, which the others share. */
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

  /** Returns the operations that write receipts. */
  writing(keys: readonly string[]): readonly Operation[] {
    const lease = this.#lease;
    const operations = this.#spent.splice(-keys.length - DELETED_EXTRA).map((spent) => op.delete(spent));
    for (const key of keys) operations.push(op.put(key, '', lease === undefined ? { ttlMs: 2 * KEPT_MS } : { lease }));
    if (lease === undefined) operations.push(op.get(keys[0] as string));
    return operations;
  }

  /** Reports that a write was answered at its first attempt. `last` is the result of the last operation of writing(). */
  confirm(keys: readonly string[], last: OperationResult | undefined): void {
    // The first receipt stays, because its lease would end with it.
    this.#spent.push(...(this.#lease === undefined ? keys.slice(1) : keys));
    this.#lease ??= firstOf(last)?.lease;
  }

  /** Reports that the store does not know the shared lease. */
  loseLease(): void {
    this.#lease = undefined;
  }
}
