/**
 * The client process of transfers.ts. Its arguments are the endpoint, and a checkout of Quorate, or an empty text for
 * `etcd3`.
 */
import { setImmediate as nextIteration } from 'node:timers/promises';
import { clientOf } from '../jobs/quorate.js';

export interface Load {
  readonly accounts: number;
  readonly callers: number;
  readonly forMs: number;
  /** Whether each caller has accounts of its own. */
  readonly isApart?: boolean;
  /** Whether the figures count thousands of unrelated promises, which the process awaits meanwhile. */
  readonly countsPromises?: boolean;
}

export interface Figures {
  readonly rate: number;
  readonly cpuUs: number;
  readonly runs: number;
}

interface Bank {
  /** Calls `begin` at the start of each run. */
  transfer(from: string, to: string, begin: () => void): Promise<unknown>;
  balances(): Promise<readonly unknown[]>;
}

const PREFIX = 'accounts/';
const TIME_IS_UP = new Error('the time is up');

async function quorateBank(endpoint: string, checkout: string): Promise<Bank> {
  const store = await (await clientOf(checkout)).connect(endpoint);
  return {
    transfer: (from, to, begin) =>
      store.transact(async (tx) => {
        begin();
        const [source, target] = await tx.getMany([from, to]);
        tx.put(from, String(Number(source?.value ?? 0) - 1));
        tx.put(to, String(Number(target?.value ?? 0) + 1));
      }),
    balances: async () => (await store.kv.range({ prefix: PREFIX })).keyValues.map(({ value }) => value),
  };
}

async function etcdBank(hosts: string): Promise<Bank> {
  const client = new (await import('etcd3')).Etcd3({ hosts });
  // Level 1, `Serializable`, guards the keys that were read, as transact() does.
  const options = { isolation: 1, retries: Number.MAX_SAFE_INTEGER };
  return {
    transfer: (from, to, begin) =>
      client.stm(options).transact(async (tx) => {
        begin();
        const [source, target] = await Promise.all([tx.get(from).number(), tx.get(to).number()]);
        await tx.put(from).value((source ?? 0) - 1);
        await tx.put(to).value((target ?? 0) + 1);
      }),
    balances: async () => Object.values(await client.getAll().prefix(PREFIX).strings()),
  };
}

async function thousandsOfPromises(endMs: number): Promise<number> {
  let thousands = 0;
  for (; performance.now() < endMs; thousands++) {
    for (let count = 0; count < 1_000; count++) await Promise.resolve();
    await nextIteration();
  }
  return thousands;
}

async function measure(bank: Bank, { accounts, callers, forMs, isApart, countsPromises }: Load): Promise<Figures> {
  const [begunMs, before] = [performance.now(), process.cpuUsage()];
  let [transfers, runs] = [0, 0];
  const begin = (): void => {
    if (performance.now() > begunMs + forMs) throw TIME_IS_UP;
    runs += 1;
  };

  const call = async (_: unknown, caller: number): Promise<void> => {
    const [first, count] = isApart ? [(caller * accounts) / callers, accounts / callers] : [0, accounts];
    const account = (): string => `${PREFIX}${first + Math.floor(Math.random() * count)}`;
    try {
      for (;;) {
        const [from, to] = [account(), account()];
        if (from === to) continue;
        await bank.transfer(from, to, begin);
        transfers += 1;
      }
    } catch (error) {
      if (error !== TIME_IS_UP) throw error;
    }
  };

  const promises = countsPromises ? thousandsOfPromises(begunMs + forMs) : undefined;
  await Promise.all(Array.from({ length: callers }, call));
  const done = (await promises) ?? transfers;
  const [tookMs, { user, system }] = [performance.now() - begunMs, process.cpuUsage(before)];

  const total = (await bank.balances()).reduce((sum: number, balance) => sum + Number(balance), 0);
  if (total !== 0) throw new Error(`the balances add up to ${total}, not to 0`);
  return { rate: (1_000 * done) / tookMs, cpuUs: (user + system) / done, runs: runs / transfers };
}

const [endpointGiven = '', checkoutGiven = ''] = process.argv.slice(2);
const opened = await (checkoutGiven === '' ? etcdBank(endpointGiven) : quorateBank(endpointGiven, checkoutGiven));
process.on('message', (load: Load) => void measure(opened, load).then((figures) => process.send?.(figures)));
process.on('disconnect', () => process.exit());
process.send?.('ready');
