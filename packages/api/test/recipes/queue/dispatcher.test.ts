/** Tests how jobs reach workers that share a dispatcher, under a virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { clientOf, PLACES, wait } from './fleet.js';

test('idle workers receive jobs in turn instead of competing for each job', async (t) => {
  const store = testStore();
  const clients = Array.from({ length: 16 }, () => clientOf(store));
  const runs: number[] = [];
  for (const [at, client] of clients.entries()) void client.queue('q').work(() => runs.push(at));
  await store.clock.advance(10);
  const writes = clients.map((client) => t.mock.method(Store.backendOf(client), 'txn').mock);
  for (let job = 0; job < 16; job += 1) {
    await store.queue('q').add(job);
    await store.clock.advance(10);
  }
  assert.deepEqual([new Set(runs).size, writes.flatMap(({ calls }) => calls).length], [16, 32]);
});

test('a job offered to a frozen worker is soon reassigned without consuming an attempt', async () => {
  const store = testStore();
  const [frozen, sound, runs] = [clientOf(store), clientOf(store), [] as string[]];
  for (const [name, client] of Object.entries({ frozen, sound })) {
    void client.queue('q', { attempts: 1 }).work(({ attempt }) => runs.push(`${name} ${attempt}`), { parallel: 8 });
    await store.clock.advance(10);
  }
  frozen.pause();
  await store.queue('q').add(1);
  await store.clock.advance(400);
  assert.equal(runs.length, 0);
  await store.clock.advance(400);
  await store.queue('q').add(2);
  await store.clock.advance(10);
  assert.equal(runs.length, 2, 'the next job does not wait');
  frozen.resume();
  await store.clock.advance(1_000);
  assert.deepEqual(runs, ['sound 1', 'sound 1']);
});

test('an urgent job added during a long job runs before an already prefetched job', async () => {
  const store = testStore();
  const [client, queue, runs] = [clientOf(store), store.queue<string>('q'), [] as string[]];
  await queue.addMany(['a', 'b', 'long', 'c', 'd'].map((value) => ({ value })));
  void client.queue<string>('q').work(({ value }) => runs.push(value) && wait(client, value === 'long' ? 300 : 2));
  await store.clock.advance(100);
  await queue.add('urgent', { priority: 1 });
  await store.clock.advance(300);
  assert.deepEqual(runs, ['a', 'b', 'long', 'urgent', 'c', 'd']);
});

test('a worker finds jobs by itself until the server-side dispatcher becomes available', async (t) => {
  for (const failure of [() => Promise.reject(new Error('unknown service')), () => Promise.resolve()]) {
    const store = testStore();
    const client = clientOf(store);
    const backend = Store.backendOf(client);
    const { dispatch = assert.fail } = backend;
    let [isServed, runs] = [false, 0];
    Object.assign(backend, { dispatch: (...given: [never, never]) => (isServed ? dispatch(...given) : failure()) });
    const watches = t.mock.method(backend, 'watch').mock;
    void client.queue('q').work(() => (runs += 1), { ttlMs: 3_600_000 });
    for (const [waitMs, expected] of [
      [20_000, [1, false]],
      [1_000_000, [2, true]],
    ] as const) {
      await store.clock.advance(waitMs);
      await store.queue('q').add(1);
      await store.clock.advance(10);
      assert.deepEqual([runs, watches.calls[0]?.arguments[1].signal.aborted], expected);
      isServed = true;
    }
  }
});

test("removing a running job aborts its handler's signal", async () => {
  const store = testStore();
  const signals: AbortSignal[] = [];
  void clientOf(store)
    .queue('q')
    .work((_, { signal }) => new Promise(() => signals.push(signal)), { parallel: 2 });
  for (const id of ['a', 'b']) await store.queue('q').add(1, { id });
  await store.clock.advance(10);
  await store.queue('q').remove('b');
  await store.clock.advance(10);
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false, true],
  );
});

test('a job that is reassigned from an unresponsive worker is not offered to that worker again', async () => {
  const store = testStore();
  const [frozen, sound, runs] = [clientOf(store), clientOf(store), [] as unknown[]];
  void frozen.queue('q').work(() => {}, { parallel: 50 });
  void sound.queue('q').work(({ value }) => wait(sound, 30).then(() => runs.push(value)));
  await store.clock.advance(10);
  frozen.pause();
  await store.queue('q').addMany(Array.from({ length: 8 }, (_, value) => ({ value })));
  await store.clock.advance(1_000);
  assert.equal(runs.length, 8);
});

for (const [place, processOf] of Object.entries(PLACES)) {
  test(`a worker keeps running jobs after its lease expires (dispatcher ${place})`, async () => {
    for (const options of [{}, { rateLimit: { count: 1, perMs: 100 } }]) {
      const store = testStore();
      const [client, queue, runs] = [processOf(store), store.queue<string>('q'), [] as string[]];
      void client.queue<string>('q', options).work(
        async ({ value }, { signal }) => {
          runs.push(value);
          await wait(client, value === 'long' ? 60_000 : 1);
          signal.throwIfAborted();
        },
        { parallel: 4 },
      );
      for (let job = 0; job < 3; job++) await queue.add('long');
      await store.clock.advance(1_000);
      client.pause();
      await store.clock.advance(15_000);
      client.resume();
      await store.clock.advance(5_000);
      for (const value of 'abcd') await queue.add(value);
      await store.clock.advance(1_000);
      assert.deepEqual(runs.splice(0), ['long', 'long', 'long', 'a', 'b', 'c', 'd']);
      await store.clock.advance(60_000);
      assert.deepEqual(runs, ['long', 'long', 'long']);
    }
  });
}
