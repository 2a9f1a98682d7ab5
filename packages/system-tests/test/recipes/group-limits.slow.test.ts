/** Checks the limits of groups against the store's history, with real processes that are killed. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { open } from '@quorate/library';
import { EtcdServers, QUORATE_ETCD, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { NodeProcess } from '../common/node-process.js';

const LIMITS: Record<string, number> = { a: 4, b: 2 };
const JOBS = 60;

/**
 * A group's first jobs wait for each other, so that the group reaches its limit. Every tenth job removes itself while
 * it runs, and the job after it removes a later one.
 */
const WORKER = `
import { setTimeout as delay } from 'node:timers/promises';
const [library, options] = [await import(process.argv[1]), JSON.parse(process.argv[2])];
const { op } = await import(process.argv[3]);
const queue = (await (options.dir ? library.open : library.connect)(options)).queue('q', { attempts: 100, retryAfterMs: 0 });
void queue.work(async ({ id, value, group }, { completion }) => {
  console.log('started');
  const last = group + (${JSON.stringify(LIMITS)}[group] - 1);
  while ((await queue.get(last))?.state === 'waiting') await delay(20);
  if (value % 10 === 3) await queue.remove(id);
  if (value % 10 === 4) await queue.remove(group + (value + 5));
  await delay(value % 5 === 0 ? 400 : 40);
  completion.do(op.increment('commits/' + id));
}, { parallel: 5, ttlMs: 2_000 });
const isBusy = ({ running, waiting, delayed }) => running + waiting + delayed > 0;
while (await queue.counts().then(isBusy, () => true)) await delay(200);
console.log('drained');`;

interface SetUp {
  readonly library: string;
  readonly options: object;
  readonly workers: number;
  open(): Promise<Store>;
  killLeader?(): Promise<void>;
}

function inDirectory(t: TestContext, shared: boolean): SetUp {
  const options = { dir: mkdtempSync(join(tmpdir(), 'groups-')), shared };
  t.after(() => rmSync(options.dir, { recursive: true, force: true, maxRetries: 5 }));
  return { library: '@quorate/library', options, workers: shared ? 2 : 1, open: () => open(options) };
}

async function atServers(t: TestContext, command: readonly string[]): Promise<SetUp> {
  const servers = await EtcdServers.start({ command, members: 3 });
  t.after(() => servers.stop());
  const { endpoints } = servers;
  const killLeader = async (): Promise<void> => {
    await using store = await connect({ endpoints });
    const isLeader = async (endpoint: string): Promise<boolean> => {
      const { leaderId, memberId } = await store.client.maintenance.status({ endpoint });
      return leaderId === memberId;
    };
    const leaders = await waitUntil(async () => {
      const all = await Promise.all(endpoints.map(isLeader));
      return all.includes(true) && all;
    }, 'a member leads');
    await servers.kill(leaders.indexOf(true));
  };
  return {
    library: '@quorate/client',
    options: { endpoints },
    workers: 2,
    open: () => connect({ endpoints }),
    killLeader,
  };
}

/** Replays the claims until all jobs have ended. Returns each group's peak, and its jobs by their first claim. */
async function historyOf(store: Store) {
  const claimed = new Set<string>();
  const peaks: Record<string, number> = {};
  const starts: Record<string, Set<number>> = { a: new Set(), b: new Set() };
  let ended = 0;
  for await (const { type, keyValue } of store.watch({ prefix: 'q/', startRevision: 1 })) {
    const [, kind, id = ''] = String(keyValue.key).split('/');
    if (kind === 'jobs' && type === 'delete' && ++ended === 2 * JOBS) break;
    if (kind !== 'claims') continue;
    if (type === 'put') claimed.add(id);
    else claimed.delete(id);

    const group = id.charAt(0);
    starts[group]?.add(Number(id.slice(1)));
    peaks[group] = Math.max(peaks[group] ?? 0, [...claimed].filter((one) => one.startsWith(group)).length);
  }
  return { peaks, starts };
}

const SET_UPS: [string, () => string | boolean | undefined, (t: TestContext) => SetUp | Promise<SetUp>][] = [
  ['an embedded store', () => false, (t) => inDirectory(t, false)],
  ['a shared directory', () => WITHOUT_SOCKET_FILES, (t) => inDirectory(t, true)],
  ['three members', () => false, (t) => atServers(t, QUORATE_ETCD)],
  ['etcd', skipWithoutEtcd, (t) => atServers(t, ['etcd'])],
];

for (const [name, skip, start] of SET_UPS) {
  test(`[J5] groups keep their limits and their order under kills and removals, at ${name}`, {
    skip: skip(),
  }, async (t) => {
    const setUp = await start(t);
    const values = Array.from({ length: JOBS }, (_, value) => value);
    {
      await using store = await setUp.open();
      for (const [group, limit] of Object.entries(LIMITS)) {
        await store.queue('q').setGroupParallel(limit, { group });
        await store.queue('q').addMany(values.map((value) => ({ value, group, id: group + value })));
      }
    }

    const args = [
      import.meta.resolve(setUp.library),
      JSON.stringify(setUp.options),
      import.meta.resolve('@quorate/client'),
    ];
    const workers: NodeProcess[] = [];
    const startWorker = (): unknown =>
      workers.push(new NodeProcess(t, ['--input-type=module', '--eval', WORKER, ...args]));
    const output = (): string => workers.map((worker) => worker.output).join('');
    const starts = (count: number): Promise<unknown> =>
      waitUntil(() => output().split('started').length > count, `${count} jobs have started`, { evidence: output });

    // The first process holds a shared directory, so its death is that of the leader.
    startWorker();
    await starts(1);
    if (setUp.workers > 1) startWorker();
    for (const [at, count] of [20, 50].entries()) {
      await starts(count);
      await Promise.all([workers[at]?.kill(), at === 0 && setUp.killLeader?.()]);
      startWorker();
    }
    await waitUntil(() => output().includes('drained'), 'all jobs have ended', { evidence: output });
    await Promise.all(workers.map((worker) => worker.kill()));

    await using store = await setUp.open();
    const history = await historyOf(store);
    assert.deepEqual(history.peaks, LIMITS);
    const commits = new Map<string, string>();
    for await (const { key, value } of store.kv.scan({ prefix: 'commits/' })) commits.set(String(key), String(value));
    for (const [group, order] of Object.entries(history.starts)) {
      assert.deepEqual(
        [...order],
        [...order].toSorted((one, other) => one - other),
      );
      for (const value of values) {
        // A job that is removed by another may have been done before.
        const allowed = { 3: [undefined], 9: [undefined, '1'] }[value % 10] ?? ['1'];
        assert.ok(allowed.includes(commits.get(`commits/${group}${value}`)), `the job ${group}${value}`);
      }
    }
  });
}
