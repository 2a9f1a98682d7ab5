/**
 * Measures scrapes of /metrics beside queues without workers, at one member. Prints a table.
 *
 *     node bench/dist/queue-metrics.js [--jobs 1000000] [--queues 1000] [--seconds 20]
 *
 * Each case gets a new member. One client sends puts, one at a time: first alone, and then while another thread scrapes
 * once a second. The member has not read the queues before, so the second period includes that work. Its resident
 * memory is read during both periods.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { NewJob } from '@quorate/api';
import { type ClientStore, connect } from '@quorate/client';
import { leaderMember, machine } from './etcd/cluster.js';
import { residentBytes, System, type SystemMember } from './etcd/systems.js';

const BATCH_JOBS = 10_000;
/**
 * A thread of its own scrapes, so that parsing a response delays no put. It posts the number of queues' series in each
 * response.
 */
const SCRAPER = `
  const { parentPort, workerData: url } = require('node:worker_threads');
  setInterval(async () => {
    const body = await (await fetch(url)).text();
    parentPort.postMessage(body.match(/^quorate_queue/gm)?.length ?? 0);
  }, 1000);`;

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '1000000' },
    queues: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '20' },
  },
});
const [jobs, queues] = [Number(values.jobs), Number(values.queues)];
const periodMs = 1000 * Number(values.seconds);

async function fill(
  store: ClientStore,
  name: string,
  count: number,
  job: (at: number) => NewJob<number>,
): Promise<void> {
  for (let from = 0; from < count; from += BATCH_JOBS) {
    const length = Math.min(BATCH_JOBS, count - from);
    await store.queue<number>(name).addMany(Array.from({ length }, (_, at) => job(from + at)));
  }
}

function mixedJob(value: number): NewJob<number> {
  return { value, ...(value % 3 === 0 && { group: `g${value % 10}` }) };
}

const CASES: Readonly<Record<string, (store: ClientStore) => Promise<void>>> = {
  'no queue': async () => {},
  [`${jobs} waiting jobs`]: (store) => fill(store, 'q0', jobs, (value) => ({ value })),
  [`${queues} queues of 300 jobs, a third in groups`]: async (store) => {
    for (let queue = 0; queue < queues; queue++) await fill(store, `q${queue}`, 300, mixedJob);
  },
};

function percentile(samples: readonly number[], share: number): number {
  return samples.toSorted((a, b) => a - b)[Math.min(samples.length - 1, Math.floor(samples.length * share))] ?? 0;
}

async function timed(call: () => Promise<unknown>): Promise<number> {
  const begunMs = performance.now();
  await call();
  return performance.now() - begunMs;
}

/** Sends puts for one period, and returns their durations and the member's peak of resident memory. */
async function period(member: SystemMember, store: ClientStore): Promise<{ tookMs: number[]; peakBytes: number }> {
  const result = { tookMs: [] as number[], peakBytes: 0 };
  const timer = setInterval(() => (result.peakBytes = Math.max(result.peakBytes, residentBytes(member.pid))), 100);
  for (const endMs = performance.now() + periodMs; performance.now() < endMs; ) {
    result.tookMs.push(await timed(() => store.kv.put('written', 'a value')));
  }
  clearInterval(timer);
  return result;
}

async function measure(member: SystemMember, store: ClientStore): Promise<readonly string[]> {
  const alone = await period(member, store);

  let series = 0;
  const scraper = new Worker(SCRAPER, { eval: true, workerData: `${member.origin}/metrics` });
  scraper.on('message', (count: number) => (series = count));
  const both = [alone, await period(member, store)];
  await scraper.terminate();

  const counts: number[] = [];
  for (let time = 0; time < 5; time++) {
    // A store reuses a long queue's ready jobs for a second.
    await delay(1_100);
    counts.push(await timed(() => store.queue('q0').counts()));
  }

  return [
    String(series),
    ...[0.99, 1].map((share) => both.map(({ tookMs }) => percentile(tookMs, share).toFixed(1)).join(', ')),
    both.map(({ tookMs }) => `${tookMs.filter((ms) => ms > 25).length} of ${tookMs.length}`).join(', '),
    both.map(({ peakBytes }) => (peakBytes / 2 ** 20).toFixed(0)).join(', '),
    percentile(counts, 0.5).toFixed(0),
  ];
}

console.log(`${machine()}; each pair is without and with scrapes\n`);
console.log('| store | series | puts: p99, ms | longest, ms | over 25 ms | peak memory, MiB | `counts()`, ms |');
console.log('|---|--:|--:|--:|--:|--:|--:|');
for (const [name, prepare] of Object.entries(CASES)) {
  const system = await System.create('quorate', { size: 1 });
  try {
    system.start();
    const member = await leaderMember(system);
    const store = await connect(member.origin);
    try {
      // The first scrape loads code.
      await (await fetch(`${member.origin}/metrics`)).text();
      await prepare(store);
      console.log(`| ${[name, ...(await measure(member, store))].join(' | ')} |`);
    } finally {
      await store.close();
    }
  } finally {
    await system.destroy();
  }
}
