/**
 * The client's transactions. Wraps the Txn of @quorate/api, and also validates and copies hand-built conditions and
 * operations.
 */

import type { Txn as CommonTxn, Condition, Operation, TxnResult } from '@quorate/api';
import type { CallOptions } from './arguments/options.js';
import { conditionsOf } from './conditions.js';
import { operationsOf } from './operations.js';

/**
 * A transaction: `kv.txn().when(when.absent('a')).do(op.put('a', '1')).otherwise(op.get('a')).commit()`. You may call
 * each method several times. Only commit() sends the transaction.
 */
export class Txn {
  readonly #txn: CommonTxn;

  constructor(txn: CommonTxn) {
    this.#txn = txn;
  }

  /** Adds conditions. */
  when(...conditions: readonly Condition[]): this {
    this.#txn.when(...conditionsOf('conditions', conditions));
    return this;
  }

  /** Adds operations that run if every condition is true. */
  do(...operations: readonly Operation[]): this {
    this.#txn.do(...operationsOf('operations', operations));
    return this;
  }

  /** Adds operations that run if a condition is false. */
  otherwise(...operations: readonly Operation[]): this {
    this.#txn.otherwise(...operationsOf('operations', operations));
    return this;
  }

  commit(options?: CallOptions): Promise<TxnResult> {
    return this.#txn.commit(options);
  }
}
