/** Tests that producers and workers of the frozen releases from 0.6.0 on share a queue with the present ones. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, op } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { disablePrefetch } from '@quorate/testkit/common/dispatch-requests';
import {
  compareVersions,
  frozenVersions,
  previousRelease,
  type ReleaseVersion,
} from '@quorate/testkit/releases/frozen';
import { Programs } from '../processes/programs.js';

const releasesFrom = (first: string) =>
  frozenVersions('programs').filter(
    (release) => compareVersions(release, first) >= 0 && compareVersions(release, previousRelease()) <= 0,
  );

async function storesOf(t: TestContext, release: ReleaseVersion) {
  const programs = new Programs();
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const old = await (await programs.connectOf(release))(servers.endpoints);
  const ours = await connect(servers.endpoints);
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  return { old, ours };
}

test('a 0.7.0 worker skips grouped jobs so that newer workers can run them in order', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const { old, ours } = await storesOf(t, '0.7.0');
  const [queue, runs] = [ours.queue<string>('q'), [] as string[]];
  const jobs = await queue.addMany([{ value: 'a', group: 'g' }, { value: 'b', group: 'g' }, { value: 'plain' }]);
  void old.queue<string>('q').work(({ value }) => runs.push(`old ${value}`));
  await queue.finished(jobs[2]?.id ?? '');
  void queue.work(({ value, attempt }) => runs.push(`new ${value} ${attempt}`));
  await queue.finished(jobs[1]?.id ?? '');
  assert.deepEqual(runs, ['old plain', 'new a 1', 'new b 1']);
});

test("a worker of the previous release obeys the producer's attempts, and runs jobs that have an order key", async (t) => {
  const { old, ours } = await storesOf(t, previousRelease());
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

for (const release of releasesFrom('0.6.0')) {
  test(`every job runs exactly once when workers from ${release} and the current release share a queue`, async (t) => {
    const { old, ours } = await storesOf(t, release);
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
      await waitUntil(
        async () => (await ours.kv.range({ prefix: `q${round}/jobs/` })).count === 0,
        'all jobs are done',
      );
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
}

for (const [release, server] of releasesFrom('0.8.0').flatMap((old) => [
  [old, old] as const,
  [old, 'present'] as const,
])) {
  test(`jobs in a group run in order when producers and workers use release ${release} (server: ${server})`, async (t) => {
    const programs = new Programs();
    const cluster = await programs.cluster([server]);
    const member = cluster.member('node1');
    member.start();
    await member.waitReady();
    const stores = [await (await programs.connectOf(release))(member.address), await connect(member.address)];
    t.after(async () => {
      await Promise.all(stores.map((store) => store.close()));
      await cluster.stop();
      programs.remove();
    });
    const values = Array.from({ length: 30 }, (_, value) => value);
    const events: Record<string, number[]> = { a: [], b: [], c: [] };
    for (const value of values) {
      // The ids descend, so the present release writes order keys, which an old server must ignore.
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

for (const server of ['0.10.0', 'present'] as const) {
  test(`0.10.0 workers can process a queue that uses features added in later releases (server: ${server})`, async (t) => {
    const programs = new Programs();
    const cluster = await programs.cluster([server]);
    t.after(() => cluster.stop().finally(() => programs.remove()));
    const member = cluster.member('node1');
    member.start();
    await member.waitReady();
    await using oldStore = await (await programs.connectOf('0.10.0'))(member.address);
    await using store = await connect(member.address);
    const [old, ours] = [oldStore.queue('q'), store.queue('q', { rememberMs: 0 })];

    const run = async (queue: typeof ours, error?: Error) => {
      const stopping = new AbortController();
      const working = queue.work(() => error && Promise.reject(error), { signal: stopping.signal });
      const job = await ours.finished('page');
      stopping.abort();
      await working;
      return job;
    };

    await old.add(1, { id: 'page', attempts: 1 });
    assert.match((await run(ours, new Error('first')))?.stack ?? '', /^Error: first\n +at /);
    assert.deepEqual(await old.failed(), [{ id: 'page', value: 1, error: 'first' }]);

    await old.retry('page');
    const failed = await run(old, new Error('second'));
    assert.deepEqual([failed?.error, failed?.stack], ['second', undefined]);

    // The worker that finishes a job decides whether its id is remembered.
    await ours.retry('page');
    await run(ours);
    assert.equal((await old.add(2, { id: 'page' })).added, true);
    await run(old);
    assert.equal((await ours.add(3, { id: 'page' })).added, false);
  });
}
