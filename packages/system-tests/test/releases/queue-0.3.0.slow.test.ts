/** Tests that producers and workers of release 0.3.0 share a queue with the present ones. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type ClientStore, connect, type Job } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

async function stores(t: TestContext): Promise<{ readonly old: ClientStore; readonly ours: ClientStore }> {
  const programs = new Programs();
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const old = await (await programs.connectOf('0.3.0'))(servers.endpoints);
  const ours = await connect(servers.endpoints);
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  return { old, ours };
}

test('each job runs exactly once when old and new releases share a queue', async (t) => {
  const { old, ours } = await stores(t);
  const add = async (from: number): Promise<void> => {
    for (let job = from; job < from + 30; job += 2) {
      await old.queue('q').add(job, { id: String(job) });
      await ours.queue('q').add(job + 1, { id: String(job + 1), priority: job % 3, delayMs: job % 4 });
    }
  };
  const runs = new Map<ClientStore, number[]>([
    [old, []],
    [ours, []],
  ]);
  const all = (): number[] => [...runs.values()].flat();
  const stopping = new AbortController();
  const work = (store: ClientStore, signal: AbortSignal): Promise<void> =>
    store.queue<number>('q').work(({ value }) => runs.get(store)?.push(value), { parallel: 3, signal });
  // Each release first works alone, so that it certainly meets the jobs of the other.
  for (const [index, store] of [old, ours].entries()) {
    const alone = new AbortController();
    await add(30 * index);
    const working = work(store, alone.signal);
    await waitUntil(() => runs.get(store)?.length === 30, 'one release does all jobs');
    alone.abort();
    await working;
  }
  const working = [old, ours].map((store) => work(store, stopping.signal));
  await add(60);
  await waitUntil(async () => (await ours.kv.range({ prefix: 'q/done/' })).count === 90, 'all jobs are done');
  for (const prefix of ['priority', 'alone', 'shared'].map((mark) => `q/.queue/${mark}/`)) {
    await waitUntil(async () => (await ours.kv.range({ prefix })).count === 0, 'no mark outlives its job');
  }
  stopping.abort();
  await Promise.all(working);
  assert.deepEqual(
    all().toSorted((one, other) => one - other),
    Array.from({ length: 90 }, (_, job) => job),
  );
  for (const store of [old, ours]) {
    for (const id of ['0', '1', '30', '31']) assert.equal((await store.queue('q').add(0, { id })).added, false);
  }
});

test("old and new releases share a job's attempt count and retry each other's failed jobs", async (t) => {
  const { old, ours } = await stores(t);
  const options = { attempts: 4, retryAfterMs: 600_000 };
  for (const [first, second] of [
    [old, ours],
    [ours, old],
  ] as const) {
    await first.queue('q').add({ to: 'ada' }, { id: 'a' });
    const attempts: number[] = [];
    for (const store of [first, second, first, second]) {
      const stopping = new AbortController();
      const handler = ({ attempt }: Job<unknown>): void => assert.fail(`try ${attempts.push(attempt)}`);
      const working = store.queue('q', options).work(handler, { signal: stopping.signal });
      await waitUntil(
        async () => ['delayed', 'failed'].includes((await ours.queue('q').get('a'))?.state ?? ''),
        'the attempt fails',
      );
      stopping.abort();
      await working;
      await ours.queue('q').promote('a');
    }
    assert.deepEqual(attempts, [1, 2, 3, 4]);
    for (const store of [old, ours]) {
      assert.deepEqual(await store.queue('q').failed(), [{ id: 'a', value: { to: 'ada' }, error: 'try 4' }]);
    }
    assert.equal(await first.queue('q').retry('a'), true);
    assert.equal((await ours.queue('q').get('a'))?.failures, 0);
    await ours.queue('q').remove('a');
  }
});
