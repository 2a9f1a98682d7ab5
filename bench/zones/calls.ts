/** The rows of main.ts, each written as its library's manual suggests. */
import { Etcd3 } from 'etcd3';
import { ROOT } from '../etcd/systems.js';
import { clientOf } from '../jobs/quorate.js';

export const ROWS = ['put', 'read', 'lock and release', 'transfer'] as const;
export type Calls = Readonly<Record<(typeof ROWS)[number] | 'close', () => unknown>>;

const VALUE = 'x'.repeat(256);

export async function quorateCalls(endpoints: readonly string[]): Promise<Calls> {
  const store = await (await clientOf(ROOT)).connect(endpoints);
  return {
    put: () => store.kv.put('key', VALUE),
    read: () => store.kv.get('key'),
    'lock and release': () => store.lock('lock', () => {}),
    transfer: () =>
      store.transact(async (tx) => {
        const [source, target] = await Promise.all([tx.get('from'), tx.get('to')]);
        tx.put('from', String(Number(source?.value ?? 0) - 1));
        tx.put('to', String(Number(target?.value ?? 0) + 1));
      }),
    close: () => store.close(),
  };
}

export function etcdCalls(endpoints: readonly string[]): Calls {
  const client = new Etcd3({ hosts: [...endpoints] });
  // Level 1, `Serializable`, guards the keys that were read, as transact() does.
  const options = { isolation: 1 };

  return {
    put: () => client.put('key').value(VALUE).exec(),
    read: () => client.get('key').buffer(),
    'lock and release': () => client.lock('lock').do(() => {}),
    transfer: () =>
      client.stm(options).transact(async (tx) => {
        const [source, target] = await Promise.all([tx.get('from').number(), tx.get('to').number()]);
        await tx.put('from').value((source ?? 0) - 1);
        await tx.put('to').value((target ?? 0) + 1);
      }),
    close: () => client.close(),
  };
}
