/** Tests groups, the rate limit and kept results at every kind of store, and the dispatcher of a real member. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { Client, connect } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { shareOfStores } from '../../store-shares.js';
import { addUser, openClients, STORES } from '../../stores.js';

const WITH_USERS = STORES.filter(({ mode }) => mode === 'with users');

for (const kind of shareOfStores(2, WITH_USERS)) {
  test(`the jobs in a group run in order and respect the rate limit on ${kind.name}`, {
    skip: kind.skip,
  }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const options = { rateLimit: { count: 20, perMs: 3_600_000 }, keepDoneMs: 3_600_000 };
    const queue = opened.store.queue<number>('app/q');
    const values = Array.from({ length: 25 }, (_, value) => value);
    await queue.addMany(values.map((value) => ({ value, id: String(99 - value), group: 'g' })));
    const runs: number[] = [];
    for (const store of [opened.store, opened.other]) {
      void store.queue<number>('app/q', options).work(({ value }) => runs.push(value), { parallel: 2 });
    }
    assert.equal((await queue.finished('80', { deadlineMs: 60_000 }))?.result, 20);
    await waitUntil(async () => !(await opened.store.kv.get('app/q/.queue/behind/79')), 'the next job has its turn');
    const { waiting, done } = await queue.counts();
    assert.deepEqual([runs, waiting, done], [values.slice(0, 20), 5, 20]);
  });

  test(`one write finishes a job and unblocks the next job in its group, on ${kind.name}`, {
    skip: kind.skip,
  }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store } = opened;
    const queue = store.queue('app/q');
    await queue.addMany(Array.from({ length: 10 }, (_, value) => ({ value, id: String(value), group: 'g' })));
    let passed = 0;
    void queue.work(async ({ revision }) => {
      // The writes take time, in which the offer of the successor arrives.
      for (let write = 0; write < 3; write++) await store.kv.put('app/work', '');
      if ((await store.kv.get('app/q/.queue/groups/g/'))?.modRevision === revision) passed += 1;
    });
    await queue.finished('9', { deadlineMs: 60_000 });
    assert.ok(passed > 0);
  });
}

test("a member dispatches jobs only while the user can read and write all of the queue's keys", async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'with users');
  const { root, reach } = opened;
  const bert = await connect({ ...reach, ...(await addUser(root, 'bert', ['own/', 'part/jobs/'])) });
  t.after(() => bert.close().then(() => opened.close()));
  for (const type of ['read', 'write'] as const) {
    await root.client.auth.grantPermission('bert', type, { prefix: `${type}/` });
  }
  const apply = async (queue: string, client = bert.client, metadata = {}) => {
    const stream = await client.stream(SERVICES['quoratepb.Queue'].Dispatch, { metadata });
    await stream.send({ queue, lease: 1n });
    await stream.next();
    await stream.send({ wanted: 2 });
    return stream;
  };
  for (const queue of ['app', 'part', 'read', 'write']) await assert.rejects(apply(queue), { kind: 'denied' }, queue);
  await assert.rejects(
    bert.queue('app').work(() => {}),
    { kind: 'denied' },
  );
  const stranger = new Client(reach);
  t.after(() => stranger.close());
  await assert.rejects(apply('own', stranger), /user name is empty/);
  await assert.rejects(apply('own', stranger, { token: 'wrong' }), /invalid auth token/);
  const stream = await apply('own');
  await root.client.auth.revokePermission('bert', { prefix: 'own/' });
  await root.queue('own').add(1, { id: 'secret' });
  await assert.rejects(stream.next(), { kind: 'denied' });
});

test('workers watch a queue themselves if the member has too little memory to dispatch its jobs', async (t) => {
  const [node = '', ...program] = QUORATE_ETCD;
  const opened = await openClients([node, '--max-old-space-size=128', ...program]);
  t.after(() => opened.close());
  const { store, other } = opened;
  const watches = t.mock.method(Store.backendOf(other), 'watch').mock;
  // The member charges each record for the longest key.
  await store.queue('large').addMany(Array.from({ length: 1_000 }, () => ({ value: 0, delayMs: 3_600_000 })));
  for (const [name, id, expected] of [
    ['small', 'a', 0],
    ['large', 'x'.repeat(100_000), 1],
  ] as const) {
    await store.queue(name).add(1, { id });
    await new Promise((resolve) => void other.queue(name).work(resolve));
    assert.equal(watches.callCount(), expected);
  }
});
