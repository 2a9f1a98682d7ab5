/** Tests createEmitter() of `quorate/socket.io`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClientStore, connect, op, when } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { createEmitter } from '../../src/socket.io.js';
import { storeForUser } from '../stores.js';
import { createAdapter as createOlderAdapter } from './0.12.0/adapter.js';
import { hears, leads, met, site, siteWith, twoSites } from './sites.js';

test('an emitter selects namespaces and rooms at servers of this release and of 0.12.0', async (t) => {
  const store = storeForUser(t, 'socket.io/');
  const a = await site(t, store.another());
  const b = await siteWith(t, { adapter: createOlderAdapter(store.another()) });
  await met(a, b);
  const visitor = await b.visit('/team-1');
  a.io.local.socketsJoin(['left', 'both']);
  b.io.local.socketsJoin(['right', 'both']);

  const emitter = createEmitter(store.another());
  await emitter.emit('said', Buffer.from('all'));
  await emitter.to('left').emit('said', 'left');
  await emitter.in('both').except('left').emit('said', 'right');
  await emitter.to('left').to(['right', 'both']).emit('said', 'once');
  await emitter.to([]).emit('said', 'nobody');
  await emitter.to('left').of('team-1').emit('said', 'team');
  await createEmitter(store, { prefix: 'socket.io/other/' }).emit('said', 'other');
  await emitter.emit('said', 'last');

  await hears(a, [Buffer.from('all'), 'left', 'once', 'last']);
  await hears(b, [Buffer.from('all'), 'right', 'once', 'last']);
  await hears(visitor, ['team']);
  await met(a, b);
});

test('an emitter does not even open its store until it is used', async (t) => {
  const store = storeForUser(t, 'socket.io/');
  const opened = t.mock.fn(() => store);
  const emitter = createEmitter(opened).of('/shop').to('room');
  await store.clock.advance(60_000);
  assert.equal(opened.mock.callCount(), 0);

  await emitter.emit('said');
  const { revision } = await store.kv.put('socket.io/mark', '');
  await store.clock.advance(60_000);
  assert.equal((await store.kv.put('socket.io/mark', '')).revision, revision + 1);
});

test('an emitter refuses reserved names, callbacks and what is no room, also in its types', async (t) => {
  const store = storeForUser(t, 'socket.io/');
  const emitter = createEmitter(store);
  for (const method of ['emit', 'prepare'] as const) {
    await assert.rejects(emitter[method]('disconnect'), /event.*reserved names connect, /);
    await assert.rejects(
      emitter[method]('ask', 1, () => {}),
      /no acknowledgements/,
    );
  }
  assert.throws(() => emitter.to(undefined as never), /room is missing; expected a string/);

  interface Events {
    order(id: number, note?: string): void;
    ask(text: string, reply: (response: string) => void): void;
  }
  const typed = createEmitter<Events>(store).of('/shop').to('room');
  await typed.emit('order', 7);
  // @ts-expect-error -- The id is a number.
  await typed.emit('order', '7');
  // @ts-expect-error -- No such event exists.
  await typed.prepare('other');
  // @ts-expect-error -- The event needs an acknowledgement.
  await assert.rejects(typed.emit('ask', 'text', () => {}));
});

test('a prepared broadcast reaches the clients only if its transaction commits', async (t) => {
  const { store, a, b } = await twoSites(t);
  const emitter = createEmitter(store);
  for (const text of ['first', 'second']) {
    const broadcast = await emitter.prepare('said', text);
    await store.txn().when(when.absent('socket.io/key')).do(op.put('socket.io/key', text), broadcast).commit();
  }
  await emitter.emit('said', 'last');
  for (const one of [a, b]) await hears(one, ['first', 'last']);
});

test("each client gets a completed job's broadcast once through a killed leader, and none of a failed attempt", async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, members: 3 });
  const leader = (await Promise.all(servers.endpoints.map(leads))).indexOf(true);
  const endpoints = [...servers.endpoints.slice(leader), ...servers.endpoints.slice(0, leader)];
  const stores = await Promise.all([endpoints, endpoints, endpoints.toReversed()].map((list) => connect(list)));
  t.after(() => Promise.all(stores.map((store) => store.close())));
  t.after(() => servers.stop());
  const [worker, first, second] = stores as [ClientStore, ClientStore, ClientStore];
  const [a, b] = [await site(t, first), await site(t, second)];
  await met(a, b);

  const emitter = createEmitter(worker);
  const queue = worker.queue<number>('reports', { retryAfterMs: 0 });
  const values = Array.from({ length: 200 }, (_, value) => value);
  await queue.addMany(values.map((value) => ({ value })));
  const failed = new Set<number>();
  const stopping = new AbortController();
  const working = queue.work(
    async ({ value }, { completion }) => {
      const mustFail = value % 4 === 0 && !failed.has(value);
      completion.do(await emitter.prepare('said', mustFail ? 'failed' : value));
      if (value === 50) servers.signal(leader, 'SIGKILL');
      if (mustFail && failed.add(value)) throw new Error('the first attempt fails');
    },
    { parallel: 8, signal: stopping.signal, onFailure() {} },
  );
  await waitUntil(() => new Set(a.heard).size >= values.length);
  stopping.abort();
  await working;

  await emitter.emit('said', 'last');
  for (const { heard } of [a, b]) {
    await waitUntil(() => heard.includes('last'));
    assert.deepEqual(
      heard.slice(0, -1).toSorted((one, other) => Number(one) - Number(other)),
      values,
    );
  }
  await Promise.all([a.io.close(), b.io.close()]);
});
