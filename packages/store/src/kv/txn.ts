/** Transactions: operations that run in one revision, depending on conditions. */

import { CALL_OPTION_CHECKS, type CallOptions, withoutNegativeDeadline } from '../arguments/call-options.js';
import type { OptionChecks } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import type { Condition, Operation, TxnResult } from '../backend/backend.js';
import { checkedCondition, checkedOperation } from '../backend/operations.js';
import { addCallerStacks } from '../common/stacks.js';
import { withRefusedKey } from '../writes/refused-keys.js';
import { GUARD_CHECKS, type Guards, type Writes } from '../writes/writes.js';

export interface CommitOptions extends CallOptions, Guards {}

export const COMMIT_CHECKS: OptionChecks<CommitOptions> = { ...CALL_OPTION_CHECKS, ...GUARD_CHECKS };

/**
 * A transaction: `store.txn().when(when.absent('a')).do(op.put('a', '1')).otherwise(op.get('a')).commit()`. You may
 * call each method several times. Only commit() sends the transaction.
 */
export class Txn {
  static {
    addCallerStacks(Txn.prototype, 'when', 'do', 'otherwise');
  }

  readonly #writes: Writes;
  readonly #isMember: boolean;
  readonly #compare: Condition[] = [];
  readonly #success: Operation[] = [];
  readonly #failure: Operation[] = [];

  /** Created by Store.txn(). */
  constructor(writes: Writes, isMember: boolean = false) {
    this.#writes = writes;
    this.#isMember = isMember;
  }

  /** Adds conditions. */
  when(...conditions: readonly Condition[]): this {
    this.#compare.push(...conditions.map(checkedCondition));
    return this;
  }

  /** Adds operations that run if every condition is true. */
  do(...operations: readonly Operation[]): this {
    this.#success.push(...operations.map(checkedOperation));
    return this;
  }

  /** Adds operations that run if a condition is false. */
  otherwise(...operations: readonly Operation[]): this {
    this.#failure.push(...operations.map(checkedOperation));
    return this;
  }

  /**
   * Sends the transaction. It is skipped if a transaction with the same `once` id has already run. The result then has
   * `repeated: true`, an empty `results` list, and the original transaction's `succeeded` and `revision`. A transaction
   * whose condition was false does not use up its id, unless `otherwise()` writes.
   */
  async commit(options?: CommitOptions): Promise<TxnResult> {
    const checked = checks.optionsOf(
      'commit',
      this.#isMember ? withoutNegativeDeadline(options) : options,
      COMMIT_CHECKS,
    );
    const transaction = { compare: this.#compare, success: this.#success, failure: this.#failure };
    try {
      const { revision, succeeded, results, first } = await this.#writes.run(transaction, checked);
      return first === undefined ? { revision, succeeded, results } : { revision, succeeded, results, repeated: true };
    } catch (error) {
      throw withRefusedKey(error, this.#success, this.#failure);
    }
  }
}
