/** Walks a transaction, to find out which keys it names and how it reads them. */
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

/** Whether a transaction is nothing but a list of serializable ranges. */
export function isSerializable({ compare, success, failure }: MessageInit<TxnRequest>): boolean {
  if (compare?.length || failure?.length || !success?.length) return false;
  return success.every(({ requestRange }) => requestRange?.serializable === true);
}
