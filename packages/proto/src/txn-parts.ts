/** Walks a transaction, to find out which keys it names and how it reads them. */
import type { MessageInit, RequestOp, TxnRequest } from './index.js';

export interface TxnKeyRange {
  readonly key?: Uint8Array | undefined;
  readonly rangeEnd?: Uint8Array | undefined;
  readonly isRead: boolean;
}

/** Yields the keys of each comparison, and of each operation in both branches. */
export function* txnKeyRanges(txn: MessageInit<TxnRequest>): Generator<TxnKeyRange, void, undefined> {
  for (const { key, rangeEnd } of txn.compare ?? []) yield { key, rangeEnd, isRead: true };
  for (const branch of [txn.success, txn.failure]) {
    for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of branch ?? []) {
      const range = requestRange ?? requestDeleteRange;
      if (requestTxn) yield* txnKeyRanges(requestTxn);
      else yield { key: (range ?? requestPut)?.key, rangeEnd: range?.rangeEnd, isRead: requestRange !== undefined };
    }
  }
}

/**
 * Whether a server responds to a transaction without a quorum: all its operations are serializable ranges. As at etcd,
 * that includes a transaction without any operation [E14].
 */
export function isSerializable({ success = [], failure = [] }: MessageInit<TxnRequest>): boolean {
  return success.every(isSerializableRange) && failure.every(isSerializableRange);
}

function isSerializableRange({ requestRange }: MessageInit<RequestOp>): boolean {
  return requestRange?.serializable === true;
}

export function hasOperations({ success = [], failure = [] }: MessageInit<TxnRequest>): boolean {
  return success.length + failure.length > 0;
}
