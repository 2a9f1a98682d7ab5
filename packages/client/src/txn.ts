/** Transactions: operations that run in one revision, depending on conditions. */

import type { Condition, Operation, TxnResult } from '@quorate/api';
import { type MessageInit, SERVICES, type TxnRequest } from '@quorate/proto';
import { optionsOf } from './arguments/kinds.js';
import { CALL, type CallOptions } from './arguments/options.js';
import type { Calls } from './calls/calls.js';
import { txnResultOf } from './common/txn-result.js';
import { conditionsOf } from './conditions.js';
import { keyValueOf } from './key-value.js';
import { operationsOf } from './operations.js';

export async function runTxn(
  calls: Calls,
  request: MessageInit<TxnRequest>,
  options?: CallOptions,
): Promise<TxnResult> {
  return txnResultOf(await calls.call(SERVICES['etcdserverpb.KV'].Txn, request, options), keyValueOf);
}

/**
 * A transaction: `kv.txn().when(when.absent('a')).do(op.put('a', '1')).otherwise(op.get('a')).commit()`. You may call each method several
 * times. Only commit() sends the transaction.
 */
export class Txn {
  readonly #calls: Calls;
  readonly #compare: Condition[] = [];
  readonly #success: Operation[] = [];
  readonly #failure: Operation[] = [];

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Adds conditions. */
  when(...conditions: readonly Condition[]): this {
    this.#compare.push(...conditionsOf('conditions', conditions));
    return this;
  }

  /** Adds operations that run if every condition is true. */
  do(...operations: readonly Operation[]): this {
    this.#success.push(...operationsOf('operations', operations));
    return this;
  }

  /** Adds operations that run if a condition is false. */
  otherwise(...operations: readonly Operation[]): this {
    this.#failure.push(...operationsOf('operations', operations));
    return this;
  }

  async commit(options?: CallOptions): Promise<TxnResult> {
    const call = optionsOf('commit', options, CALL);
    const request = { compare: this.#compare, success: this.#success, failure: this.#failure };
    return await runTxn(this.#calls, request, call);
  }
}
