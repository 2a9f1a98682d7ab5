/**
 * Tests the ready jobs of counts() and their age, under a virtual clock: with the dates of revisions, and without them,
 * as at etcd.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { HOUR_MS, MINUTE_MS, many, postpone, sceneOf } from './readiness-setup.js';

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
