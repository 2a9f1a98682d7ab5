/** Fills a store by transactions, which is several times faster than by single puts. */
import { TxnRequest } from '@quorate/proto';
import { framed } from './h2load.js';
import { headerBlock, LoadConnection } from './load-connection.js';
import { spreadKey, VALUE } from './rows.js';

/** A transaction must fit into one HTTP/2 frame. */
const PUTS_PER_TRANSACTION = 50;
const TRANSACTIONS_AT_ONCE = 16;

export async function bulkFill(
  origin: string,
  keys: number,
  keyAt: (at: number) => { readonly key: Uint8Array; readonly lease?: bigint } = (at) => ({ key: spreadKey(at) }),
): Promise<void> {
  const block = headerBlock(origin, '/etcdserverpb.KV/Txn');
  const connection = await LoadConnection.open(origin);
  let next = 0;
  const send = async (): Promise<void> => {
    while (next < keys) {
      const first = next;
      next = Math.min(keys, next + PUTS_PER_TRANSACTION);
      const success = Array.from({ length: next - first }, (_, at) => ({
        requestPut: { value: VALUE, ...keyAt(first + at) },
      }));
      const message = framed(TxnRequest.encode({ success }));
      const isAnswered = await new Promise<boolean>((resolve) => connection.call(block, message, resolve));
      if (!isAnswered) throw new Error(`a transaction was refused after ${next} keys`);
    }
  };
  try {
    await Promise.all(Array.from({ length: TRANSACTIONS_AT_ONCE }, send));
  } finally {
    connection.close();
  }
}
