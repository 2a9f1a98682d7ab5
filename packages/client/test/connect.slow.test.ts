/** Tests the forms of connect()'s arguments. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { connect as connectBrowser } from '../src/browser/index.js';
import { connect } from '../src/index.js';

test('connect() accepts options as its second argument and also works as an Array.map() callback', async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  t.after(() => servers.stop());
  const auth = { user: 'root', password: 'for-this-test' };
  await using admin = (await servers.endpoints.map(connect)[0]) ?? assert.fail();
  await admin.client.auth.addUser(auth.user, auth.password);
  await admin.client.auth.grantRole('root', 'root');
  await admin.client.auth.enable();

  await using store = await connect(servers.endpoints.join(), { auth });
  await using browser = await connectBrowser(servers.endpoints, { auth });
  await store.kv.put('a', 'b');
  assert.equal(String((await browser.kv.get('a'))?.value), 'b');
  await using split = await connect({ endpoints: servers.endpoints } as never, { auth });
  assert.equal(String((await split.kv.get('a'))?.value), 'b');
});

test('connect() ignores a second argument with an unknown option, and warns once', async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  t.after(() => servers.stop());
  const { mock } = t.mock.method(process, 'emitWarning', () => {});

  for (const attempt of [1, 2]) {
    await using store = await connect(servers.endpoints, { attempt, auth: 'of another library' } as never);
    await store.kv.put('a', 'b');
  }
  assert.equal(mock.callCount(), 1);
  assert.match(String(mock.calls[0]?.arguments[0]), /unknown option "attempt"; the options are .*tls, auth/);
});
