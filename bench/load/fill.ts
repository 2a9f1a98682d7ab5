/** Defines the benchmarks' keys and value, and fills a store with them. */
import { PutRequest, TxnRequest } from '@quorate/proto';
import { framed } from './h2load.js';
import { headerBlock, LoadConnection } from './load-connection.js';

export const KEY_BYTES = 32;
export const VALUE: Uint8Array = new Uint8Array(256).fill(0x76);

/** A transaction must fit into one HTTP/2 frame. */
const PUTS_PER_TRANSACTION = 50;
const TRANSACTIONS_AT_ONCE = 16;

export function spreadKey(i: number): Uint8Array {
  return new TextEncoder().encode(`key/${String(i).padStart(10, '0')}/`.padEnd(KEY_BYTES, 'k'));
}

/** Writes every key with a put of its own. */
export async function fillStore(origin: string, keys: number): Promise<void> {
  const block = headerBlock(origin, '/etcdserverpb.KV/Put');
  let next = 0;
  const connections = await Promise.all(Array.from({ length: 16 }, () => LoadConnection.open(origin)));

  await Promise.all(
    connections.flatMap((connection) =>
      Array.from({ length: 16 }, async () => {
        while (next < keys) {
          const message = framed(PutRequest.encode({ key: spreadKey(next++), value: VALUE }));
          const answered = await new Promise<boolean>((resolve) => connection.call(block, message, resolve));
          if (!answered) throw new Error('a put was refused while the store was filled');
        }
      }),
    ),
  );

  for (const connection of connections) connection.close();
}

/** Writes the keys in transactions, which is several times faster than fillStore(). */
export async function bulkFill(origin: string, keys: number): Promise<void> {
  const block = headerBlock(origin, '/etcdserverpb.KV/Txn');
  const connection = await LoadConnection.open(origin);

  let next = 0;
  const send = async (): Promise<void> => {
    while (next < keys) {
      const first = next;
      next = Math.min(keys, next + PUTS_PER_TRANSACTION);
      const success = Array.from({ length: next - first }, (_, at) => ({
        requestPut: { key: spreadKey(first + at), value: VALUE },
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
