/** Logging in to the web page and out of it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { type ServedExecutor, UserExecutor } from '@quorate/member/serving';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { logoutRecordOf } from '../../src/auth/logouts.js';
import { QUORATE_VERSION } from '../../src/index.js';

test('a session has root permissions when authentication is disabled', async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_UI_NAME: 'production', QUORATE_UI_COLOR: 'red' } });
  assert.deepEqual(await page.call('session'), {
    version: QUORATE_VERSION,
    environment: { name: 'production', color: 'red' },
    member: 'debug',
    isAuthEnabled: false,
    isLoginNeeded: false,
    isRoot: true,
    isReadOnly: false,
    isPlayground: false,
    callsVersion: 3,
    offersSample: false,
  });
  assert.equal(await page.outcome('login', { name: 'root', password: 'any' }), '400 invalid-argument');
});

test('logging out invalidates the token, even if it is sent again with extra base64 padding', async (t) => {
  const { page } = await runPage(t, { users: { zoë: {} } });
  const anonymous = await page.call('session');
  assert.deepEqual([anonymous.isLoginNeeded, anonymous.isRoot, anonymous.member], [true, false, undefined]);
  assert.equal(await page.outcome('login', { name: 'zoë', password: 'wrong' }), '401 login-failed');
  const other = await page.logIn('zoë');
  const { token } = await page.call('login', { name: 'zoë', password: PASSWORD });
  const zoe = page.with({ authorization: `Bearer ${token}` });
  const { user, loginBy, isRoot } = await zoe.call('session');
  assert.deepEqual({ user, loginBy, isRoot }, { user: 'zoë', loginBy: 'password', isRoot: false });
  await zoe.call('logout');
  assert.equal((await zoe.call('session')).isLoginNeeded, true);
  assert.equal((await page.with({ authorization: `Bearer ${token}=` }).call('session')).isLoginNeeded, true);
  assert.equal((await other.call('session')).user, 'zoë');
});

test('a read-only page records a logout too, in a key that outlasts the token and that only root reaches', async (t) => {
  const { page, store } = await runPage(t, {
    env: { QUORATE_UI: 'read-only' },
    users: { anna: { 'a/': 'readwrite' } },
  });
  const anna = await page.logIn('anna');
  await anna.call('logout');
  assert.equal((await anna.call('session')).isLoginNeeded, true);

  const { keyValues } = await store.kv.range({ prefix: 'quorate/logouts/' });
  const lease = keyValues[0]?.lease ?? 0n;
  assert.ok((await store.leases.timeToLive(lease)).remainingSeconds > 3600);
  const rights = store.executor.rights();
  const author = { user: 'anna', revision: rights.auth.revision };
  assert.equal(rights.refusalOf(author, { kind: 'lease-revoke', lease }), 'permission-denied');
});

test('a logout outlasts the deletion of its key', async (t) => {
  const { page, store } = await runPage(t, { users: { anna: {} } });
  const [anna, other] = [await page.logIn('anna'), await page.logIn('anna')];
  await anna.call('logout');
  await store
    .txn()
    .do(op.delete({ prefix: 'quorate/' }))
    .commit();
  assert.equal((await anna.call('session')).isLoginNeeded, true);
  assert.equal((await other.call('session')).user, 'anna');
});

test("a user's lease with the id of a logout neither ends the login nor prevents the logout", async (t) => {
  const { page, store } = await runPage(t, { users: { anna: {} } });
  const { token } = await page.call('login', { name: 'anna', password: PASSWORD });
  const anna = page.with({ authorization: `Bearer ${token}` });
  const { lease } = logoutRecordOf(token);
  const executor = new UserExecutor(store.executor as ServedExecutor, { user: 'anna', revision: undefined });
  const operation = { kind: 'lease-grant', lease, ttlSeconds: 60, timeMs: 0 } as const;
  await new Promise((resolve) => executor.execute({ operation, limits: undefined }, resolve));
  await store.kv.put('later', '');
  assert.equal((await anna.call('session')).user, 'anna');

  await anna.call('logout');
  await store.leases.revoke(lease);
  assert.equal((await anna.call('session')).isLoginNeeded, true);
});
