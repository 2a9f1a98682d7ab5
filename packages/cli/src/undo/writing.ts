/**
 * Applies an undo plan. Each key has its own compare-and-set, so a concurrent change is kept and blocks no other key.
 */

import { type ClientStore, type Condition, type Operation, op, StoreError, when } from '@quorate/client';
import { delayPutOf, listQueuesOf } from '@quorate/queue/internal';
import { isWrite, type UndoPlan, type UndoWrite } from './plan.js';

const CONCURRENT_TXNS_MAX = 8;
const ATTEMPTS_MAX = 5;

export interface WritingListener {
  /** Whether to begin no further transaction. */
  isStopped(): boolean;
  /**
   * Called for each transaction, with the number of reverted keys, and the keys that somebody has changed meanwhile.
   */
  onWritten(count: number, conflicts: readonly UndoWrite[]): void;
  /** Called for a key whose value fits into a put, but not into a transaction with its comparison. */
  onTooLarge(difference: UndoWrite): void;
  /** Called after an error, when no transaction is in progress. Resolves to true if the writing is to go on. */
  mayRetry(error: unknown): Promise<boolean>;
}

type Batch = readonly UndoWrite[];

/** The writes of a plan that are not known to be done. */
export class PendingWrites {
  /**
   * Maximum number of concurrent transactions; 1 if order matters. The key that delays a job sorts before the job, and
   * must be written first.
   */
  readonly concurrency: number;
  readonly #batches: Iterator<Batch, undefined>;
  readonly #requeued: Batch[] = [];
  readonly #inFlight = new Set<Batch>();

  constructor(plan: UndoPlan) {
    this.concurrency = plan.isOrdered ? 1 : CONCURRENT_TXNS_MAX;
    this.#batches = plan.batches();
  }

  take(): Batch | undefined {
    const batch = this.#requeued.pop() ?? this.#batches.next().value?.filter(isWrite);
    if (batch !== undefined) this.#inFlight.add(batch);
    return batch;
  }

  /** Ends a batch that was taken. The parts in `rest` are still to be written. */
  settle(batch: Batch, ...rest: readonly Batch[]): void {
    this.#inFlight.delete(batch);
    this.#requeued.push(...rest);
  }

  /** Yields all writes, including those in progress, and leaves none. */
  *drain(): Generator<UndoWrite> {
    for (const batch of this.#inFlight) this.settle(batch, batch);
    for (let batch = this.take(); batch !== undefined; batch = this.take()) {
      this.settle(batch);
      yield* batch;
    }
  }
}

/** Writes all pending batches. Settles only when no transaction is in progress any more. */
export async function write(store: ClientStore, unwritten: PendingWrites, listener: WritingListener): Promise<void> {
  const errors: unknown[] = [];
  const writeBatch = async (changes: readonly UndoWrite[]): Promise<void> => {
    const refused = await commitConditionally(store, changes, (one) => op.txn([isUnchanged(one)], [operationOf(one)]));
    // An attempt whose response was lost may have written the key.
    const conflicts = await commitConditionally(store, refused, (one) => op.txn([isDone(one)], []));
    await listQueuesOf(store, changes);
    unwritten.settle(changes);
    listener.onWritten(changes.length - conflicts.length, conflicts);
  };

  const failed = (changes: readonly UndoWrite[], error: unknown): void => {
    const half = changes.length >> 1;
    if (!exceedsLimit(error)) {
      unwritten.settle(changes, changes);
      errors.push(error);
    } else if (half > 0) unwritten.settle(changes, changes.slice(half), changes.slice(0, half));
    else {
      unwritten.settle(changes);
      for (const one of changes) listener.onTooLarge(one);
    }
  };

  const work = async (): Promise<void> => {
    while (errors.length === 0 && !listener.isStopped()) {
      const changes = unwritten.take();
      if (changes === undefined) return;
      await writeBatch(changes).catch((error: unknown) => failed(changes, error));
    }
  };

  for (;;) {
    await Promise.all(Array.from({ length: unwritten.concurrency }, work));
    if (errors.length === 0) return;
    const [error] = errors.splice(0);
    if (!(await listener.mayRetry(error))) throw error;
  }
}

/** Whether a batch was too large. Batches are sized for the default limits, but a server may have lower ones. */
function exceedsLimit(error: unknown): boolean {
  return error instanceof StoreError && (error.code === 'request-too-large' || error.etcdName === 'TooManyOps');
}

/**
 * Runs a conditional transaction for each difference, all in one revision. Returns the differences whose condition was
 * false.
 */
async function commitConditionally(
  store: ClientStore,
  differences: readonly UndoWrite[],
  transactionOf: (difference: UndoWrite) => Operation,
): Promise<readonly UndoWrite[]> {
  if (differences.length === 0) return [];

  const transaction = store.txn().do(...differences.map(transactionOf));
  for (let attempt = 1; ; attempt += 1) {
    try {
      const { results } = await transaction.commit();
      return differences.filter((_, at) => {
        const result = results[at];
        return result?.kind !== 'txn' || !result.succeeded;
      });
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'outcome-unknown' || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

function isUnchanged({ key, modRevision }: UndoWrite): Condition {
  return when.modRevision(key, '=', modRevision);
}

function operationOf({ kind, key, value, dueMs }: UndoWrite): Operation {
  if (dueMs > 0) return delayPutOf(key, value, dueMs);
  return kind === 'delete' ? op.delete(key) : op.put(key, value);
}

function isDone({ kind, key, value }: UndoWrite): Condition {
  return kind === 'delete' ? when.absent(key) : when.value(key, '=', value);
}
