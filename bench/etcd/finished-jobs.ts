/**
 * Measures the restart of one member whose jobs are all done. The same program works the queue at each side, so etcd
 * gets about as many transactions. The table has the revision to show that.
 *
 *     node bench/dist/etcd/finished-jobs.js [etcd ../before .] [--jobs 15000,150000]
 *
 * A side is `etcd`, or the directory of a built checkout. Default: etcd and this checkout. The member is killed right
 * after the last job, started, stopped with SIGTERM, and started again. A start lasts until the member serves a key
 * that was written after the jobs.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { clientOf } from '../jobs/quorate.js';
import { machine, POLL_MS, requireTools, serves, withCluster } from './cluster.js';
import { positive } from './options.js';
import { table } from './report.js';
import { shown } from './statistics.js';
import { ROOT, type SystemMember } from './systems.js';

const GROUPS = 50;
const PARALLEL = 32;
const LAST_KEY = 'last';
const TIMEOUT_MS = 30 * 60_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { jobs: { type: 'string', default: '15000,150000' } },
});
const counts = values.jobs.split(',').map((count) => Math.ceil(positive('jobs', count)));
const sides = positionals.length > 0 ? positionals : ['etcd', ROOT];

/** Adds and works `count` jobs, and returns the revision after them. */
async function workJobs({ address }: SystemMember, count: number): Promise<number> {
  const store = await (await clientOf(ROOT)).connect(address);
  const queue = store.queue('mail');
  const allDone = new AbortController();
  let added = 0;
  let done = 0;

  const produce = async (): Promise<void> => {
    while (added < count) {
      const job = await queue.prepare({ number: added++ }, { group: `g${added % GROUPS}` });
      await store.txn().do(job).commit();
    }
  };
  const handle = (): void => {
    if (++done === count) setImmediate(() => allDone.abort());
  };

  try {
    const working = queue.work(handle, { parallel: PARALLEL, signal: allDone.signal });
    await Promise.all([working, ...Array.from({ length: PARALLEL }, produce)]);
    return (await store.kv.put(LAST_KEY, '')).revision;
  } finally {
    await store.close();
  }
}

/** Starts the member, and formats the time and the CPU time that it took. */
async function timeStart(member: SystemMember): Promise<string> {
  const begunMs = performance.now();
  member.start();
  while (!(await serves(member, Buffer.from(LAST_KEY)))) await sleep(POLL_MS);
  return `${shown(performance.now() - begunMs)} (${shown(member.usage().cpuSeconds * 1000)})`;
}

async function measure(member: SystemMember, count: number): Promise<string[]> {
  const revision = await workJobs(member, count);
  await member.stop('SIGKILL');
  const afterKill = await timeStart(member);
  const begunMs = performance.now();
  await member.stop('SIGTERM');
  const stopMs = performance.now() - begunMs;
  return [shown(revision), afterKill, shown(stopMs), await timeStart(member)];
}

requireTools();
const rows: string[][] = [];
for (const count of counts) {
  for (const side of sides) {
    const options = { size: 1, clone: path.resolve(side), timeoutMs: TIMEOUT_MS };
    const cells = await withCluster(side === 'etcd' ? 'etcd' : 'quorate', options, (_, member) =>
      measure(member, count),
    );
    rows.push([shown(count), side === ROOT ? 'Quorate' : side, ...cells]);
  }
}
console.log(`${machine()}. Milliseconds, with CPU time in brackets.\n`);
console.log(table(['jobs', 'system', 'revision', 'start after a kill', 'graceful stop', 'start after that'], rows));
