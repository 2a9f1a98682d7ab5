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

test('connect() refuses options that would make it write in plain text', async () => {
  const [address, tls] = ['127.0.0.1:1', {}];
  await assert.rejects(connect(address, { tls }), { kind: 'invalid', message: /write https:\/\/127\.0\.0\.1:1$/ });
  await assert.rejects(connect(['https://127.0.0.1:2', `http://${address}`], { tls }), /"tls" would have no effect/);
  await assert.rejects(connect(`https://${address}`, { tls, timeout: 5 } as never), /no option 'timeout'/);
});
