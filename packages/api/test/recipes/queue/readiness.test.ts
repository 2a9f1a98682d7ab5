/**
 * Tests the ready jobs of counts() and their age, under a virtual clock: with the dates of revisions, and without them,
 * as at etcd.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { JobError, type NewJob, type Queue, Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

interface Scene {
  readonly store: TestStore;
  readonly queue: Queue<number>;
  /** Returns the number of ready jobs and the age in whole minutes. */
  readonly figures: () => Promise<readonly (number | undefined)[]>;
  /** Runs a worker until it has started `count` jobs, and recorded their results. */
  readonly work: (count: number, handler?: () => unknown) => Promise<void>;
}

function sceneOf(t: TestContext, hasDates = true): Scene {
  const store = testStore();
  t.after(() => store.close());
  if (!hasDates) Object.assign(Store.backendOf(store), { dateOf: undefined });
  const queue = store.queue<number>('q', { attempts: 1 });
  return {
    store,
    queue,
    async figures() {
      const { ready, oldestReadyMs } = await queue.counts();
      return [ready, oldestReadyMs === undefined ? undefined : Math.floor(oldestReadyMs / MINUTE_MS)];
    },
    async work(count, handler = () => {}) {
      const stopping = new AbortController();
      let left = count;
      const run = (): unknown => {
        if (--left === 0) stopping.abort();
        return handler();
      };
      await Promise.all([queue.work(run, { signal: stopping.signal, onFailure: () => {} }), store.clock.advance(100)]);
    },
  };
}

function many(count: number, settings: (at: number) => Omit<NewJob<number>, 'value'>): NewJob<number>[] {
  return Array.from({ length: count }, (_, value) => ({ value, ...settings(value) }));
}

function postpone(): never {
  throw new JobError('HTTP 429', { postponeMs: 5 * HOUR_MS });
}

for (const hasDates of [true, false]) {
  const how = hasDates ? 'with revision timestamps' : 'without revision timestamps';

  test(`a job's age is measured from add(), even after a compaction (${how})`, async (t) => {
    const { store, queue, figures } = sceneOf(t, hasDates);
    assert.deepEqual(await figures(), [0, undefined]);
    await queue.add(1);
    await store.clock.advance(3 * MINUTE_MS);
    await queue.add(2);
    assert.deepEqual(await figures(), [2, 3]);
    await queue.pause();
    assert.deepEqual(await figures(), [0, undefined]);
    await store.clock.advance(5 * HOUR_MS);
    await queue.resume();
    await store.kv.compact((await store.kv.put('other', '')).revision);
    assert.deepEqual(await figures(), [2, 303]);
  });

  test(`a delayed job's age is measured from the end of its delay (${how})`, async (t) => {
    const { store, queue, figures } = sceneOf(t, hasDates);
    await queue.add(1, { delayMs: 5 * HOUR_MS });
    await store.clock.advance(4 * HOUR_MS);
    await store.kv.put('other', '');
    await store.kv.compact((await store.kv.put('other', '')).revision);
    assert.deepEqual(await figures(), [0, undefined]);
    await store.clock.advance(HOUR_MS - 10 * MINUTE_MS);
    const { id } = await queue.add(2);
    await store.clock.advance(12 * MINUTE_MS + 2_000);
    for (let write = 0; write < 50; write++) await store.kv.put('other', '');
    assert.deepEqual(await figures(), [2, 12]);
    await queue.remove(id);
    assert.deepEqual(await figures(), [1, 2]);
  });

  test(`a postponed job's age is measured from when it becomes ready again (${how})`, async (t) => {
    const { store, queue, figures, work } = sceneOf(t, hasDates);
    await queue.addMany(many(3, () => ({ group: 'g' })));
    await work(1, postpone);
    await store.clock.advance(4 * HOUR_MS);
    assert.deepEqual(await figures(), [0, undefined]);
    await store.clock.advance(HOUR_MS + 2 * MINUTE_MS + 2_000);
    assert.deepEqual(await figures(), [1, 2]);
  });

  test(`a grouped job's age is measured from when it reaches the front of its group (${how})`, async (t) => {
    const { store, queue, figures, work } = sceneOf(t, hasDates);
    await queue.addMany(many(3, () => ({ group: 'g' })));
    await queue.addMany([
      { value: 0, group: 'late', delayMs: 9 * HOUR_MS },
      { value: 0, group: 'late' },
    ]);
    await store.clock.advance(5 * HOUR_MS);
    assert.deepEqual(await figures(), [1, 300]);
    await work(1);
    assert.deepEqual(await figures(), [1, 0]);
    await queue.add(4, { group: 'g' });
    await store.clock.advance(2 * MINUTE_MS);
    assert.deepEqual(await figures(), [1, 2]);
  });

  test(`retry() and promote() reset a job's age (${how})`, async (t) => {
    const { store, queue, figures, work } = sceneOf(t, hasDates);
    await queue.add(1, { id: 'failed' });
    await queue.add(2, { id: 'delayed', delayMs: 9 * HOUR_MS });
    await work(1, () => assert.fail());
    await store.clock.advance(5 * HOUR_MS);
    await queue.retry('failed');
    assert.deepEqual(await figures(), [1, 0]);
    await queue.remove('failed');
    await queue.promote('delayed');
    assert.deepEqual(await figures(), [1, 0]);
  });
}

test("after a worker crashes, a job's age is measured from when the worker's claim expires", async (t) => {
  const { store, queue, figures } = sceneOf(t);
  const other = store.another();
  await queue.add(1);
  void other.queue('q').work(() => new Promise(() => {}));
  await store.clock.advance(10 * MINUTE_MS);
  other.crash();
  await store.clock.advance(2.5 * MINUTE_MS);
  assert.deepEqual(await figures(), [1, 2]);
});

test('counts() does not read every job in a large postponed group', async (t) => {
  const { store, queue, figures, work } = sceneOf(t);
  await queue.addMany(many(5_000, (at) => ({ id: `order-2026-${at}`, group: 'g' })));
  await work(1, postpone);
  await queue.add(0, { id: 'order-2026-777x' });
  await store.clock.advance(7 * MINUTE_MS);
  const backend = Store.backendOf(store);
  const txn = backend.txn.bind(backend);
  let keys = 0;
  backend.txn = async (request, call) => {
    const result = await txn(request, call);
    for (const one of result.results) keys += one.kind === 'range' ? one.keyValues.length : 0;
    return result;
  };
  assert.deepEqual(await figures(), [1, 7]);
  assert.ok(keys < 1_500, `${keys} keys`);
});

test('counts() counts at most one job per group as ready', async (t) => {
  const { queue, figures } = sceneOf(t);
  await queue.addMany(many(900, (at) => (at % 3 === 0 ? { delayMs: HOUR_MS } : {})));
  await queue.addMany(many(600, (at) => ({ group: `g${at % 100}` })));
  assert.deepEqual(await figures(), [700, 0]);
});

test('counts() returns the basic counts if its deadline is too short to compute job ages', async (t) => {
  const store = testStore({ delayMs: 40 });
  t.after(() => store.close());
  const queue = store.queue('q');
  await Promise.all([queue.add(1, { group: 'g' }), store.clock.advance(1_000)]);
  const [counts] = await Promise.all([queue.counts({ deadlineMs: 120 }), store.clock.advance(1_000)]);
  assert.deepEqual(counts, { running: 0, waiting: 1, delayed: 0, failed: 0, workers: 0, paused: false, ready: 1 });
});

test('counts() needs at most 12 requests for a queue with 2,000 groups', async (t) => {
  const { store, queue, figures } = sceneOf(t);
  await queue.addMany(many(4_000, (at) => ({ group: `g${at % 2_000}` })));
  const { mock } = t.mock.method(Store.backendOf(store), 'txn');
  assert.deepEqual(await figures(), [2_000, 0]);
  assert.ok(mock.callCount() <= 12, `${mock.callCount()} requests`);
});

test('frequent counts() calls recount the ready jobs of a long queue at most once per second', async (t) => {
  const { store, queue, figures } = sceneOf(t);
  await queue.addMany(many(300, (at) => ({ group: `g${at}` })));
  assert.deepEqual(await figures(), [300, 0]);
  const { mock } = t.mock.method(Store.backendOf(store), 'txn');
  for (let added = 0; added < 20; added++) {
    const before = mock.callCount();
    const { waiting, ready } = await store.queue('q').counts();
    assert.deepEqual([mock.callCount() - before, waiting, ready], [1, 300 + added, 300]);
    await queue.add(0);
  }
  await store.clock.advance(1_000);
  assert.deepEqual(await figures(), [320, 0]);
  await queue.pause();
  assert.deepEqual(await figures(), [0, undefined]);
  await queue.add(0);
  await queue.resume();
  assert.equal((await queue.counts()).ready, 321);
});

test('a worker batches its writes when it completes previously postponed jobs', async (t) => {
  const { store, work } = sceneOf(t);
  const queue = store.queue<number>('q', { keepDoneMs: HOUR_MS });
  await queue.addMany(many(200, () => ({})));
  await work(200, postpone);
  await store.clock.advance(6 * HOUR_MS);
  const before = (await store.kv.put('other', '')).revision;
  void queue.work(() => {}, { parallel: 16 });
  await store.clock.advance(1_000);
  const writes = (await store.kv.put('other', '')).revision - before;
  assert.deepEqual([(await queue.counts()).done, writes < 100], [200, true], `${writes} writes`);
});
