/** Tests the broadcasts of `quorate/socket.io`. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { inflateSync } from 'node:zlib';
import { Client, ClientStore, connect } from '@quorate/client';
import { testStore } from '@quorate/member/test-store';
import { EtcdServers, QUORATE_ETCD, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { Server } from 'socket.io';
import { createAdapter } from '../../src/socket.io.js';
import { storeForUser } from '../stores.js';
import { hears, leads, met, type Site, site, siteWith, twoSites, warningsOf } from './sites.js';

test('clients on both servers get the same values, with toJSON() applied and bytes intact', async (t) => {
  const { a, b } = await twoSites(t);
  const bytes = Buffer.from([0, 255, 7]);
  const unchanged = [
    { deep: [bytes, Buffer.alloc(0)] },
    bytes.toJSON(),
    '\0',
    '\0AAAA',
    'é\ud800',
    Buffer.alloc(1e6, 1),
  ];
  const changed = [
    [{ password: 'hidden', toJSON: () => ({ bytes }) }, { bytes }],
    [new Date(0), '1970-01-01T00:00:00.000Z'],
    [new Uint8Array([1, 0, 255, 7, 1]).subarray(1, 4), bytes],
    [new Uint8Array(bytes).buffer, bytes],
  ];

  for (const value of [...unchanged, ...changed.map(([sent]) => sent)]) a.io.emit('said', value);
  for (const one of [a, b]) await hears(one, [...unchanged, ...changed.map(([, received]) => received)]);
});

test('room changes, local broadcasts and disconnections apply in call order', async (t) => {
  const { a, b } = await twoSites(t);
  a.io.socketsJoin('room');
  a.io.to('room').emit('said', 'inside');
  a.io.except('room').emit('said', 'outside');
  a.io.socketsLeave('room');
  a.io.to('room').emit('said', 'left');
  a.io.local.emit('said', 'local');
  for (const socket of a.io.sockets.sockets.values()) socket.emit('said', 'direct');
  a.io.disconnectSockets();

  await waitUntil(() => a.socket.disconnected && b.socket.disconnected);
  assert.deepEqual([a.heard, b.heard], [['inside', 'local', 'direct'], ['inside']]);
});

test('acknowledgements, fetchSockets() and serverSideEmit() work across servers', async (t) => {
  const { a, b } = await twoSites(t);
  a.socket.on('ask', (reply) => reply('a'));
  b.socket.on('ask', (reply) => reply(Buffer.from('b')));
  b.io.on('double', (value, reply) => reply(2 * value));

  assert.deepEqual(new Set(await a.io.timeout(5_000).emitWithAck('ask')), new Set(['a', Buffer.from('b')]));
  assert.deepEqual(
    (await a.io.fetchSockets()).map(({ id }) => id),
    [a.socket.id, b.socket.id],
  );
  assert.deepEqual(await a.io.serverSideEmitWithAck('double', 4), [8]);
});

test('a dynamic namespace is isolated from other namespaces and can be recreated after removal', async (t) => {
  const { a, b } = await twoSites(t);
  for (const round of [1, 2]) {
    const visitor = await b.visit('/team-1');
    a.io.of('/team-2').emit('said', 'other');
    a.io.of('/team-1').emit('said', round);
    await hears(visitor, [round]);

    visitor.socket.close();
    await waitUntil(() => !b.io._nsps.has('/team-1'));
  }
  assert.deepEqual(b.heard, []);
});

test('applications with different prefixes are isolated', async (t) => {
  const { store, a, b } = await twoSites(t);
  const other = await site(t, store.another(), { prefix: 'socket.io/other/' });
  other.io.emit('said', 'other');
  await hears(other, ['other']);
  a.io.emit('said', 'own');
  await hears(b, ['own']);
  await met(other);
});

test('a broadcast is delivered even if its server has just started and closes immediately', async (t) => {
  const { store, a, b } = await twoSites(t);
  const own = store.another();
  const io = new Server(createServer(), { adapter: createAdapter(own) });
  for (const value of [1, 2, 3]) io.emit('said', value);
  await io.close();
  await own.close();

  await hears(b, [1, 2, 3]);
  await met(a, b);
});

test('a missing permission causes one warning for sending and one for receiving', async (t) => {
  const count = warningsOf(t);
  const a = await site(t, storeForUser(t, 'other/').another());
  for (const value of [1, 2, 3]) a.io.emit('said', value);
  await hears(a, [1, 2, 3]);
  await a.io.close();
  assert.deepEqual([count(/could not send.*permission/i), count(/could not receive.*permission/i)], [1, 1]);
});

test('the warning of a dropped broadcast names its event and size', async (t) => {
  const { a, b } = await twoSites(t);
  const count = warningsOf(t);
  a.io.emit('report', 'x'.repeat(2_000_000));
  a.io.emit('said', 'later');
  await hears(b, ['later']);
  assert.equal(count(/could not send.*the event "report" in \/ \(2000\d{3} bytes\)/), 1);
});

test('connectionStateRecovery causes one warning, and adds no argument', async (t) => {
  const store = storeForUser(t, 'socket.io/');
  const count = warningsOf(t);
  const start = () => siteWith(t, { adapter: createAdapter(store.another()), connectionStateRecovery: {} });
  const [a, b] = [await start(), await start()];
  await met(a, b);

  const values = new Promise((resolve) => b.socket.on('news', (...all) => resolve(all)));
  a.io.emit('news', 'text');
  assert.deepEqual(await values, ['text']);

  for (const { socket } of [a, await a.visit()]) socket.io.engine.close();
  await waitUntil(() => a.io.sockets.sockets.size === 0);
  assert.equal(count(/does not support connectionStateRecovery/), 1);
});

test('onGap is called when broadcasts may have been missed, and later broadcasts still arrive', async (t) => {
  const store = testStore();
  const onGap = t.mock.fn();
  const [a, b] = [await site(t, store), await site(t, store, { onGap })];
  t.after(() => store.close());
  await met(a, b);
  const count = warningsOf(t);

  // A deletion without its put is what a compaction leaves of a message.
  await store.kv.put('socket.io/events#message/lost', '');
  await store.kv.delete('socket.io/events#message/lost');
  a.io.emit('said', 'later');
  await hears(b, ['later']);
  assert.deepEqual([onGap.mock.callCount(), count(/may have missed/)], [1, 1]);
});

test('a list of sockets leaves no secret in the history, whether it is short or long', async (t) => {
  const { store, a, b } = await twoSites(t);
  const [socket] = a.io.sockets.sockets.values();
  for (const padding of ['', 'x'.repeat(5_000)]) {
    Object.assign(socket?.data, { token: 'a-secret', padding });
    const found = (await b.io.fetchSockets()).find(({ id }) => id === socket?.id);
    assert.deepEqual(found?.data, { token: 'a-secret', padding });
  }

  await store.kv.put('socket.io/end', '');
  let parts = 0;
  for await (const { keyValue } of store.watch({ prefix: 'socket.io/', startRevision: 1 })) {
    if (String(keyValue.key) === 'socket.io/end') break;
    assert.doesNotMatch(String(keyValue.value), /a-secret/);
    for (const [, base64 = ''] of String(keyValue.value).matchAll(/"part":"\\u0000([^"]+)"/g)) {
      parts += 1;
      assert.ok(!Buffer.from(base64, 'base64').includes('a-secret'));
      assert.throws(() => inflateSync(Buffer.from(base64, 'base64')));
    }
  }
  assert.equal(parts, 2);
});

test('the other server calls onGap if etcd has lost a broadcast', { skip: skipWithoutEtcd() }, async (t) => {
  warningsOf(t);
  const servers = await EtcdServers.start({ command: ['etcd'] });
  const [own, other] = [await connect(servers.endpoints), await connect(servers.endpoints)];
  t.after(() => Promise.all([own.close(), other.close()]).then(() => servers.stop()));
  const onGap = t.mock.fn();
  const [a, b] = [await site(t, own), await site(t, other, { onGap })];
  await met(a, b);

  a.io.emit('said', 'x'.repeat(2 ** 21));
  a.io.emit('said', 'small');
  await hears(b, ['small']);
  assert.equal(onGap.mock.callCount(), 0);

  // The frozen server never reads the write, and its end leaves the outcome unknown. A broadcast that waits behind a
  // heartbeat is not sent yet, and arrives after the restart. The next round then tries again.
  for (let round = 0; onGap.mock.callCount() === 0; round++) {
    assert.ok(round < 5, 'no broadcast was lost');
    const text = `lost ${round}`;
    servers.signal(0, 'SIGSTOP');
    a.io.emit('said', text);
    await waitUntil(() => a.heard.includes(text));
    await servers.kill(0);
    servers.run(0);
    await waitUntil(() => onGap.mock.callCount() > 0 || b.heard.includes(text), 'it arrives, or the gap is reported');
  }
  await Promise.all([a.io.close(), b.io.close()]);
});

test('broadcasts within one server work while the store is down, at startup or later', async (t) => {
  const count = warningsOf(t);
  const servers = await EtcdServers.create({ command: QUORATE_ETCD });
  const store = new ClientStore(new Client({ endpoints: servers.endpoints, callTimeoutMs: 1_000 }));
  t.after(() => store.close());
  t.after(() => servers.stop());
  const [a, b] = [await site(t, store), await site(t, store)];
  const neighbour = await a.visit();

  for (const value of [1, 2, 3]) a.socket.emit('say', value);
  await hears(neighbour, [1, 2, 3]);
  await waitUntil(() => count(/could not send/) > 0 && count(/could not receive/) === 2);

  servers.run(0);
  await met(a, b);
  await waitUntil(() => count(/may have missed/) === 2);
  a.socket.emit('say', 'up');
  await hears(b, ['up']);

  await servers.kill(0);
  a.socket.emit('say', 'down');
  await hears(neighbour, ['up', 'down']);
});

for (const [fault, signal] of [
  ['killed', 'SIGKILL'],
  ['frozen', 'SIGSTOP'],
] as const) {
  test(`clients on two servers miss no broadcast when the leader is ${fault}`, async (t) => {
    const servers = await EtcdServers.start({ command: QUORATE_ETCD, members: 3 });
    const stores: ClientStore[] = [];
    t.after(() => Promise.all(stores.map((store) => store.close())));
    t.after(() => servers.stop());
    const leader = (await Promise.all(servers.endpoints.map(leads))).indexOf(true);
    const siteAt = async (first: number): Promise<Site> => {
      const store = await connect([...servers.endpoints.slice(first), ...servers.endpoints.slice(0, first)]);
      stores.push(store);
      return await site(t, store);
    };
    const [a, b] = [await siteAt(leader), await siteAt(leader + 1)];
    await met(a, b);

    const sent: number[] = [];
    const talking = setInterval(() => {
      const next = sent.push(sent.length + 1);
      a.socket.emit('say', next);
      b.socket.emit('say', -next);
      if (next === 30) servers.signal(leader, signal);
    }, 5);
    await waitUntil(() => a.heard.includes(-60) && b.heard.includes(60)).finally(() => clearInterval(talking));

    for (const { heard } of [a, b]) {
      await waitUntil(() => heard.includes(sent.length) && heard.includes(-sent.length));
      for (const sign of [1, -1]) {
        assert.deepEqual(
          heard.map((value) => sign * Number(value)).filter((value) => value > 0),
          sent,
        );
      }
    }
    await Promise.all([a.io.close(), b.io.close()]);
  });
}
