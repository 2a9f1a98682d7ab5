/** Tests createEmitter() of `quorate/socket.io`. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type ClientStore, connect, op, when } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import type { Namespace } from 'socket.io';
import { createEmitter } from '../../src/socket.io.js';
import { storeForUser } from '../stores.js';
import { hears, leads, met, site, twoSites } from './sites.js';

test('an emitter selects namespaces and rooms at all servers', async (t) => {
  const store = storeForUser(t, 'socket.io/');
  const a = await site(t, store.another());
  const b = await site(t, store.another());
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
  await emitter.of('team-1').emit('said', 'team');
  await createEmitter(store, { prefix: 'socket.io/other/' }).emit('said', 'other');
  await emitter.emit('said', 'last');

  await hears(a, [Buffer.from('all'), 'left', 'once', 'last']);
  await hears(b, [Buffer.from('all'), 'right', 'once', 'last']);
  await hears(visitor, ['team']);
  await met(a, b);
});

test('of() keeps the rooms and exclusions of earlier calls, also for prepare()', async (t) => {
  const { store, a, b } = await twoSites(t);
  const [owner, other] = [await a.visit('/team-1'), await b.visit('/team-1')];
  a.io.of('/team-1').local.socketsJoin('user:7');

  const emitter = createEmitter(store);
  await emitter.to('user:7').of('/team-1').emit('said', 'invoice');
  await emitter.except('user:7').of('/team-1').emit('said', 'surprise');
  await emitter.to([]).of('/team-1').emit('said', 'nobody');
  await store
    .txn()
    .do(await emitter.to('user:7').of('/team-1').prepare('said', 'receipt'))
    .commit();
  await emitter.of('/team-1').emit('said', 'last');

  await hears(owner, ['invoice', 'receipt', 'last']);
  await hears(other, ['surprise', 'last']);
});

function listen(namespace: Namespace) {
  const heard: unknown[] = [];
  namespace.on('said', (...values) => heard.push(values));
  return { heard };
}

async function setUp(t: TestContext) {
  const store = storeForUser(t, 'socket.io/');
  const [a, b] = [await site(t, store.another()), await site(t, store.another())];
  await met(a, b);
  return { store, a, b, emitter: createEmitter(store.another()) };
}

test('an emitter makes the selected clients join and leave rooms', async (t) => {
  const { a, b, emitter } = await setUp(t);
  const visitor = await b.visit('/team-1');
  await emitter.socketsJoin(['all', 'most']);
  await emitter.in(String(b.socket.id)).socketsJoin('one');
  await emitter.except('one').socketsLeave('most');
  await emitter.to([]).socketsLeave('all');
  for (const room of ['one', 'most', 'all']) await emitter.to(room).emit('said', room);
  await emitter.of('/team-1').to('all').emit('said', 'other namespace');
  await emitter.socketsLeave(['all', 'one']);
  await emitter.to(['all', 'one']).emit('said', 'nobody');
  for (const name of ['/', '/team-1']) await emitter.of(name).emit('said', 'last');

  await hears(a, ['all', 'last']);
  await hears(b, ['one', 'most', 'all', 'last']);
  await hears(visitor, ['last']);
});

test('an emitter disconnects the selected clients', async (t) => {
  const { a, b, emitter } = await setUp(t);
  const [first, second] = [await b.visit(), await b.visit()];
  // A client's second namespace shares its connection, and so shows whether that has ended.
  const teamOf = ({ socket }: typeof first) => socket.io.socket('/team-1').connect();
  const [kept, ended] = [teamOf(first), teamOf(second)];
  t.after(() => kept.close());
  await waitUntil(() => kept.connected && ended.connected);

  await emitter.to([]).disconnectSockets(true);
  await emitter.in(String(first.socket.id)).disconnectSockets();
  await emitter.in(String(second.socket.id)).disconnectSockets(true);
  await waitUntil(() => !first.socket.connected && !second.socket.connected && !ended.connected);
  assert.deepEqual([kept.connected, a.socket.connected, b.socket.connected], [true, true, true]);

  await emitter.disconnectSockets();
  await waitUntil(() => !a.socket.connected && !b.socket.connected);
});

test("serverSideEmit() of an emitter reaches the namespace's listeners", async (t) => {
  const { a, b, emitter } = await setUp(t);
  const visitor = await b.visit('/team-1');
  await emitter.of('/team-1').emit('said', 'first');
  await hears(visitor, ['first']);
  const [atA, atB, atTeam] = [listen(a.io.of('/')), listen(b.io.of('/')), listen(b.io.of('/team-1'))];

  await emitter.of('/team-1').serverSideEmit('said', 'team');
  await emitter.serverSideEmit('said', 1, Buffer.from('2'));
  await emitter.emit('said', 'last');
  for (const one of [atA, atB]) await hears(one, [[1, Buffer.from('2')]]);
  await hears(atTeam, [['team']]);
  await hears(b, ['last']);
  await met(a, b);
});

test('volatile and compress() reach the connections, also with prepare()', async (t) => {
  const { store, b, emitter } = await setUp(t);
  const { conn } = b.io.sockets.sockets.get(String(b.socket.id)) ?? assert.fail();
  const compressions: unknown[] = [];
  conn.on('packetCreate', ({ type, options }) => type === 'message' && compressions.push(options.compress));
  const sendTwice = async (chosen: typeof emitter, text: string): Promise<void> => {
    await chosen.emit('said', text);
    await store
      .txn()
      .do(await chosen.prepare('said', text))
      .commit();
  };

  await sendTwice(emitter.compress(false).of('/'), 'plain');
  await sendTwice(emitter.compress(false).compress(true), 'packed');
  await hears(b, ['plain', 'plain', 'packed', 'packed']);
  assert.deepEqual(compressions, [false, false, true, true]);

  await waitUntil(() => conn.transport.writable);
  await emitter.volatile.emit('said', 'ready');
  await hears(b, ['ready']);

  await waitUntil(() => conn.transport.writable);
  conn.transport.writable = false;
  await sendTwice(emitter.volatile.compress(true).to(String(b.socket.id)), 'dropped');
  await emitter.emit('said', 'kept');
  await waitUntil(() => compressions.length > 5);
  conn.transport.writable = true;
  await emitter.emit('said', 'last');
  await hears(b, ['kept', 'last']);
});

test("close() waits for an emitter's unawaited calls, even if a function returns the store", async (t) => {
  // A test store would commit the messages before close() ends, even without that wait.
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const [store, own] = [await connect(servers.endpoints), await connect(servers.endpoints)];
  t.after(() => Promise.all([store.close(), own.close()]));
  t.after(() => servers.stop());
  const a = await site(t, store);
  await a.io.fetchSockets();

  const emitter = createEmitter(async () => own);
  const sent = Promise.all([emitter.socketsJoin('room'), emitter.to('room').emit('said', 'imported')]);
  await own.close();
  await sent;
  await hears(a, ['imported']);
  await a.io.close();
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
  assert.throws(() => emitter.compress('no' as never), /compress.*true or false/);
  await assert.rejects(emitter.socketsJoin(undefined as never), /room is missing/);
  await assert.rejects(emitter.disconnectSockets('user:7' as never), /close.*true or false/);
  await assert.rejects(emitter.serverSideEmit('connection'), /reserved names connect, connection/);
  await assert.rejects(
    emitter.serverSideEmit('ask', () => {}),
    /no acknowledgements/,
  );
  await assert.rejects(emitter.to('room').serverSideEmit('said'), /cannot follow to/);
  assert.equal(JSON.stringify(emitter), '{}');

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
