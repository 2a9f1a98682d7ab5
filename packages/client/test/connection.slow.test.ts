/** Tests calls to servers that do not exist, stop answering, shut down, or require authentication. */

import assert from 'node:assert/strict';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, test } from 'node:test';
import { FrameType, Setting } from '@quorate/grpc/wire';
import { SERVICES } from '@quorate/proto';
import { EtcdServers, STEADY_FLAGS, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Client, connect, op } from '../src/index.js';
import { TestClock } from './clock.js';
import { failure } from './failure.js';
import { fakeServer, isProbe, refuse, succeed } from './fake-server.js';
import { frame, scene, success, u32 } from './frame-server.js';
import { Relay } from './relay.js';
import { type Kind, skipOf, startServers } from './servers.js';
import { withoutRequestIds } from './without-request-ids.js';

const { Put } = SERVICES['etcdserverpb.KV'];
const KINDS: readonly Kind[] = ['etcd', 'quorate'];

test('many calls can share an AbortSignal without causing a listener leak warning', async () => {
  const warnings: Error[] = [];
  const onWarning = (warning: Error): unknown => warnings.push(warning);
  process.on('warning', onWarning);
  const server = await fakeServer((stream) => succeed(stream));
  const client = new Client({ endpoints: [server.endpoint] });
  const { signal } = new AbortController();
  await Promise.all(Array.from({ length: 20 }, () => storeOf(client).kv.get('a', { signal })));
  process.off('warning', onWarning);
  assert.deepEqual(warnings, []);
  await client.close();
  await server.stop();
});

test('a connection is closed if the server stops reading and the pending call has timed out', async (t) => {
  const { client, opened } = await scene(t, {
    keepAliveMs: 500,
    keepAliveTimeoutMs: 500,
    settings: [[Setting.initialWindowSize, 2 ** 30]],
    onRequest: (peer, id) => peer.write(frame(FrameType.windowUpdate, 0, 0, u32(2 ** 28)), success(id)),
  });
  await storeOf(client).kv.get('a');
  (await opened(1)).socket.pause();
  const request = { key: Buffer.from('a'), value: Buffer.alloc(32 * 2 ** 20) };
  await failure(client.call(Put, request, { deadlineMs: 500 }));
  await waitUntil(
    () => !process.getActiveResourcesInfo().some((name) => name.endsWith('WriteWrap')),
    'no write is left',
  );
});

test('deadlines and pings still work after fake timers have been installed and removed', async (t) => {
  const { client } = await scene(t, {
    keepAliveMs: 50,
    keepAliveTimeoutMs: 1000,
    onRequest: (peer, id) => id === 1 && peer.write(success(id)),
  });
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  await storeOf(client).kv.get('a');
  await failure(client.call(Put, {}, { deadlineMs: 1, signal: AbortSignal.abort() }));
  t.mock.timers.reset();
  const signal = AbortSignal.timeout(20_000);
  const late = failure(storeOf(client).kv.put('a', '1', { signal, deadlineMs: 100 }));
  const lost = failure(storeOf(client).kv.put('a', '1', { signal, deadlineMs: Infinity }));
  assert.deepEqual([(await late).grpcName, (await lost).grpcName], ['DEADLINE_EXCEEDED', 'UNAVAILABLE']);
});

describe('call retries', () => {
  test('after UNAVAILABLE, a read is retried on the next endpoint, but a write is not', async () => {
    let asked = 0;
    const down = await fakeServer((stream) => {
      asked += 1;
      refuse(stream, 14, 'etcdserver: leader changed');
    });
    const up = await fakeServer((stream) => succeed(stream));
    const client = new Client({ endpoints: [down.endpoint, up.endpoint] });
    assert.equal(await storeOf(client).kv.get('a'), undefined);
    assert.equal(asked, 1);
    const writer = new Client({ endpoints: [down.endpoint, up.endpoint] });
    const refused = await failure(storeOf(writer).kv.put('a', '1'));
    assert.deepEqual([refused.etcdName, refused.outcome, asked], ['LeaderChanged', 'unknown', 2]);
    await Promise.all([client.close(), writer.close(), down.stop(), up.stop()]);
  });

  test('a write is retried after REFUSED_STREAM, but not after a disconnect', async () => {
    let asked = 0;
    const server = await fakeServer((stream, path) => {
      if (isProbe(path)) return;
      asked += 1;
      if (asked === 1) stream.close(7);
      else stream.session?.destroy();
    });
    const client = new Client({ endpoints: [server.endpoint] });
    const lost = await failure(storeOf(client).kv.put('a', '1'));
    assert.deepEqual([lost.grpcName, lost.outcome, asked], ['UNAVAILABLE', 'unknown', 2]);
    await Promise.all([client.close(), server.stop()]);
  });

  test('a call fails if the server never responds or does not speak gRPC', async (t) => {
    const clock = new TestClock(t);
    // The deadline passes when the request has arrived.
    const silent = await fakeServer(() => clock.pass(100));
    const wrong = await fakeServer((stream) => stream.respond({ ':status': 404 }, { endStream: true }));
    const client = new Client({ endpoints: [silent.endpoint] });
    const late = await failure(storeOf(client).kv.put('a', '1', { deadlineMs: 100 }));
    assert.deepEqual([late.grpcName, late.outcome], ['DEADLINE_EXCEEDED', 'unknown']);
    const read = await failure(storeOf(client).kv.get('a', { deadlineMs: 100 }));
    assert.deepEqual([read.grpcName, read.outcome], ['DEADLINE_EXCEEDED', 'rejected']);
    const odd = await failure(
      client.call(SERVICES['etcdserverpb.KV'].Range, { key: Buffer.from('a') }, { endpoint: wrong.endpoint }),
    );
    assert.deepEqual([odd.grpcName, odd.outcome], ['UNIMPLEMENTED', 'invalid']);
    await Promise.all([client.close(), silent.stop(), wrong.stop()]);
  });

  test('a call that times out while reconnecting fails with the error of its last attempt', async (t) => {
    const clock = new TestClock(t);
    const down = await fakeServer((stream) => refuse(stream, 14, 'etcdserver: no leader'));
    const mute = createServer((socket) => {
      t.after(() => socket.destroy());
      clock.pass(10);
    });
    await new Promise<void>((resolve) => {
      mute.listen(0, '127.0.0.1', resolve);
    });
    const client = new Client({ endpoints: [down.endpoint, `127.0.0.1:${(mute.address() as AddressInfo).port}`] });
    const late = await failure(storeOf(client).kv.get('a', { deadlineMs: 10 }));
    await Promise.all([client.close(), down.stop()]);
    mute.close();
    assert.deepEqual([late.grpcName, late.etcdName], ['UNAVAILABLE', 'NoLeader']);
  });

  test('the client skips a server that accepts connections but never responds', async () => {
    const sockets: Socket[] = [];
    const mute = createServer((socket) => sockets.push(socket));
    await new Promise<void>((resolve) => {
      mute.listen(0, '127.0.0.1', resolve);
    });
    const server = await fakeServer((stream) => refuse(stream, 5, 'etcdserver: requested lease not found'));
    const endpoints = [`127.0.0.1:${(mute.address() as AddressInfo).port}`, server.endpoint];
    const client = new Client({ endpoints, connectTimeoutMs: 100 });
    assert.equal((await failure(storeOf(client).kv.put('a', '1'))).etcdName, 'LeaseNotFound');
    await Promise.all([client.close(), server.stop()]);
    for (const socket of sockets) socket.destroy();
    mute.close();
  });

  test('a connection is closed if pings go unanswered', async (t) => {
    const members = await startServers('quorate');
    const waiting = new Client({ endpoints: members.endpoints, keepAliveMs: 50, keepAliveTimeoutMs: 200 });
    // A write with a request id would be repeated until its deadline.
    withoutRequestIds(t, waiting);
    await storeOf(waiting).kv.get('a');
    members.member(0).pause();
    try {
      const lost = await failure(storeOf(waiting).kv.put('a', '1'));
      assert.deepEqual([lost.grpcName, lost.outcome], ['UNAVAILABLE', 'unknown']);
    } finally {
      members.member(0).resume();
      await waiting.close();
      await members.stop();
    }
  });

  test('invalid options are rejected immediately', () => {
    for (const endpoints of [[], ['nonsense'], ['host:0'], ['ftp://a:1']]) {
      assert.throws(() => new Client({ endpoints }), { name: 'StoreError', outcome: 'invalid' });
    }
    assert.throws(() => new Client({ endpoints: ['a:1'], callTimeoutMs: 0 }), { outcome: 'invalid' });
    const endpoints = ['a:1'];
    // Invalid values that a JavaScript caller could pass.
    const wrong: readonly (readonly [string, unknown])[] = [
      ['endpoints is missing; expected a list of host:port', undefined],
      ['Client expects an options object, not null', null],
      ['endpoints is missing', {}],
      ['endpoints is a string; expected a list', { endpoints: 'a:1' }],
      ['endpoints\\[0] is invalid; expected', { endpoints: [5n] }],
      ['tls expects an options object, not true', { endpoints, tls: true }],
      ['auth must be { user, password }', { endpoints, auth: null }],
      ['auth must be { user, password }', { endpoints, auth: { user: 'root' } }],
      ['callsMax is 5n; expected an integer from 1', { endpoints, callsMax: 5n }],
      ['backoffMs is \\[Object: null prototype]', { endpoints, backoffMs: Object.create(null) }],
      ["Client has no option 'callTimeoutsMs'; did you mean callTimeoutMs", { endpoints, callTimeoutsMs: 5 }],
      ["tls has no option 'caa'", { endpoints, tls: { caa: 5 } }],
      [
        'tls: the option cert cannot be used: no PEM certificate found',
        { endpoints: ['https://a:1'], tls: { cert: 'no certificate' } },
      ],
      ['the option "tls" would have no effect on http://a:1', { endpoints, tls: {} }],
    ];
    for (const [message, options] of wrong) {
      const construct = (): Client => new Client(options as ConstructorParameters<typeof Client>[0]);
      assert.throws(construct, { name: 'StoreError', outcome: 'invalid', message: new RegExp(`^${message}`) });
    }
  });
});

describe('etcd with TLS or authentication', { skip: skipOf('etcd') }, () => {
  test('the client connects over TLS if it trusts the server', async () => {
    const servers = await startServers('etcd', { scheme: 'https', flags: { 'auto-tls': 'true' } });
    const trusting = new Client({ endpoints: servers.endpoints, tls: { rejectUnauthorized: false } });
    await storeOf(trusting).kv.put('a', 'b');
    assert.equal((await storeOf(trusting).kv.get('a'))?.value.toString(), 'b');
    const strict = new Client({ endpoints: servers.endpoints, callTimeoutMs: 500 });
    assert.deepEqual((await failure(storeOf(strict).kv.put('a', 'c'))).outcome, 'rejected');
    await Promise.all([trusting.close(), strict.close()]);
    await servers.stop();
  });

  test('the client fetches a new auth token when the current token becomes invalid', async () => {
    const { SERVICES } = await import('@quorate/proto');
    const auth = SERVICES['etcdserverpb.Auth'];
    const servers = await startServers('etcd');
    const { endpoints } = servers;
    const client = new Client({ endpoints, auth: { user: 'root', password: 'secret' } });
    // Authentication is still disabled, so this put needs no token.
    await storeOf(client).kv.put('a', '0');
    await client.call(auth.UserAdd, { name: 'root', password: 'secret' });
    await client.call(auth.RoleAdd, { name: 'root' });
    await client.call(auth.UserGrantRole, { user: 'root', role: 'root' });
    await client.call(auth.AuthEnable, {});
    await storeOf(client).kv.put('a', '1');
    // Adding a user invalidates all existing auth tokens, so the next put needs a new token.
    await client.call(auth.UserAdd, { name: 'other', password: 'x' });
    await storeOf(client).kv.put('a', '2');
    const wrong = new Client({ endpoints, auth: { user: 'root', password: 'wrong' } });
    assert.deepEqual((await failure(storeOf(wrong).kv.put('a', '3'))).etcdName, 'AuthFailed');
    assert.equal((await storeOf(client).kv.get('a'))?.value.toString(), '2');
    await Promise.all([client.close(), wrong.close()]);
    await servers.stop();
  });
});

for (const kind of KINDS) {
  describe(`members of ${kind}`, { skip: skipOf(kind) }, () => {
    test('the client supports the cluster and maintenance APIs', async () => {
      const servers = await startServers(kind, { members: 3, flags: STEADY_FLAGS });
      const client = new Client({ endpoints: servers.endpoints });
      try {
        const { members, clusterId } = await client.cluster.members();
        assert.deepEqual(members.map(({ name }) => name).toSorted(), ['m0', 'm1', 'm2']);
        const status = await client.maintenance.status();
        assert.equal(status.clusterId, clusterId);
        const follower = members.find(({ id }) => id !== status.leaderId)?.id ?? 0n;
        await client.maintenance.moveLeader(follower);
        assert.deepEqual(await client.maintenance.alarms(), []);
        await client.maintenance.disarm();
        await storeOf(client).kv.put('a', 'b');
        // Each member hashes its own state, so make sure that every member has caught up. A linearizable read does
        // that.
        for (const endpoint of servers.endpoints) {
          await client.call(SERVICES['etcdserverpb.KV'].Range, { key: Buffer.from('a') }, { endpoint });
        }
        const hashes = await Promise.all(
          servers.endpoints.map((endpoint) => client.maintenance.hash({ endpoint, revision: 2 })),
        );
        assert.equal(new Set(hashes.map(({ hash }) => hash)).size, 1);
        let bytes = 0;
        for await (const piece of client.maintenance.snapshot()) bytes += piece.length;
        assert.equal((bytes - 32) % 512, 0);
        const bad = await failure(client.cluster.remove(4711n));
        assert.deepEqual([bad.etcdName, bad.outcome], ['MemberNotFound', 'rejected']);
      } finally {
        await client.close();
        await servers.stop();
      }
    });
  });
}

test('a write whose response is lost is never retried on etcd', { skip: skipOf('etcd') }, async (t) => {
  const servers = await EtcdServers.start({ command: ['etcd'] });
  t.after(() => servers.stop());
  const relay = await Relay.to(t, servers.member(0).address);
  // connect() asks whether the cluster takes request ids, and a Client finds out with its first write.
  const clients = [await connect(relay.endpoint), storeOf(new Client({ endpoints: [relay.endpoint] }))];
  t.after(() => Promise.all(clients.map((client) => client.close())));
  for (const [at, { kv }] of clients.entries()) {
    relay.loseNext();
    await assert.rejects(kv.put(`key${at}`, 'value'), { kind: 'outcome-unknown' });
    assert.deepEqual([relay.writes, (await kv.get(`key${at}`))?.version], [1, 1]);
  }
});

function sockets(): number {
  return process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length;
}

test('a closed client releases its resources and makes no further calls', async () => {
  const servers = await startServers('quorate');
  await waitUntil(() => sockets() === 0, 'no other test has sockets');
  const client = new Client({ endpoints: servers.endpoints });
  await storeOf(client).leases.grant(60);
  const watching = (async () => {
    for await (const _ of storeOf(client).watch());
  })();
  await storeOf(client).kv.put('a', 'b');
  await client.close();
  await watching;
  await client.close();
  assert.equal(sockets(), 0);
  const late = await failure(storeOf(client).kv.txn().do(op.get('a')).commit());
  assert.deepEqual([late.grpcName, late.outcome], ['CANCELED', 'rejected']);
  await servers.stop();
});
