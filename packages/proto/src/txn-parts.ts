/** Walks a transaction, for the messages and audit lines that say which keys it names. */
import type { MessageInit, TxnRequest } from './index.js';

export interface TxnPart {
  readonly key?: Uint8Array | undefined;
  readonly rangeEnd?: Uint8Array | undefined;
  readonly isRead: boolean;
}

/** Yields the keys of each comparison, and of each operation in both branches. */
export function* partsOf(txn: MessageInit<TxnRequest>): Generator<TxnPart, void, undefined> {
  for (const { key, rangeEnd } of txn.compare ?? []) yield { key, rangeEnd, isRead: true };
  for (const branch of [txn.success, txn.failure]) {
    for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of branch ?? []) {
      const range = requestRange ?? requestDeleteRange;
      if (requestTxn) yield* partsOf(requestTxn);
      else yield { key: (range ?? requestPut)?.key, rangeEnd: range?.rangeEnd, isRead: requestRange !== undefined };
    }
  }
}
