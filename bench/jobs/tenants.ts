/**
 * Measures how long the jobs of well-behaved tenants wait, without and with four tenants who misbehave.
 *
 *     node bench/dist/jobs/tenants.js [--seconds 40] [CHECKOUT]
 *
 * Three members each serve one worker process with four slots. A job takes 50 ms. 96 tenants, each with a group, add 50
 * jobs a second between them. Of the other four, one has a backlog, one's jobs are always put off, one's always fail,
 * and one's job kills its worker, which is then started again. The jobs that are put off have no group, so they can
 * fill every slot.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { NewJob, Store } from '@quorate/api';
import { EtcdServers } from '@quorate/testkit';
import { positive } from '../etcd/options.js';
import { ROOT } from '../etcd/systems.js';
import { clientOf, programOf } from './quorate.js';
import type { TenantJob } from './tenants-worker.js';

const TENANTS = 96;
const PAUSE_MS = 20;
/** Milliseconds for which the last jobs are awaited. */
const DRAIN_MS = 25_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seconds: { type: 'string', default: '40' } },
});
const [checkout = ROOT] = positionals;
const jobs = (1_000 * positive('seconds', values.seconds)) / PAUSE_MS;

function many(length: number, job: NewJob<TenantJob>): NewJob<TenantJob>[] {
  return Array.from({ length }, () => job);
}

const NOISY = [
  ...many(5_000, { value: 'backlog', group: 'backlog' }),
  ...many(100, { value: 'postpones' }),
  ...many(1_000, { value: 'fails', group: 'fails' }),
];

/**
 * Returns the milliseconds from add() to the first start, for each job of the well-behaved tenants that has started.
 */
async function waitsBeside(
  store: Store,
  endpoints: readonly string[],
  others: readonly NewJob<TenantJob>[],
): Promise<number[]> {
  const name = `beside-${others.length}`;
  const [queue, waits, workers] = [store.queue<TenantJob>(name), new Map<string, number>(), new Set<ChildProcess>()];

  const start = (endpoint: string): void => {
    const worker = fork(new URL('tenants-worker.js', import.meta.url), [checkout, endpoint, name]);
    workers.add(worker);
    worker.on('message', ([id, waitedMs]: [string, number]) => waits.has(id) || waits.set(id, waitedMs));
    worker.once('exit', () => workers.delete(worker) && start(endpoint));
  };

  try {
    for (const endpoint of endpoints) start(endpoint);
    while ((await queue.workers()).length < endpoints.length) await sleep(PAUSE_MS);

    await queue.addMany(others);
    for (let job = 0; job < jobs; job += 1) {
      await Promise.all([queue.add(Date.now(), { group: `tenant-${job % TENANTS}` }), sleep(PAUSE_MS)]);
    }

    for (const endMs = Date.now() + DRAIN_MS; waits.size < jobs && Date.now() < endMs; ) await sleep(PAUSE_MS);
    return [...waits.values()].toSorted((one, other) => one - other);
  } finally {
    for (const worker of workers) worker.kill('SIGKILL');
    workers.clear();
  }
}

const servers = await EtcdServers.start({
  command: [process.execPath, programOf(checkout, 'quorate-etcd')],
  members: 3,
});
try {
  await using store = await (await clientOf(checkout)).connect(servers.endpoints);
  const neighbours = {
    nobody: [],
    'three, without the crash': NOISY,
    'all four': [...NOISY, ...many(1, { value: 'crashes', group: 'crashes' })],
  };
  console.log('| who misbehaves | jobs started | median wait, ms | 99th percentile | longest |\n|---|--:|--:|--:|--:|');
  for (const [who, others] of Object.entries(neighbours)) {
    const waits = await waitsBeside(store, servers.endpoints, others);
    const cells = [0.5, 0.99, 1].map((share) => waits[Math.ceil(share * waits.length) - 1] ?? '-');
    console.log(`| ${who} | ${waits.length} of ${jobs} | ${cells.join(' | ')} |`);
  }
} finally {
  await servers.stop();
}
