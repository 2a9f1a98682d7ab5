/**
 * Tests watches when the connection goes silent, when the token becomes invalid, and when a waiting watch is closed.
 */

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Link } from '@quorate/testkit/servers/link';
import { Client, ClientStore } from '../src/index.js';
import { TestClock } from './clock.js';
import { answeringServer } from './fake-server.js';
import { type Kind, type Servers, skipOf, startServers } from './servers.js';
import { streamsOf } from './streams.js';

for (const kind of ['etcd', 'quorate'] as const satisfies readonly Kind[]) {
  describe(`watches on ${kind}`, { skip: skipOf(kind) }, () => {
    let servers: Servers;
    let client: Client;
    before(async () => {
      servers = await startServers(kind);
      client = new Client({ endpoints: servers.endpoints });
    });
    after(async () => {
      await client.close();
      await servers.stop();
    });

    /**
     * Advances the clock in steps until `isDone`. A round trip after each step lets the sockets keep up with the clock.
     */
    async function passUntil(clock: TestClock, isDone: () => boolean): Promise<void> {
      for (const endMs = clock.nowMs + 30_000; !isDone(); clock.pass(10)) {
        assert.ok(clock.nowMs < endMs, `still false: ${isDone.toString()}`);
        await storeOf(client).kv.get('s/1');
      }
    }

    /** Advances the clock until the promise settles. */
    async function passDuring<T>(clock: TestClock, promise: Promise<T>): Promise<T> {
      let isSettled = false;
      void Promise.allSettled([promise]).then(() => (isSettled = true));
      await passUntil(clock, () => isSettled);
      return await promise;
    }

    test('a watch resumes after its connection is silent for longer than the call timeout', async (t) => {
      const clock = new TestClock(t);
      const link = await Link.to(servers.endpoints[0] as string);
      const far = new Client({
        endpoints: [link.endpoint],
        callTimeoutMs: 300,
        connectTimeoutMs: 400,
        keepAliveMs: 50,
        keepAliveTimeoutMs: 100,
      });
      const watch = storeOf(far).watch({ prefix: 's/' });
      const events = watch[Symbol.asyncIterator]();
      const first = events.next();
      await passUntil(clock, () => watch.nextRevision > 0);
      const streams = streamsOf(t, far);
      link.isSilent = true;
      await storeOf(client).kv.put('s/1', 'x');
      const silenceEndMs = clock.nowMs + 1_500;
      await passUntil(clock, () => clock.nowMs >= silenceEndMs);
      link.isSilent = false;
      await storeOf(client).kv.put('s/2', 'x');
      const seen = [await passDuring(clock, first), await passDuring(clock, events.next())].map(({ value }) =>
        value?.keyValue.key.toString(),
      );
      assert.deepEqual(seen, ['s/1', 's/2']);
      assert.ok(streams() > 0, 'the client gave up the silent connection');
      await events.return(undefined);
      await passDuring(clock, Promise.all([far.close(), link.close()]));
    });

    test('a watch can be closed while it waits for events, and can be iterated only once', async () => {
      const watch = storeOf(client).watch({ key: 'nothing happens here' });
      const events = watch[Symbol.asyncIterator]();
      const next = events.next();
      await waitUntil(() => watch.nextRevision > 0, 'the watch stands');
      assert.deepEqual(await events.return(undefined), { done: true, value: undefined });
      assert.deepEqual(await next, { done: true, value: undefined });
      assert.throws(() => watch.batches(), { name: 'StoreError', outcome: 'invalid', message: /iterated only once/ });
    });
  });
}

test('a watch resumes with a new token when etcd rejects the old one', async (t) => {
  let tokens = 0;
  const created = { header: { revision: 1 }, created: true };
  const cancelReason = 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token';
  const server = await answeringServer((method) => {
    if (method === 'Authenticate') return { token: `token${(tokens += 1)}` };
    return tokens === 1 ? { ...created, canceled: true, cancelReason } : created;
  });
  const client = new Client({ endpoints: [server.endpoint], auth: { user: 'a', password: 'b' } });
  const streams = streamsOf(t, client);
  const watch = storeOf(client).watch({ key: 'a' });
  const { done } = await watch.batches().next();
  assert.deepEqual([done, tokens, streams()], [false, 2, 2]);
  await client.close();
  await server.stop();
});

describe('watches and leases with authentication', { skip: skipOf('etcd') }, () => {
  test('watches and lease renewals fetch a new auth token when the current token becomes invalid', async (context) => {
    const servers = await startServers('etcd');
    context.after(() => servers.stop());
    const link = await Link.to(servers.endpoints[0] as string);
    context.after(() => link.close());
    const auth = { user: 'root', password: 'secret' };
    const { AuthEnable, RoleAdd, UserAdd, UserGrantRole } = SERVICES['etcdserverpb.Auth'];
    const client = new Client({ endpoints: servers.endpoints, auth });
    context.after(() => client.close());
    await client.call(UserAdd, { name: auth.user, password: auth.password });
    await client.call(RoleAdd, { name: 'root' });
    await client.call(UserGrantRole, { user: auth.user, role: 'root' });
    await client.call(AuthEnable, {});
    const far = new Client({ endpoints: [link.endpoint], auth });
    context.after(() => far.close());
    const lease = await storeOf(far).leases.grant(8);
    const watch = storeOf(far).watch({ prefix: 'u/' });
    const events = watch[Symbol.asyncIterator]();
    const first = events.next();
    await waitUntil(() => watch.nextRevision > 0, 'the watch stands');
    // A restart invalidates all tokens, and so does any change to the users.
    await client.call(UserAdd, { name: 'other', password: 'x' });
    await servers.member(0).kill();
    servers.member(0).start();
    await waitUntil(
      async () => (await storeOf(client).kv.put('u/1', 'x', { deadlineMs: 1_000 })).revision > 0,
      'a put',
    );
    assert.equal((await first).value?.keyValue.key.toString(), 'u/1');
    // Detect a renewal by waiting for the lease's remaining time to increase.
    let leastSeconds = Infinity;
    await waitUntil(async () => {
      const { remainingSeconds } = await storeOf(client).leases.timeToLive(lease.id);
      leastSeconds = Math.min(leastSeconds, remainingSeconds);
      return remainingSeconds > leastSeconds;
    }, 'the lease is renewed');
    assert.equal(lease.signal.aborted, false);
    await events.return(undefined);
  });
});

for (const [name, storeRevision] of [
  ['fails if the cluster restarted empty with the same id', 3],
  ['continues on a member that is only lagging', 200],
] as const) {
  test(`a resumed watch ${name}`, async (t) => {
    let memberRevision = 200;
    const server = await answeringServer((method) => ({
      header: { clusterId: 1n, revision: method === 'Watch' ? memberRevision : storeRevision },
      created: true,
    }));
    const link = await Link.to(server.endpoint);
    const client = new Client({ endpoints: [link.endpoint] });
    t.after(() => Promise.all([client.close(), link.close(), server.stop()]));
    const batches = storeOf(client).watch({ key: 'a' }).batches();
    await batches.next();
    memberRevision = 2;
    link.cut();
    if (storeRevision < 200) await assert.rejects(batches.next(), { etcdName: 'ClusterIdMismatch' });
    else assert.equal((await batches.next()).value?.revision, 200);
  });
}

test("a write waits for its key's watch to begin, but only until its deadline", async (t) => {
  const server = await answeringServer(async (method) => {
    if (method === 'Watch') await new Promise(() => {});
    return { header: { clusterId: 1n, revision: 2 } };
  });
  const store = new ClientStore(new Client({ endpoints: [server.endpoint] }));
  t.after(() => Promise.all([store.close(), server.stop()]));
  const watch = store.watch({ key: 'watched' });

  await store.kv.delete('other');
  await assert.rejects(store.kv.delete('watched', { deadlineMs: 50 }), { code: 'timeout', outcome: 'rejected' });
  const held = store.kv.delete('watched');
  await watch.close();
  await held;
});

test('after reconnecting, a cache detects a changed value even if its revision is the same', async (t) => {
  let value = 'old';
  let [watches, reads] = [0, 0];
  const server = await answeringServer(async (method) => {
    if (method === 'Watch') watches += 1;
    else reads += 1;
    if (method === 'Watch' && value === 'new') await waitUntil(() => reads > 1, 'current() has asked');
    const kvs = [{ key: Buffer.from('routes/a'), value: Buffer.from(value), modRevision: 2 }];
    return { header: { clusterId: 1n, memberId: 1n, revision: 2 }, created: true, kvs, count: 1 };
  });
  const link = await Link.to(server.endpoint);
  const store = new ClientStore(new Client({ endpoints: [link.endpoint] }));
  t.after(() => Promise.all([store.close(), link.close(), server.stop()]));
  const routes = await store.cache({ prefix: 'routes/' });
  await waitUntil(() => watches === 1, 'the cache watches');
  value = 'new';
  link.cut();
  await waitUntil(() => watches === 2, 'the watch reconnects');
  await routes.current();
  assert.equal(String(routes.get('a')), 'new');
});

test('after reconnecting, follow() detects a changed value even if its revision is the same', async (t) => {
  let value = 'old';
  let watches = 0;
  const server = await answeringServer(async (method) => {
    if (method === 'Watch') watches += 1;
    const kvs = [{ key: Buffer.from('route'), value: Buffer.from(value), modRevision: 2 }];
    return { header: { clusterId: 1n, memberId: 1n, revision: 2 }, created: true, kvs, count: 1 };
  });
  const link = await Link.to(server.endpoint);
  const store = new ClientStore(new Client({ endpoints: [link.endpoint] }));
  t.after(() => Promise.all([store.close(), link.close(), server.stop()]));
  const values = store.value('route').text().follow();
  assert.equal((await values.next()).value, 'old');
  const next = values.next();
  await waitUntil(() => watches === 1, 'the value is watched');
  value = 'new';
  link.cut();
  assert.equal((await next).value, 'new');
});
