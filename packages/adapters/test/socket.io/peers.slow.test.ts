/** Tests the requests of `quorate/socket.io` while servers and namespaces come and go. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, ClientStore } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Server } from 'socket.io';
import { createAdapter } from '../../src/socket.io.js';
import { storeForUser } from '../stores.js';
import { hears, idsOf, met, type Site, site, siteWith, twoSites, warningsOf } from './sites.js';

const HEADERS = {
  host: 'app.example.org',
  origin: 'https://app.example.org',
  'user-agent': 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36',
  'accept-language': 'en-GB,en;q=0.9',
  'accept-encoding': 'gzip, deflate, br, zstd',
  'sec-websocket-extensions': 'permessage-deflate; client_max_window_bits',
};

/** Gives a namespace sockets without connections, of which a test could not open ten thousand. */
function populate({ io }: Site, name: string, count: number, cookieBytes: number): void {
  const namespace = io.of(name);
  for (let made = 0; made < count; made += 1) {
    const id = randomBytes(15).toString('base64url');
    const handshake = { headers: { ...HEADERS, cookie: randomBytes(cookieBytes).toString('base64url') } };
    namespace.sockets.set(id, { id, handshake, rooms: new Set([id]), data: { made }, _onclose() {} } as never);
    void namespace.adapter.addAll(id, new Set([id]));
  }
}

/** Collects the types of the messages that the servers write from now on. */
async function writtenTo(store: ReturnType<typeof storeForUser>) {
  const messages: { readonly type: number; readonly nsp: string }[] = [];
  await store
    .channel('socket.io/events')
    .json<(typeof messages)[number]>()
    .subscribe((message) => messages.push(message));
  return messages;
}

// Several of these tests wait for heartbeats, which take seconds.
describe('the peers of a Socket.IO server', { concurrency: true }, () => {
  test('a disconnect handler lists who remains, and its goodbye does not revive the namespace', async (t) => {
    const { a, b } = await twoSites(t);
    const remaining = new Promise((resolve) => {
      b.teams.on('connection', (socket) =>
        socket.on('disconnect', () => {
          socket.nsp.emit('said', 'left');
          resolve(socket.nsp.fetchSockets().then(idsOf));
        }),
      );
    });
    const [stays, leaves] = [await a.visit('/team-1'), await b.visit('/team-1')];

    leaves.socket.close();
    assert.deepEqual(await remaining, [stays.socket.id]);
    await hears(stays, ['left']);
    assert.deepEqual(idsOf(await a.io.of('/team-1').timeout(4_000).fetchSockets()), [stays.socket.id]);
  });

  test('a closed namespace reaches the clients of its successor at the same server', async (t) => {
    const a = await site(t, storeForUser(t, 'socket.io/'));
    const first = await a.visit('/team-1');
    const closed = a.io.of('/team-1');
    first.socket.close();
    await waitUntil(() => !a.io._nsps.has('/team-1'));

    const second = await a.visit('/team-1');
    closed.emit('said', 'left');
    await hears(second, ['left']);
    assert.deepEqual(idsOf(await closed.fetchSockets()), [second.socket.id]);
  });

  test('a client that is admitted just after its namespace has closed hears the other servers', async (t) => {
    const { a, b } = await twoSites(t);
    const first = await b.visit('/team-1');
    const namespace = b.io.of('/team-1');
    namespace.use((_socket, admit) => {
      namespace.sockets.get(first.socket.id ?? '')?.disconnect();
      admit();
    });

    const second = await b.visit('/team-1');
    assert.deepEqual(idsOf(await a.io.of('/team-1').fetchSockets()), [second.socket.id]);
    a.io.of('/team-1').emit('said', 'hello');
    await hears(second, ['hello']);
  });

  test('the first call of a new server or a new namespace finds all sockets', async (t) => {
    const store = storeForUser(t, 'socket.io/');
    const a = await site(t, store.another());
    const visitor = await a.visit('/team-1');
    const b = await site(t, store.another());
    assert.deepEqual(idsOf(await b.io.of('/team-1').fetchSockets()), [visitor.socket.id]);
  });

  test('the disconnect handlers of a closing server get their responses', async (t) => {
    const { a, b } = await twoSites(t);
    const lists: Promise<unknown>[] = [];
    for (const socket of b.io.sockets.sockets.values()) {
      socket.on('disconnect', () => lists.push(b.io.fetchSockets().then(idsOf)));
    }
    await b.io.close();
    assert.deepEqual(await Promise.all(lists), [[a.socket.id]]);
    await met(a);
    assert.deepEqual(idsOf(await a.io.fetchSockets()), [a.socket.id]);
  });

  test('close() waits for the disconnect handlers of a dynamic namespace', async (t) => {
    const { a, b } = await twoSites(t);
    let remaining: readonly unknown[] | undefined;
    b.teams.on('connection', (socket) =>
      socket.on('disconnect', () => void socket.nsp.fetchSockets().then((found) => (remaining = idsOf(found)))),
    );
    const stays = await a.visit('/team-1');
    await b.visit('/team-1');
    // The response takes longer than the server needs to close its connections.
    const { adapter } = a.io.of('/team-1');
    const receive = Reflect.get(adapter, 'receive').bind(adapter);
    Reflect.set(adapter, 'receive', (message: unknown) => setTimeout(() => receive(message), 200));
    await b.io.fetchSockets();

    await b.io.close();
    assert.deepEqual(remaining, [stays.socket.id]);
  });

  test('a closing server outlasts a crashed peer, and a closed one says that it is closed', async (t) => {
    const store = storeForUser(t, 'socket.io/');
    const doomed = store.another();
    const [a, b, c] = [await site(t, store.another()), await site(t, store.another()), await site(t, doomed)];
    await met(a, b, c);
    await doomed.close();
    await c.io.close();

    const asked = b.io.timeout(30_000).fetchSockets();
    await b.io.close();
    await assert.rejects(b.io.fetchSockets(), /this server is closed/);
    assert.deepEqual(idsOf((await asked).slice(1)), [a.socket.id]);
    await met(a);
  });

  test('fetchSockets() outlasts a crashed peer while each heartbeat takes 0.9 s', async (t) => {
    const store = storeForUser(t, 'socket.io/');
    const [slow, doomed] = [store.another(), store.another()];
    const [a, b] = [await site(t, slow), await site(t, doomed)];
    await met(a, b);
    await a.io.fetchSockets();

    const channel = slow.channel('socket.io/events');
    const publish = channel.publish.bind(channel);
    t.mock.method(channel, 'publish', (text: string) => sleep(900).then(() => publish(text)));
    t.mock.method(slow, 'channel', () => channel);
    b.io.emit('said', 'last');
    await hears(a, ['last']);
    await doomed.close();
    // The call needs at most 11.4 s, and would need over 13 s with a whole second between the heartbeats.
    assert.deepEqual(idsOf(await a.io.timeout(13_000).fetchSockets()), [a.socket.id]);
  });

  test('a lone server still lists its sockets while and after its store closes', async (t) => {
    warningsOf(t);
    const store = storeForUser(t, 'socket.io/').another();
    const a = await site(t, store);

    const during = a.io.fetchSockets();
    await store.close();
    assert.deepEqual(idsOf(await during), [a.socket.id]);
    assert.deepEqual(idsOf(await a.io.fetchSockets()), [a.socket.id]);
  });

  test('a closed server without peers lists nobody', async (t) => {
    const a = await site(t, storeForUser(t, 'socket.io/'));
    await a.io.close();
    assert.deepEqual(await a.io.fetchSockets(), []);
  });

  test('two servers that share the result of createAdapter() are peers', async (t) => {
    const adapter = createAdapter(storeForUser(t, 'socket.io/'));
    const [a, b] = [await siteWith(t, { adapter }), await siteWith(t, { adapter })];
    assert.deepEqual(idsOf(await a.io.fetchSockets()), idsOf([a.socket, b.socket]));
  });

  test('a local broadcast gets its acknowledgements without the other servers', async (t) => {
    const { a } = await twoSites(t);
    a.socket.on('ask', (reply) => reply('a'));
    assert.deepEqual(await a.io.local.timeout(5_000).emitWithAck('ask'), ['a']);
  });

  test('fetchSockets() names a socket of another server whose data cannot travel', async (t) => {
    const { a, b } = await twoSites(t);
    for (const socket of b.io.sockets.sockets.values()) socket.data = { id: 7n };
    await assert.rejects(a.io.fetchSockets(), /another server cannot encode its sockets: .*BigInt/);
  });

  test('idle namespaces write nothing', async (t) => {
    const { store, a, b } = await twoSites(t);
    const messages = await writtenTo(store);
    for (let team = 0; team < 500; team += 1) for (const { io } of [a, b]) io.of(`/team-${team}`);

    await waitUntil(() => messages.length >= 4, 'two rounds of heartbeats');
    assert.deepEqual(new Set(messages.map(({ type, nsp }) => `${type} ${nsp}`)), new Set(['2 /']));
  });

  test('an outage rejects fetchSockets(), and costs no peer however long it lasts', async (t) => {
    const servers = await EtcdServers.start({ command: QUORATE_ETCD });
    const stores = [0, 1, 2].map(() => new ClientStore(new Client({ endpoints: servers.endpoints })));
    t.after(() => Promise.all(stores.map((store) => store.close())));
    t.after(() => servers.stop());
    const [a, b] = [await site(t, stores[0] as ClientStore), await site(t, stores[1] as ClientStore)];
    const lone = await site(t, stores[2] as ClientStore, { prefix: 'lone/' });
    await met(a, b);
    await lone.io.fetchSockets();

    await servers.kill(0);
    // Together, these calls outlast the time after which a silent peer is dropped.
    for (const timeoutMs of [11_000, 2_000]) {
      await Promise.all([a, lone].map(({ io }) => assert.rejects(io.timeout(timeoutMs).fetchSockets())));
    }
    assert.equal(await a.io.sockets.adapter.serverCount(), 2);

    servers.run(0);
    const found = await waitUntil(() => a.io.fetchSockets());
    assert.deepEqual(idsOf(found), idsOf([a.socket, b.socket]));
  });
});

test('two open namespaces of one name both keep their clients', async (t) => {
  const { a, b } = await twoSites(t);
  const first = await a.visit('/team-1');
  // Socket.IO does this when a client leaves an earlier namespace of that name.
  a.io._nsps.delete('/team-1');
  const visitors = [first, await a.visit('/team-1')];
  for (const { socket } of visitors) socket.on('ask', (reply) => reply(socket.id));
  const ids = idsOf(visitors.map(({ socket }) => socket));

  for (const { io } of [a, b]) {
    io.of('/team-1').emit('said', 'hello');
    for (const visitor of visitors) await hears(visitor, ['hello']);
    assert.deepEqual(idsOf(await io.of('/team-1').fetchSockets()), ids);
    assert.deepEqual(
      idsOf((await io.of('/team-1').timeout(10_000).emitWithAck('ask')).map((id: string) => ({ id }))),
      ids,
    );
  }
});

test('a server lets its event loop run between long lists, so that a burst of requests cannot block it', async (t) => {
  const { a, b } = await twoSites(t);
  populate(b, '/many', 101, 10);
  let [isSameIteration, hasBlocked] = [false, false];
  const onEncoded = (): void => {
    hasBlocked ||= isSameIteration;
    isSameIteration = true;
    setImmediate(() => (isSameIteration = false));
  };
  Object.defineProperty(b.io.of('/many').sockets.values().next().value, 'data', { get: onEncoded });

  const lists = await Promise.all(Array.from({ length: 8 }, () => a.io.of('/many').fetchSockets()));
  assert.deepEqual(new Set(lists.map(({ length }) => length)), new Set([101]));
  assert.equal(hasBlocked, false);
});

test("a list of 150 browsers takes a fraction of its size in the store's history", async (t) => {
  const { store, a, b } = await twoSites(t);
  populate(b, '/many', 150, 30);
  const messages = await writtenTo(store);

  const found = await a.io.of('/many').fetchSockets();
  assert.deepEqual(idsOf(found), idsOf([...b.io.of('/many').sockets.values()]));
  await waitUntil(() => messages.filter(({ nsp }) => nsp === '/many').length === 2);
  assert.ok(JSON.stringify(messages).length < JSON.stringify(found.map(({ handshake }) => handshake)).length / 3);
});

test('a callback of serverSideEmit() that throws causes a warning', async (t) => {
  const { a, b } = await twoSites(t);
  const count = warningsOf(t);
  b.io.on('who', (reply) => reply('b'));
  a.io.serverSideEmit('who', () => assert.fail('a bug'));
  await waitUntil(() => count(/callback of serverSideEmit.*a bug/) === 1);
});

test('requests at a test store work under fake timers', { timeout: 30_000 }, async (t) => {
  const store = storeForUser(t, 'socket.io/');
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.timers.reset();
    syncBuiltinESMExports();
  });

  const start = () => new Server(createServer(), { adapter: createAdapter(store.another()) });
  const [a, b] = [start(), start()];
  a.on('who', (reply) => reply('a'));
  assert.deepEqual(await b.serverSideEmitWithAck('who'), ['a']);
  await Promise.all([a.close(), b.close()]);
});

// This test blocks its process for seconds, so it must not run beside those above.
test('fetchSockets() returns 10,000 sockets of browsers, and names its limit beyond 32 MiB', async (t) => {
  const { a, b } = await twoSites(t);
  populate(b, '/many', 10_000, 300);
  const found = await a.io.of('/many').timeout(60_000).fetchSockets();
  assert.deepEqual(idsOf(found), idsOf([...b.io.of('/many').sockets.values()]));
  assert.deepEqual(found.at(-1)?.data, { made: 9_999 });

  populate(b, '/huge', 100, 300_000);
  await assert.rejects(
    a.io.of('/huge').timeout(60_000).fetchSockets(),
    /100 matching sockets of 39 MiB.*limit is 32 MiB/,
  );
});
