/** The cost of counting and running the jobs of large groups. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { HOUR_MS, MINUTE_MS, many, postpone, sceneOf } from './readiness-setup.js';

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

test('counts() needs at most 12 requests for a queue with 2,000 groups', async (t) => {
  const { store, queue, figures } = sceneOf(t);
  await queue.addMany(many(4_000, (at) => ({ group: `g${at % 2_000}` })));
  const { mock } = t.mock.method(Store.backendOf(store), 'txn');
  assert.deepEqual(await figures(), [2_000, 0]);
  assert.ok(mock.callCount() <= 12, `${mock.callCount()} requests`);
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
