/** Tests what our clients make of a member's denials, and of logins that are wrong or outdated. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Client, type ClientOptions, ClientStore, op, when } from '@quorate/client';
import { connect as connectInBrowser } from '@quorate/client/browser';
import { SERVICES } from '@quorate/proto';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { LEASE } from '@quorate/testkit/servers/permission-table';
import { type RunningEtcd, runEtcd } from '@quorate/testkit/servers/server';

function storeOf(
  t: TestContext,
  { address }: RunningEtcd,
  options: Partial<ClientOptions<string | (() => string | Promise<string>)>>,
): ClientStore {
  const store = new ClientStore(new Client({ endpoints: [address], ...options }));
  t.after(() => store.close());
  return store;
}

test('a permission error and its audit entry identify the denied keys', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  await setUpAuth(server);
  const store = storeOf(t, server, { auth: { user: 'outsider', password: PASSWORD } });
  const check = async (call: Promise<unknown>, keys: string, about: object): Promise<void> => {
    const message = `etcdserver: permission denied (user "outsider", ${keys})`;
    await assert.rejects(call, { code: 'permission-denied', etcdName: 'PermissionDenied', message });
    assert.deepEqual(server.entries.at(-1)?.about, about);
  };
  await check(store.kv.getMany(['a', 'b']), 'key "a", key "b"', { reads: [{ key: 'a' }, { key: 'b' }] });
  await check(store.kv.range({ from: 'a', to: 'x' }), 'keys from "a" to "x"', { key: 'a', rangeEnd: 'x' });
  await check(store.watch({ prefix: 'a/' }).batches().next(), 'prefix "a/"', { key: 'a/', rangeEnd: 'a0' });
  const guarded = store.kv.txn().when(when.absent('a')).do(op.put('b', 'secret')).commit();
  await check(guarded, 'key "a", key "b"', { success: [{ requestPut: { key: 'b' } }], reads: [{ key: 'a' }] });
  await assert.rejects(store.kv.getMany(Array.from({ length: 100 }, (_, at) => `${at}`)), /key "4", and 95 more\)$/);
  for (const [usual, odd] of [
    ['sale/', 'expiry/1'],
    ['app/eu/sale/', 'app/eu/sales/1'],
    ['sale:', 'mail:1'],
  ] as const) {
    const keys = [...Array.from({ length: 9 }, (_, at) => `${usual}${at}/stock`), odd];
    await assert.rejects(store.kv.getMany(keys), new RegExp(`key "${odd}", and 5 more`));
  }
  // An empty transaction names no key, so it needs no permission.
  assert.equal((await store.txn().commit()).succeeded, true);
});

test('the audit entry names the queue when a worker is denied access', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  await setUpAuth(server);
  const { client } = storeOf(t, server, { auth: { user: 'outsider', password: PASSWORD } });
  const stream = await client.stream(SERVICES['quoratepb.Queue'].Dispatch);
  await stream.send({ queue: 'mail' });
  await assert.rejects(stream.next(), { code: 'permission-denied' });
  assert.deepEqual(server.entries.find(({ call }) => call === 'Dispatch')?.about, { queue: 'mail' });
});

test("a request fails with the underlying cause when the client's password callback fails", async (t) => {
  const server = await runEtcd(t);
  await setUpAuth(server);
  for (const [password, message] of [
    [() => 'wrong', /authentication failed/],
    [() => Promise.reject(new Error('no vault')), /auth.password\(\) failed: no vault/],
    [() => Buffer.from(PASSWORD) as unknown as string, /must return a string, not object$/],
  ] as const) {
    await assert.rejects(storeOf(t, server, { auth: { user: 'root', password } }).kv.get('a'), message);
  }
});

test('existing clients log in automatically after authentication is enabled', async (t) => {
  const server = await runEtcd(t);
  const auth = { user: 'root', password: () => PASSWORD };
  const [renewing, saving] = [storeOf(t, server, { auth }), storeOf(t, server, { auth })];
  const page = await connectInBrowser({ endpoints: [server.address], auth });
  t.after(() => page.close());
  await Promise.all([renewing.kv.get('a'), saving.kv.get('a')]);
  await setUpAuth(server);
  assert.equal(await renewing.leases.keepAliveOnce(LEASE), 1000);
  assert.equal((await saving.client.maintenance.snapshot().next()).done, false);
  assert.equal(String((await page.kv.get('mine'))?.value), '0');
});
