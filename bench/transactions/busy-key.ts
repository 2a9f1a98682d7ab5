/**
 * Measures the confirmed commits of transact() on one key, at one, three and ten times the key's capacity.
 *
 *     node bench/dist/transactions/busy-key.js [--seconds 15] [--deadline-ms 2000] [--work-ms 5] [CHECKOUT]
 *
 * One process calls one member on loopback. The capacity is the rate of four callers that each await their last call.
 * Then calls arrive at a fixed rate, however many still wait. Each function waits for `--work-ms` after its read, in
 * place of a network. Without that wait, ten times the capacity would overload the CPU, and not the key.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Store, StoreError } from '@quorate/api';
import { EtcdServers } from '@quorate/testkit';
import { positive } from '../etcd/options.js';
import { shown } from '../etcd/statistics.js';
import { ROOT } from '../etcd/systems.js';
import { clientOf, programOf } from '../jobs/quorate.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '15' },
    'deadline-ms': { type: 'string', default: '2000' },
    'work-ms': { type: 'string', default: '5' },
  },
});
const [checkout = ROOT] = positionals;
const seconds = positive('seconds', values.seconds);
const [deadlineMs, workMs] = [positive('deadline-ms', values['deadline-ms']), positive('work-ms', values['work-ms'])];

/** Resolves with `confirmed`, or with the error's outcome. */
async function order(store: Store, key: string): Promise<string> {
  try {
    await store.transact(
      async (tx) => {
        tx.put(key, String(Number((await tx.get(key))?.value ?? 0) + 1));
        await sleep(workMs);
      },
      { deadlineMs },
    );
    return 'confirmed';
  } catch (error) {
    return (error as StoreError).outcome;
  }
}

async function capacityOf(store: Store, forSeconds: number): Promise<number> {
  const endMs = performance.now() + 1_000 * forSeconds;
  let confirmed = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < endMs) if ((await order(store, 'capacity')) === 'confirmed') confirmed += 1;
  };
  await Promise.all(Array.from({ length: 4 }, caller));
  return confirmed / forSeconds;
}

async function rowAt(store: Store, rate: number): Promise<readonly number[]> {
  const [key, begunMs] = [`at ${rate}`, performance.now()];
  const elapsed = (): number => (performance.now() - begunMs) / 1_000;

  const calls: Promise<string>[] = [];
  let inTime = 0;
  const call = async (): Promise<string> => {
    const outcome = await order(store, key);
    if (outcome === 'confirmed' && elapsed() < seconds) inTime += 1;
    return outcome;
  };

  for (; elapsed() < seconds; await sleep(1)) {
    for (const due = rate * elapsed(); calls.length < due; ) calls.push(call());
  }

  const outcomes = await Promise.all(calls);
  const counts = ['confirmed', 'rejected', 'unknown'].map((one) => outcomes.filter((other) => other === one).length);
  return [rate, inTime / seconds, ...counts, Number((await store.kv.get(key))?.value)];
}

const server = await EtcdServers.start({ command: [process.execPath, programOf(checkout, 'quorate-etcd')] });
try {
  await using store = await (await clientOf(checkout)).connect(server.endpoints);
  // The first measurement only warms up both processes.
  await capacityOf(store, seconds / 3);
  const capacity = await capacityOf(store, seconds / 3);
  console.log('| load | calls a second | confirmed a second | confirmed | refused | unknown | applied |');
  console.log('|---|--:|--:|--:|--:|--:|--:|');
  for (const times of [1, 3, 10]) {
    console.log(`| ${times} x | ${(await rowAt(store, times * capacity)).map((cell) => shown(cell)).join(' | ')} |`);
  }
} finally {
  await server.stop();
}
