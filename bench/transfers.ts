/**
 * Measures transfers between accounts: transact() at Quorate, and the `stm()` helper of the etcd3 package at etcd. A transfer reads two
 * random accounts, and writes both. One process keeps 64 transfers in flight at three members, and checks the sum afterwards.
 *
 *     node bench/dist/transfers.js [SECONDS] [ROUNDS]
 */
import assert from 'node:assert/strict';
import { connect } from '@quorate/client';
import { Etcd3 } from 'etcd3';
import { requireTools, withCluster } from './etcd/cluster.js';
import { median, medianAndRange } from './etcd/statistics.js';
import type { SystemName } from './etcd/systems.js';

const [seconds = 10, rounds = 3] = process.argv.slice(2).map(Number);
const CALLERS = 64;
const WARM_UP_SECONDS = 3;

type Transfer = (from: string, to: string) => Promise<unknown>;

async function rateOf(transfer: Transfer, accounts: number, forSeconds: number): Promise<number> {
  const endMs = performance.now() + 1_000 * forSeconds;
  let done = 0;
  const call = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const from = Math.floor(Math.random() * accounts);
      const to = (from + 1 + Math.floor(Math.random() * (accounts - 1))) % accounts;
      await transfer(`accounts/${from}`, `accounts/${to}`);
      if (performance.now() < endMs) done += 1;
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  return done / forSeconds;
}

async function measure(name: SystemName, accounts: number): Promise<number> {
  return await withCluster(name, {}, async (_, { origin }) => {
    await using store = await connect(origin);
    const etcd3 = new Etcd3({ hosts: origin });
    const ours: Transfer = (from, to) =>
      store.transact(async (tx) => {
        const [source, target] = await tx.getMany([from, to]);
        tx.put(from, String(Number(source?.value ?? 0) - 1));
        tx.put(to, String(Number(target?.value ?? 0) + 1));
      });
    // The helper gives up after three conflicts by default.
    const theirs: Transfer = (from, to) =>
      etcd3.stm({ retries: Number.MAX_SAFE_INTEGER }).transact(async (tx) => {
        const [source, target] = await Promise.all([tx.get(from).number(), tx.get(to).number()]);
        await Promise.all([tx.put(from).value((source ?? 0) - 1), tx.put(to).value((target ?? 0) + 1)]);
      });
    const transfer = name === 'etcd' ? theirs : ours;
    await rateOf(transfer, accounts, WARM_UP_SECONDS);
    const rate = await rateOf(transfer, accounts, seconds);
    etcd3.close();
    const { keyValues } = await store.kv.range({ prefix: 'accounts/' });
    assert.equal(
      keyValues.reduce((sum, { value }) => sum + Number(value), 0),
      0,
      `the sum at ${name}`,
    );
    return rate;
  });
}

requireTools();
console.log('| transfers per second | etcd with etcd3 | Quorate | ratio |\n|---|---|---|---|');
for (const accounts of [1_000, 10]) {
  const [theirs, ours]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    theirs.push(await measure('etcd', accounts));
    ours.push(await measure('quorate', accounts));
  }
  const ratio = (median(ours) / median(theirs)).toFixed(1);
  console.log(`| ${accounts} accounts | ${medianAndRange(theirs)} | ${medianAndRange(ours)} | ${ratio} |`);
}
