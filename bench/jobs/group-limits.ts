/**
 * Measures the CPU time and the writes of a job whose group may run five jobs at a time, beside a limit of one.
 *
 *     node bench/dist/jobs/group-limits.js [--jobs 2000] [--rounds 3]
 *
 * One process holds an embedded store and a worker with 32 slots. The two limits take turns, and the median counts.
 * With many groups, the slots are the bottleneck. With few, the limit is.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Store } from '@quorate/api';
import { open } from '@quorate/member';
import { positive } from '../etcd/options.js';

const SLOTS = 32;
const HANDLER_MS = 5;
const GROUP_COUNTS = [1, 4, 100];

const { values } = parseArgs({
  options: { jobs: { type: 'string', default: '2000' }, rounds: { type: 'string', default: '3' } },
});
const [jobs, rounds] = [positive('jobs', values.jobs), positive('rounds', values.rounds)];

interface Cost {
  readonly cpuUs: number;
  readonly writes: number;
}

/** Returns the cost of one job, from its add() to its end. */
async function costOf(store: Store, groups: number, limit: number): Promise<Cost> {
  const queue = store.queue('q');
  if (limit > 1) await queue.setGroupParallel(limit);
  const [{ revision }, before] = [await store.kv.put('mark', ''), process.cpuUsage()];

  await queue.addMany(Array.from({ length: jobs }, (_, value) => ({ value, group: `tenant-${value % groups}` })));
  const stopping = new AbortController();
  let done = 0;
  const handler = async (): Promise<void> => {
    await sleep(HANDLER_MS);
    if (++done === jobs) stopping.abort();
  };
  await queue.work(handler, { parallel: SLOTS, signal: stopping.signal });

  const { user, system } = process.cpuUsage(before);
  const writes = (await store.kv.put('mark', '')).revision - revision;
  await queue.destroy();
  return { cpuUs: (user + system) / jobs, writes: writes / jobs };
}

function medianOf(costs: readonly Cost[]): Cost {
  return costs.toSorted((one, other) => one.cpuUs - other.cpuUs)[costs.length >> 1] as Cost;
}

const dir = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
try {
  await using store = await open({ dir });
  for (const limit of [1, 5]) await costOf(store, 100, limit);

  console.log('| groups | µs a job, limit 1 | limit 5 | ratio | writes a job, limit 1 | limit 5 |');
  console.log('|--:|--:|--:|--:|--:|--:|');
  for (const groups of GROUP_COUNTS) {
    const [ones, fives]: [Cost[], Cost[]] = [[], []];
    for (let round = 0; round < rounds; round += 1) {
      ones.push(await costOf(store, groups, 1));
      fives.push(await costOf(store, groups, 5));
    }
    const [one, five] = [medianOf(ones), medianOf(fives)];
    const ratios = [five.cpuUs / one.cpuUs, one.writes, five.writes].map((figure) => figure.toFixed(2));
    console.log(`| ${[groups, Math.round(one.cpuUs), Math.round(five.cpuUs), ...ratios].join(' | ')} |`);
  }
} finally {
  rmSync(dir, { recursive: true, force: true });
}
