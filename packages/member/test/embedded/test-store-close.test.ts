/** Tests the shutdown of a test store's simulated process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '../../src/test-store.js';

test('close() of a paused store lets a job finish within timeoutMs', async () => {
  const store = testStore();
  const queue = store.queue('jobs');
  await queue.add('a');
  const working = queue.work(async () => {
    await new Promise<void>((resolve) => store.clock.after(1_500, resolve));
    await store.kv.put('finished', 'yes');
  });
  await store.clock.advance(200);

  store.pause();
  const closed = store.close({ timeoutMs: 5_000 });
  await store.clock.advance(1_000);
  store.resume();
  await store.clock.advance(1_000);
  await Promise.all([closed, working]);

  assert.equal((await store.another().kv.get('finished'))?.value.toString(), 'yes');
});

for (const order of ['before', 'during'] as const) {
  test(`a crash ${order} close() does not make close() wait for a message, a lock or a job`, async () => {
    const store = testStore({ delayMs: 10 });
    await store.lock('held');
    await store.queue('jobs').add('a');
    await new Promise((onBegun) => void store.queue('jobs').work((job) => new Promise(() => onBegun(job))));

    if (order === 'before') store.crash();
    store
      .channel('news')
      .publish('')
      .catch(() => {});
    const closed = store.close();
    if (order === 'during') store.crash();

    let isClosed = false;
    void closed.then(() => (isClosed = true));
    await store.another().clock.advance(1_000);
    assert.ok(isClosed);
  });

  test(`after a crash ${order} close(), the waiter of a lock gets no response`, async () => {
    const holder = testStore();
    const waiter = holder.another();
    await holder.lock('held');
    const outcome = waiter.lock('held').catch((error: unknown) => error);
    await holder.clock.advance(100);

    if (order === 'before') waiter.crash();
    const closed = waiter.close();
    if (order === 'during') waiter.crash();
    await Promise.all([closed, holder.clock.advance(1_000)]);

    assert.equal(await Promise.race([outcome, Promise.resolve('none')]), 'none');
  });
}
