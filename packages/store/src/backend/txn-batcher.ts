/** Sends small concurrent transactions of one kind as one, in which each keeps its own conditions and results. */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import type { CallOptions } from '../arguments/call-options.js';
import { mayBatch, WriteBatcher } from '../contention/write-batcher.js';
import type { Backend, TxnResult } from './backend.js';
import { isInTransactionScope, runOutsideTransactionScope } from './transaction-scope.js';

const BATCH_TXNS_MAX = 32;

type Request = MessageInit<TxnRequest>;

export class TxnBatcher {
  readonly #backend: Backend;
  readonly #batcher: WriteBatcher<Request, TxnResult>;

  /** No transaction waits once `draining` is aborted. */
  constructor(backend: Backend, draining: AbortSignal) {
    this.#backend = backend;
    this.#batcher = new WriteBatcher((requests) => this.#send(requests), BATCH_TXNS_MAX, draining);
  }

  /** Transactions with the same `subject` get different revisions. */
  txn(subject: string, request: Request, call: CallOptions): Promise<TxnResult> {
    if (mayBatch(call) && !isInTransactionScope()) return this.#batcher.add(request, subject);
    this.#batcher.flush();
    return this.#backend.txn(request, call);
  }

  /** Sends a waiting transaction with this subject. Call this before a write that must not overtake it. */
  flush(subject: string): void {
    if (this.#batcher.isWaiting(subject)) this.#batcher.flush();
  }

  async #send(requests: readonly Request[]): Promise<readonly TxnResult[]> {
    const txn = (request: Request): Promise<TxnResult> =>
      runOutsideTransactionScope(() => this.#backend.txn(request, {}));
    if (requests.length === 1) return [await txn(requests[0] as Request)];

    const { revision, results } = await txn({ success: requests.map((requestTxn) => ({ requestTxn })) });
    return results.map((result) => ({ revision, ...(result as Omit<TxnResult, 'revision'>) }));
  }
}
