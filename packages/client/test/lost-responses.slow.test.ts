/** Tests what a caller of connect() gets from a real member when the response to a write is lost. */

import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { RequestIdIssuer, systemClock } from '@quorate/api';
import { SERVICES } from '@quorate/proto';
import { withFallback } from '@quorate/store/common';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { wireOf } from '../src/client.js';
import { Client, type ClientOptions, type ClientStore, connect, op, when } from '../src/index.js';
import { Relay } from './relay.js';
import { type Servers, startServers } from './servers.js';
import { withoutRequestIds } from './without-request-ids.js';

const DAY_MS = 86_400_000;
const UNKNOWN = { kind: 'outcome-unknown', outcome: 'unknown' };
const APP = { user: 'app', password: 'the password of app' };
const ROOT = { user: 'root', password: 'the password of root' };

/** Returns a store that reaches the member through a new relay. */
async function relayed(t: TestContext, { endpoints: [target = ''] }: Servers, options: Partial<ClientOptions> = {}) {
  const relay = await Relay.to(t, target);
  const store = await connect({ endpoints: [relay.endpoint], callTimeoutMs: 60_000, backoffMs: 1, ...options });
  t.after(() => store.close());
  return { relay, store, kv: store.kv };
}

/**
 * A new cluster takes request ids only once its leader has raised the cluster version, a moment after it is healthy.
 */
async function startWithRequestIds(flags: Record<string, string> = {}): Promise<Servers> {
  const servers = await startServers('quorate', { flags });
  await waitUntil(async () => {
    const { client } = await connect(servers.endpoints);
    await client.close();
    return wireOf(client).calls.requestIds.isSupported;
  }, 'the cluster takes request ids');
  return servers;
}

async function sole(t: TestContext, flags: Record<string, string> = {}): Promise<[Servers, ClientStore]> {
  const servers = await startWithRequestIds(flags);
  const direct = await connect(servers.endpoints);
  t.after(() => direct.close().then(() => servers.stop()));
  return [servers, direct];
}

function putLargest({ kv }: ClientStore, bytes: number): Promise<unknown> {
  return kv
    .txn()
    .do(op.put('app/largest', Buffer.alloc(bytes)))
    .commit();
}

describe('retries after a lost response', () => {
  let servers: Servers;
  let root: ClientStore;
  const versionOf = async (key: string): Promise<number | undefined> => (await root.kv.get(key))?.version;

  before(async () => {
    servers = await startWithRequestIds();
    root = await connect({ endpoints: servers.endpoints, auth: ROOT });
    // The member forgets this write's session when it enables authentication, and then refuses sessions that claim an
    // earlier start.
    await root.kv.put('first', '');
    const { auth } = root.client;
    for (const { user, password } of [ROOT, APP]) {
      await auth.addRole(user);
      await auth.addUser(user, password);
      await auth.grantRole(user, user);
    }
    await auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
    await auth.enable();
  });
  after(() => root.close().then(() => servers.stop()));

  test("a client's very first write can be retried on another member", async (t) => {
    const link = await Link.to(servers.endpoints[0] as string);
    const client = new Client({
      endpoints: [link.endpoint, ...servers.endpoints],
      auth: APP,
      keepAliveTimeoutMs: 600_000,
    });
    t.after(() => Promise.all([client.close(), link.close()]));
    await client.call(
      SERVICES['etcdserverpb.KV'].Range,
      { key: Buffer.from('app/first') },
      { endpoint: link.endpoint },
    );
    link.isSilent = true;
    await storeOf(client).kv.put('app/first', '');
    assert.equal(await versionOf('app/first'), 1);
  });

  test('a retried write needs no extra request to find out whether it created the key', async (t) => {
    const { relay, store, kv } = await relayed(t, servers, { auth: APP });
    const call = t.mock.method(wireOf(store.client).calls, 'call');
    relay.loseNext();
    assert.deepEqual([(await kv.put('app/fresh', '1')).created, call.mock.callCount()], [true, 1]);
    relay.loseNext();
    assert.deepEqual([(await kv.put('app/fresh', '2')).created, call.mock.callCount()], [false, 2]);
  });

  test('a retried increment is applied only once and returns the original result', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    relay.loseNext(() => root.kv.increment('app/sum', { by: 10 }));
    assert.deepEqual([await kv.increment('app/sum'), relay.writes], [1, 2]);
    assert.equal(String((await kv.get('app/sum'))?.value), '11');
  });

  test('a retried transaction returns the results of the first attempt', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    const { revision: earlier } = await kv.put('app/read/a', 'first');
    relay.loseNext(() => root.kv.put('app/read/a', 'later'));
    const { succeeded, revision, results } = await kv
      .txn()
      .when(when.absent('app/read/b'))
      .do(op.put('app/read/b', 'own'), op.get('app/read/a'), op.range({ prefix: 'app/read/' }))
      .commit();
    const reads = results.map(
      (result) => result.kind === 'range' && result.keyValues.map(({ value }) => String(value)),
    );
    assert.deepEqual([succeeded, revision, reads], [true, earlier + 1, [false, ['first'], ['first', 'own']]]);
    assert.deepEqual([relay.writes, await versionOf('app/read/b')], [2, 1]);
  });

  test('a retried delete is applied only once and returns the deleted value', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    await kv.put('app/deleted', 'first');
    relay.loseNext(() => root.kv.put('app/deleted', 'later'));
    const { deleted, previous } = await kv.delete('app/deleted', { previous: true });
    assert.deepEqual([deleted, previous.map(({ value }) => String(value)), relay.writes], [1, ['first'], 2]);
    assert.equal(await versionOf('app/deleted'), 1);
  });

  test('a retried write still reports that it created the key', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    relay.loseNext();
    const { created, revision } = await kv.put('app/created', 'value');
    const { version, modRevision } = (await kv.get('app/created')) ?? {};
    assert.deepEqual([created, relay.writes, version, modRevision], [true, 2, 1, revision]);
  });

  test('a retried lease grant or revocation is applied exactly once', async (t) => {
    const { relay, store } = await relayed(t, servers, { auth: APP });
    relay.loseNext();
    const { id } = await store.leases.grant({ ttlMs: 600_000, keepAlive: false });
    assert.deepEqual([await root.leases.list(), relay.writes], [[id], 2]);
    relay.loseNext();
    await storeOf(store.client).leases.revoke(id);
    assert.deepEqual([await root.leases.list(), relay.writes], [[], 2]);
  });

  test('a retried write returns the same error as its first attempt', async (t) => {
    const { relay, store, kv } = await relayed(t, servers, { auth: ROOT });
    relay.loseNext(() => root.leases.grant({ id: 7n, ttlMs: 600_000, keepAlive: false }));
    await assert.rejects(kv.put('leased', 'value', { lease: 7n }), { code: 'lease-not-found', outcome: 'rejected' });
    assert.deepEqual([relay.writes, await versionOf('leased')], [2, undefined]);
    await store.leases.revoke(7n);
  });

  test('a retried write has an unknown outcome if its result was too large for the server to cache', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    await kv.put('app/large', Buffer.alloc(100_000));
    relay.loseNext();
    await assert.rejects(kv.put('app/large', 'small', { previous: true }), UNKNOWN);
    assert.deepEqual([relay.writes, await versionOf('app/large')], [2, 2]);
  });

  test('a retried write reports whether it created the key, even after the key has been deleted', async (t) => {
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    // The server has a fast path for the first two.
    for (const options of [{}, { ttlMs: 60_000 }, { keepLease: true }]) {
      const { revision } = await root.kv.put('app/cart', Buffer.alloc(100_000));
      relay.loseNext(() => root.kv.delete('app/cart'));
      const put = await kv.put('app/cart', '[]', options);
      assert.deepEqual([put.revision, put.created], [revision + 1, false]);
    }
    relay.loseNext(() => root.kv.delete('app/cart'));
    assert.equal((await kv.put('app/cart', '[]')).created, true);
  });

  test('withFallback() does not apply a write twice', async (t) => {
    const { relay, store, kv } = await relayed(t, servers, { auth: APP });
    await kv.put('app/log', Buffer.alloc(100_000));
    relay.loseNext();
    await assert.rejects(
      withFallback(store, {}, () => kv.append('app/log', 'line')),
      UNKNOWN,
    );
    assert.equal(await versionOf('app/log'), 2);
  });

  test('a write has an unknown outcome if its retry fails with "permission denied"', async (t) => {
    await root.client.auth.grantPermission('app', 'readwrite', { prefix: 'lent/' });
    const { relay, kv } = await relayed(t, servers, { auth: APP });
    relay.loseNext(() => root.client.auth.revokePermission('app', { prefix: 'lent/' }));
    await assert.rejects(kv.increment('lent/sum'), { ...UNKNOWN, message: /permission denied/ });
    assert.equal(await versionOf('lent/sum'), 1);
  });

  for (const days of [-1, 1]) {
    test(`a write is applied exactly once when the client's clock is off by ${days} day`, async (t) => {
      const { relay, store, kv } = await relayed(t, servers, { auth: APP });
      const clock = { nowMs: () => systemClock.nowMs(), dateMs: () => Date.now() + days * DAY_MS };
      Object.assign(wireOf(store.client).calls, { requestIds: new RequestIdIssuer(clock) });
      // The member refuses the first session, and names a date that works.
      assert.deepEqual([await kv.increment(`app/date${days}`), relay.writes], [1, 2]);
      relay.loseNext();
      assert.deepEqual([await kv.increment(`app/date${days}`), relay.writes], [2, 2]);
    });
  }

  test('a write of the maximum request size can be retried', async (t) => {
    const plain = await connect({ endpoints: servers.endpoints, auth: APP });
    t.after(() => plain.close());
    withoutRequestIds(t, plain.client);
    // The user's name makes the command longer than the request, so the limit of the log decides.
    let fits = 1.5 * 2 ** 20;
    while (
      await putLargest(plain, fits).then(
        () => false,
        ({ code }: { code: string }) => code === 'request-too-large',
      )
    ) {
      fits -= 1;
    }
    const { relay, store } = await relayed(t, servers, { auth: APP });
    relay.loseNext();
    await putLargest(store, fits);
    await assert.rejects(putLargest(store, fits + 1), { code: 'request-too-large' });
    assert.equal(await versionOf('app/largest'), 2);
  });
});

test('a retried write returns its original result even if the store has since become full', async (t) => {
  const [servers, direct] = await sole(t, { 'quota-backend-bytes': String(2 ** 20) });
  const { relay, kv } = await relayed(t, servers);
  const fill = async (): Promise<never> => {
    for (let at = 0; ; at += 1) await direct.kv.put(`filling/${at}`, Buffer.alloc(100_000));
  };
  relay.loseNext(() => assert.rejects(fill(), { kind: 'no-space' }));
  const value = Buffer.alloc(200_000);
  assert.deepEqual([(await kv.put('a', value)).created, relay.writes], [true, 2]);
  await assert.rejects(kv.put('b', value), { kind: 'no-space' });
  relay.loseNext();
  assert.deepEqual([(await kv.delete('a')).deleted, relay.writes], [1, 2]);
});

test('a retried write is not applied if the cluster was restored from a backup after the first attempt', async (t) => {
  const [servers, direct] = await sole(t);
  const { relay, kv } = await relayed(t, servers, { keepAliveMs: 600_000 });
  const [member, file] = [servers.member(0), path.join(servers.folder, 'backup.db')];
  await kv.increment('sum');
  assert.equal((await quorate(['snapshot', 'save', file, '-e', member.address])).code, 0);
  relay.loseNext(async () => {
    await member.kill();
    member.wipe();
    const flags = ['name', 'data-dir', 'initial-cluster'].flatMap((flag) => [
      `--${flag}`,
      servers.flagsOf(0)[flag] ?? '',
    ]);
    assert.equal((await quorate(['snapshot', 'restore', file, ...flags])).err, '');
    member.start();
    await waitUntil(() => direct.kv.get('sum'), 'the restored member serves');
  });
  await assert.rejects(kv.increment('sum'), UNKNOWN);
  assert.deepEqual([relay.writes, await kv.increment('sum')], [2, 2]);
});

test('a merge that the leader rejects as too large is sent only once', async (t) => {
  const [servers, root] = await sole(t);
  const { relay, kv } = await relayed(t, servers);
  await root.kv.put(
    'wide',
    JSON.stringify(Object.fromEntries(Array.from({ length: 60_000 }, (_, at) => [`p${at}`, 0]))),
  );
  await assert.rejects(kv.merge('wide', { a: 1 }), { kind: 'invalid', message: /the merge is too large/ });
  assert.equal(relay.writes, 1);
});
