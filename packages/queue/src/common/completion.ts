/** Collects the writes that commit together with a job's completion. */

import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { checkedCondition, checkedOperation } from '@quorate/store/backend/operations';
import { invalid } from '@quorate/store/common/errors';

/**
 * The transaction that records a job as done. It commits after the handler has returned, and at most once for a job. If
 * a condition is false or the store refuses a write, nothing is written and the attempt fails. While the store is
 * full, the completion waits for room.
 */
export interface Completion {
  /** Adds conditions. */
  when(...conditions: readonly Condition[]): this;
  /** Adds operations. */
  do(...operations: readonly Operation[]): this;
}

export class CompletionWrites implements Completion {
  readonly conditions: Condition[] = [];
  readonly operations: Operation[] = [];
  #isClosed = false;

  when(...conditions: readonly Condition[]): this {
    this.#checkOpen();
    this.conditions.push(...conditions.map(checkedCondition));
    return this;
  }

  do(...operations: readonly Operation[]): this {
    this.#checkOpen();
    this.operations.push(...operations.map(checkedOperation));
    return this;
  }

  get isEmpty(): boolean {
    return this.conditions.length + this.operations.length === 0;
  }

  get mayNeedSpace(): boolean {
    return this.operations.some((operation) => hasPut(operation));
  }

  /** Whether an operation puts this key, also in a nested transaction. */
  puts(key: string): boolean {
    return this.operations.some((operation) => hasPut(operation, key));
  }

  /** A key that two operations write, which the store refuses without naming the key. */
  get repeatedKey(): string | undefined {
    const keys = this.operations.flatMap(
      ({ requestPut, requestDeleteRange }) => (requestPut ?? requestDeleteRange)?.key ?? [],
    );
    const sorted = keys.map((key) => decodeUtf8(key)).toSorted();
    return sorted.find((key, at) => key === sorted[at + 1]);
  }

  /** Refuses further writes, which would be dropped in silence. Call it when the handler has ended. */
  close(): void {
    this.#isClosed = true;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw invalid("cannot change a job's completion after its handler has returned");
  }
}

/** Whether the operation puts `key`, or any key if that is undefined. */
function hasPut({ requestPut, requestTxn }: Operation, key?: string): boolean {
  if (requestPut !== undefined) return key === undefined || key === (requestPut.key && decodeUtf8(requestPut.key));
  return [...(requestTxn?.success ?? []), ...(requestTxn?.failure ?? [])].some((nested) => hasPut(nested, key));
}
