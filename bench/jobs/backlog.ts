/**
 * Measures what one job costs in backlogs of different lengths. Sixteen workers of four slots drain each, at members with a heap of 256 MiB.
 *
 *     node bench/dist/jobs/backlog.js [--jobs 100000,1000000] [--members 1] [--groups N]
 */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { parseArgs } from 'node:util';
import { connect } from '@quorate/client';
import { EtcdServers } from '@quorate/testkit';
import { positive } from '../etcd/options.js';
import { table } from '../etcd/report.js';
import { shown } from '../etcd/statistics.js';
import { ROOT } from '../etcd/systems.js';
import { programOf } from './quorate.js';

const WORKERS = 16;
const ADDED_AT_ONCE = 1_000;

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '100000,1000000' },
    members: { type: 'string', default: '1' },
    groups: { type: 'string' },
  },
});
const members = positive('members', values.members);
const groups = values.groups === undefined ? undefined : positive('groups', values.groups);

/** Returns the microseconds of CPU that the first member and this process have used, and the number of log entries. */
async function usage(endpoint: string): Promise<readonly number[]> {
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  const metric = (name: string): number => Number(new RegExp(`^${name} (.+)`, 'm').exec(metrics)?.[1]);
  const { user, system } = process.cpuUsage();
  return [1e6 * metric('process_cpu_seconds_total'), user + system, metric('etcd_server_proposals_applied_total')];
}

async function drain(endpoints: readonly string[], jobs: number): Promise<readonly string[]> {
  const [first = ''] = endpoints;
  await using producer = await connect(first);
  for (let from = 0; from < jobs; from += ADDED_AT_ONCE) {
    const numbers = Array.from({ length: Math.min(ADDED_AT_ONCE, jobs - from) }, (_, at) => from + at);
    await producer
      .queue('q')
      .addMany(numbers.map((value) => (groups ? { value, group: `${value % groups}` } : { value })));
  }
  const stores = await Promise.all(Array.from({ length: WORKERS }, (_, at) => connect(endpoints[at % members] ?? '')));
  const [runs, handlers] = [new Uint8Array(jobs), new EventEmitter()];
  let left = jobs;
  const handle = ({ value }: { readonly value: number }): void => {
    runs[value] = (runs[value] ?? 0) + 1;
    if (--left === 0) handlers.emit('last');
  };
  const [before, begunMs] = [await usage(first), performance.now()];
  await Promise.race([
    once(handlers, 'last'),
    ...stores.map((store) => store.queue<number>('q').work(handle, { parallel: 4 })),
  ]);
  await Promise.all(stores.map((store) => store.close()));
  const [rate, after] = [(1000 * jobs) / (performance.now() - begunMs), await usage(first)];
  assert.ok(
    runs.every((count) => count === 1),
    'each job has run once',
  );
  return [shown(jobs), shown(rate), ...after.map((used, at) => shown((used - (before[at] ?? 0)) / jobs, 2))];
}

const rows: (readonly string[])[] = [];
for (const jobs of values.jobs.split(',').map((text) => positive('jobs', text))) {
  const command = [process.execPath, '--max-old-space-size=256', programOf(ROOT, 'quorate-etcd')];
  const servers = await EtcdServers.start({ command, members });
  try {
    rows.push(await drain(servers.endpoints, jobs));
  } finally {
    await servers.stop();
  }
}
console.log(table(['jobs', 'jobs per second', "a member's µs of CPU", "the workers' µs", 'log entries'], rows));
