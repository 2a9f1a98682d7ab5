/** Tests the ready jobs of counts() at every kind of store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { QueueKeys } from '@quorate/queue/common/keys';
import { QueueReader } from '@quorate/queue/common/reader';
import { QUORATE_ETCD } from '@quorate/testkit';
import { addUser, openClients, STORES } from '../../stores.js';

const delayMs = 3_600_000;

for (const kind of STORES.filter(({ mode }) => mode === 'with users')) {
  test(`counts() reports the ready jobs and their age on ${kind.name}`, { skip: kind.skip }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store, root } = opened;
    const queue = store.queue('app/q');
    await queue.addMany(Array.from({ length: 400 }, (_, value) => ({ value, id: `a${value}`, group: 'g' })));
    // The job looks as if it had been added in 1970.
    await store.kv.put('app/q/delays/z', String(store.clock.dateMs() + delayMs));
    await store.kv.put('app/q/jobs/z', JSON.stringify({ value: 0, failures: 0, addedAt: 7 }));
    assert.equal((await queue.counts()).ready, 1);
    await store.kv.put('app/other', '');
    await root.kv.compact((await store.kv.put('app/q/.queue/groups/g/', 'another job')).revision);
    await queue.promote('z');
    const { ready, oldestReadyMs = Infinity } = await queue.counts();
    assert.deepEqual([ready, oldestReadyMs < delayMs], [1, true]);

    const { revision } = await store.kv.put('app/other', '');
    const dateMs = await new QueueReader(store, new QueueKeys('app/q'), () => ({})).dateOf(revision);
    assert.equal(dateMs === undefined, /etcd|shared/.test(kind.name));
  });
}

test('counts() works for a user who has access to only some of the keys of a queue', async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'with users');
  t.after(() => opened.close());
  const { root, reach } = opened;
  const kinds = ['jobs/', 'claims/', 'delays/', 'failed/', '.queue/results/', '.queue/workers/', '.queue/paused'];
  const prefixes = kinds.map((kind) => `q/${kind}`);
  const store = await connect({ ...reach, ...(await addUser(root, 'counter', prefixes)) });
  await root.queue('q').add(1);
  t.after(() => store.close());
  const counts = await store.queue('q').counts();
  assert.deepEqual(counts, { running: 0, waiting: 1, delayed: 0, failed: 0, workers: 0, paused: false, ready: 1 });
});

test('counts() works on a server that allows only seven operations per transaction', async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'plain', { 'max-txn-ops': '7' });
  t.after(() => opened.close());
  const queue = opened.store.queue('q');
  for (let value = 0; value < 10; value++) await queue.add(value, { id: String(value) });
  assert.equal((await queue.counts()).ready, 10);
});
