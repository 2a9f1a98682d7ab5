/** Tests that producers and workers of the previous release share a queue with the present ones. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, op } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { disablePrefetch } from '@quorate/testkit/common/dispatch-requests';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { Programs } from '../common/programs.js';

const PREVIOUS = previousRelease();

async function storesOf(t: TestContext) {
  const programs = new Programs();
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const old = await (await programs.connectOf(PREVIOUS))(servers.endpoints);
  const ours = await connect(servers.endpoints);
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  return { old, ours };
}

test("a worker of the previous release obeys the producer's attempts, and runs jobs that have an order key", async (t) => {
  const { old, ours } = await storesOf(t);
  const [queue, runs] = [ours.queue('q', { attempts: 1 }), [] as string[]];
  const ids = ['c', 'a', 'b'];
  await queue.addMany(ids.map((id) => ({ value: 0, id })));
  disablePrefetch(old);
  void old
    .queue('q', { retryAfterMs: 0 })
    .work(({ id }) => Promise.reject(new Error(`run ${runs.push(id)}`)), { onFailure() {} });
  await waitUntil(async () => (await queue.failed()).length === ids.length, 'all jobs have failed');
  assert.deepEqual(runs, ids);

  await old.queue('q').add(0, { id: 'theirs' });
  await queue.finished('theirs');
  await queue.destroy();
});

test('every job runs exactly once when workers of both releases share a queue', async (t) => {
  const { old, ours } = await storesOf(t);
  // The mixed round comes first, because prefetching stays off once a lone worker has run.
  for (const [round, workers] of [[old, ours], [old], [ours]].entries()) {
    if (workers.length === 1) workers.forEach(disablePrefetch);
    const [theirs, queue] = [old.queue<string>(`q${round}`), ours.queue<string>(`q${round}`)];
    await theirs.add('old');
    await queue.add('random', { timeoutMs: 60_000 });
    await queue.addMany([{ value: 'many' }, { value: 'many urgent', id: 'ours', priority: 2 }]);
    await theirs.add('old urgent', { id: 'theirs', priority: 1 });
    await ours
      .txn()
      .do(op.put('order', ''), await queue.prepare('prepared'))
      .commit();
    const runs: string[] = [];
    const stopping = new AbortController();
    const working = workers.map((store) =>
      store.queue<string>(`q${round}`).work(
        ({ value }, { completion }) => {
          runs.push(value);
          if (store === ours) completion.do(op.increment('effects'));
        },
        { signal: stopping.signal },
      ),
    );
    await waitUntil(async () => (await ours.kv.range({ prefix: `q${round}/jobs/` })).count === 0, 'all jobs are done');
    stopping.abort();
    await Promise.all(working);
    const expected = ['many urgent', 'old urgent', 'old', 'random', 'many', 'prepared'];
    if (workers.length === 1) assert.deepEqual(runs, expected);
    else assert.deepEqual(runs.toSorted(), expected.toSorted());
    for (const each of [theirs, queue]) {
      for (const id of ['ours', 'theirs']) assert.equal((await each.add('', { id })).added, false);
    }
  }
});

for (const server of [PREVIOUS, 'present'] as const) {
  test(`jobs in a group run in order when producers and workers use both releases (server: ${server})`, async (t) => {
    const programs = new Programs();
    const cluster = await programs.cluster([server]);
    const member = cluster.member('node1');
    member.start();
    await member.waitReady();
    const stores = [await (await programs.connectOf(PREVIOUS))(member.address), await connect(member.address)];
    t.after(async () => {
      await Promise.all(stores.map((store) => store.close()));
      await cluster.stop();
      programs.remove();
    });
    const values = Array.from({ length: 30 }, (_, value) => value);
    const events: Record<string, number[]> = { a: [], b: [], c: [] };
    for (const value of values) {
      // The ids descend, so only the order keys keep the jobs in order.
      const jobs = Object.keys(events).map((group, at) => ({ value, group, id: `${value}-${9 - at}` }));
      await stores[value % 2]?.queue('q').addMany(jobs);
    }
    const workers = new Set<unknown>();
    for (const store of stores) {
      void store.queue<number>('q').work(
        async ({ value, group = '' }) => {
          events[group]?.push(value);
          workers.add(store);
          await waitUntil(() => workers.size === 2, 'both releases work');
          await store.kv.put('work', '');
          events[group]?.push(value);
        },
        { parallel: 2 },
      );
    }
    await waitUntil(() => Object.values(events).flat().length >= 180, 'all jobs are done');
    for (const seen of Object.values(events)) {
      assert.deepEqual(
        seen,
        values.flatMap((value) => [value, value]),
      );
    }
  });
}

for (const server of [PREVIOUS, 'present'] as const) {
  test(`workers of both releases share a group with a limit, and stay within it (server: ${server})`, async (t) => {
    const programs = new Programs();
    const cluster = await programs.cluster([server]);
    const member = cluster.member('node1');
    member.start();
    await member.waitReady();
    const [old, ours] = [await (await programs.connectOf(PREVIOUS))(member.address), await connect(member.address)];
    t.after(async () => {
      await Promise.all([old.close(), ours.close()]);
      await cluster.stop();
      programs.remove();
    });
    const values = Array.from({ length: 40 }, (_, value) => value);
    await ours.queue('q').setGroupParallel(3);
    await old.queue('q').addMany(values.map((value) => ({ value, group: 'g' })));

    // A member of the previous release hands out no places, so its groups run one job at a time.
    const expectedPeak = server === PREVIOUS ? 1 : 3;
    const claims: [revision: number, value: number][] = [];
    const workers = new Set<unknown>();
    let [running, peak] = [0, 0];
    // The old worker is at first alone, as in a deployment.
    for (const store of [old, ours]) {
      void store.queue<number>('q').work(
        async ({ value, revision }, { completion }) => {
          claims.push([revision, value]);
          workers.add(store);
          peak = Math.max(peak, ++running);
          await waitUntil(() => peak >= expectedPeak, 'the group is at its limit');
          if (value === 10) await waitUntil(async () => (await ours.queue('q').workers()).length === 2, 'both work');
          completion.do(op.increment('commits'));
          running -= 1;
        },
        { parallel: 4 },
      );
      await waitUntil(() => claims.length > 10, 'the old worker has started eleven jobs');
    }

    await waitUntil(async () => String((await ours.kv.get('commits'))?.value) === '40', 'all jobs are done');
    await waitUntil(
      async () => (await ours.kv.range({ prefix: 'q/.queue/places/g/' })).count === 0,
      'no place is left',
    );
    const order = claims.toSorted(([one], [other]) => one - other).map(([, value]) => value);
    assert.deepEqual([order, peak], [values, expectedPeak]);
    if (server !== PREVIOUS) assert.equal(workers.size, 2);
  });
}
