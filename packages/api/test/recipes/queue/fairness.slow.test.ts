/** Tests that no job, group or worker holds the others up, under a virtual clock. */
import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { JobError, type NewJob, op, Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { clientOf, PLACES, wait } from './fleet.js';

function many<Value>(length: number, job: NewJob<Value>): NewJob<Value>[] {
  return Array.from({ length }, () => job);
}

/** Lets the jobs of `q` crash so often that they must run alone. */
async function crashUntilIsolated(store: TestStore): Promise<void> {
  for (const app of [1, 2, 3, 4].map(() => store.another())) {
    void app.queue('q').work(() => new Promise(() => {}), { parallel: 50, ttlMs: 2_000 });
    await store.clock.advance(100);
    app.crash();
    await store.clock.advance(4_000);
  }
}

for (const [place, processOf] of Object.entries(PLACES)) {
  describe(`job scheduling with a dispatcher ${place}`, () => {
    it('job groups take turns in the order in which their jobs are listed', async () => {
      const store = testStore();
      const [app, queue, runs] = [processOf(store), store.queue<string>('q'), [] as string[]];
      for (const group of 'cab') await queue.addMany(many(4, { value: group, group }));
      await queue.add('x');
      let listed = '';
      for await (const { value } of queue.jobs({ state: 'waiting' })) listed += value;
      await queue.pause();
      void app.queue<string>('q').work(({ value }) => runs.push(value) && wait(app, 100));
      await store.clock.advance(100);
      await queue.resume();
      await store.clock.advance(2_000);
      assert.deepEqual([runs.join(''), listed], ['cabxcabcabcab', 'cabxcabcabcab']);
    });

    it('postponed jobs do not starve other jobs in a rate-limited queue', async () => {
      for (const lifeMs of [1_000, 6_000]) {
        const store = testStore();
        await store.queue('q').addMany([...many(20, { value: 'busy' }), { value: 'other', delayMs: 1 }]);
        const runs: unknown[] = [];
        for (let livedMs = 0; livedMs < 6_000; livedMs += lifeMs) {
          const stop = new AbortController();
          const queue = processOf(store).queue('q', { rateLimit: { count: 5, perMs: 1_000 } });
          const busy = new JobError('busy', { postponeMs: 100 });
          void queue.work(({ value }) => assert.ok(runs.push(value) && value === 'other', busy), {
            signal: stop.signal,
          });
          await store.clock.advance(lifeMs);
          stop.abort();
        }
        assert.equal(runs.indexOf('other'), 20);
      }
    });

    it('a worker completes one job and claims the next in a single write', async (t) => {
      for (const [job, options] of [
        [{}],
        [{ group: 'g' }],
        [{ group: 'g' }, { rateLimit: { count: 99, perMs: 9_000 } }],
      ]) {
        const store = testStore();
        const [app, runs] = [processOf(store), [] as unknown[]];
        const values = Array.from({ length: 20 }, (_, value) => value);
        await store.queue('q').addMany(values.map((value) => ({ value, ...(job as object) })));
        void app.queue('q', options as object).work(({ value }) => runs.push(value) && wait(app, 2_000));
        await store.clock.advance(1_000);
        const writes = [app, store].map((one) => t.mock.method(Store.backendOf(one), 'txn').mock);
        await store.clock.advance(40_000);
        assert.deepEqual([runs, writes.flatMap(({ calls }) => calls).length], [values, 20]);
      }
    });

    it('the write that records a failure or a completion also claims the next job', async (t) => {
      for (const job of [{ value: 'fails' }, { value: 'completes' }, { value: 'completes', group: 'g' }]) {
        const store = testStore();
        const app = processOf(store);
        await store.queue('q').addMany(many(10, job));
        void app.queue('q', { attempts: 1 }).work(async ({ value }, { completion }) => {
          await wait(app, 200);
          assert.equal(value, 'completes');
          completion.do(op.increment('completed'));
        });
        await store.clock.advance(100);
        const writes = t.mock.method(Store.backendOf(app), 'txn').mock;
        await store.clock.advance(3_000);
        assert.equal(writes.callCount(), 10);
        const { failed } = await store.queue('q').counts();
        assert.equal(failed + Number((await store.kv.get('completed'))?.value ?? 0), 10);
      }
    });

    it('no further job starts if onFailure pauses the queue', async () => {
      const store = testStore();
      const app = processOf(store);
      const queue = app.queue('q', { attempts: 1 });
      await queue.addMany(many(5, { value: 0 }));
      void queue.work(() => wait(app, 200).then(() => assert.fail()), { onFailure: () => queue.pause() });
      await store.clock.advance(2_000);
      assert.equal((await queue.counts()).failed, 1);
    });

    it('a newly added job group does not have to wait for the running group to finish all its jobs', async () => {
      const store = testStore();
      const [app, runs] = [processOf(store), [] as unknown[]];
      await store.queue('q').addMany(many(3, { value: 'a', group: 'a' }));
      void app.queue('q').work(({ value }) => runs.push(value) && wait(app, 1_000));
      await store.clock.advance(500);
      await store.queue('q').add('b', { group: 'b' });
      await store.clock.advance(5_000);
      assert.equal(runs.join(''), 'abaa');
    });

    it('only one process stops taking new jobs while a job is waiting to run in isolation', async () => {
      const store = testStore();
      await store.queue('q').add('suspect');
      await crashUntilIsolated(store);
      const apps = [1, 2, 3].map(() => processOf(store));
      await store.queue('long').addMany(many(3, { value: 0 }));
      for (const app of apps) void app.queue('long').work(() => wait(app, 60_000));
      await store.clock.advance(1_000);
      const [senders, runs] = [new Set<Store>(), [] as unknown[]];
      for (const app of apps) {
        void app.queue('q').work(({ value }) => runs.push(value) && senders.add(app) && wait(app, 100));
      }
      await store.clock.advance(10_000);
      await store.queue('q').addMany(many(10, { value: 'mail' }));
      await store.clock.advance(1_000);
      assert.deepEqual([senders.size, runs.length], [2, 10]);
      await store.clock.advance(50_000);
      assert.deepEqual(
        [runs.slice(10), (await store.kv.range({ prefix: 'q/.queue/clearing/' })).count],
        [['suspect'], 0],
      );
    });

    it('a job that must run in isolation eventually starts even if all processes are busy', async () => {
      const store = testStore();
      await store.queue('q').add('suspect');
      await crashUntilIsolated(store);
      for (const name of ['q', 'other']) await store.queue(name).addMany(many(50, { value: 'sound' }));
      const [apps, runs] = [[processOf(store), processOf(store)], [] as unknown[]];
      for (const app of apps) void app.queue('other').work(() => wait(app, 7_000));
      await store.clock.advance(1_000);
      for (const app of apps) {
        void app.queue('q', { rateLimit: { count: 5, perMs: 60_000 } }).work(({ value }) => runs.push(value));
      }
      await store.clock.advance(80_000);
      assert.ok(runs.includes('suspect'));
    });

    it('normal jobs alternate with jobs that run in isolation, even under a rate limit', async () => {
      for (const options of [{}, { rateLimit: { count: 2, perMs: 1_000 } }]) {
        const store = testStore();
        await store.queue('q').addMany(many(5, { value: 's' }));
        await crashUntilIsolated(store);
        await store.queue('q').addMany(many(500, { value: '.' }));
        const app = processOf(store);
        let runs = '';
        void app.queue<string>('q', options).work(
          async ({ value }) => {
            runs += value;
            await wait(app, 1_000);
            runs += value.toUpperCase();
          },
          { parallel: 4 },
        );
        await store.clock.advance(30_000);
        assert.match(runs, /^(sS\.+){5}$/);
      }
    });

    it('removing a running job does not unblock its group while the handler is still running', async () => {
      for (const isKilled of [false, true]) {
        const store = testStore();
        const [app, queue, runs] = [processOf(store), store.queue('q'), [] as string[]];
        for (const id of 'ab') await queue.add(0, { id, group: 'g' });
        void app.queue('q').work(({ id }) => runs.push(id) && wait(app, 5_000), { parallel: 2, ttlMs: 2_000 });
        await store.clock.advance(100);
        void processOf(store)
          .queue('q')
          .work(({ id }) => runs.push(id));
        assert.equal(await queue.remove('a'), true);
        await store.clock.advance(4_000);
        assert.deepEqual([runs, await queue.get('a')], [['a'], undefined]);
        if (isKilled) app.crash();
        await store.clock.advance(isKilled ? 6_000 : 1_000);
        assert.deepEqual(runs, ['a', 'b']);
      }
    });
  });
}

test('a job prefetched by a slow worker is reassigned to another worker', async () => {
  for (const others of [0, 100]) {
    const store = testStore();
    const [slow, quick, runs] = [clientOf(store), clientOf(store), [] as unknown[]];
    await store.queue('q').addMany([{ value: 'long' }, { value: 'spare' }, ...many(others, { value: 'other' })]);
    void slow.queue('q').work(() => wait(slow, 60_000));
    await store.clock.advance(1_000);
    void quick.queue('q').work(({ value }) => runs.push(value) && wait(quick, 100));
    await store.clock.advance(others === 0 ? 10 : 1_200);
    assert.ok(runs.includes('spare'), runs.join());
  }
});

test('an urgent job starts in the first free slot, whichever worker prefetched it', async () => {
  for (const durationsMs of [
    [1_000, 60_000],
    [60_000, 1_000],
  ]) {
    const store = testStore();
    const runs: unknown[] = [];
    await store.queue('q').addMany(many(10, { value: 'plain' }));
    for (const ms of durationsMs) {
      void clientOf(store)
        .queue('q')
        .work(({ value }) => runs.push(value) && wait(store, ms));
    }
    await store.clock.advance(500);
    await store.queue('q').add('urgent', { priority: 1 });
    await store.clock.advance(600);
    assert.deepEqual(runs, ['plain', 'plain', 'urgent']);
  }
});

test('job groups created while no worker was running start oldest first', async () => {
  const store = testStore();
  const [groups, runs] = [Array.from({ length: 300 }, (_, at) => String(999 - at)), [] as unknown[]];
  for (const group of groups) await store.queue('q').add(0, { group });
  void store.queue('q').work(({ group }) => runs.push(group));
  await store.clock.advance(1_000);
  assert.deepEqual(runs, groups);
});
