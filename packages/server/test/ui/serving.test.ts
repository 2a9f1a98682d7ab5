/** The web page on a server's port: its settings, and the server's limits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addUsers, PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import { Callers } from '../../src/auth/callers.js';
import { serverPage } from '../../src/ui/server-page.js';
import { configOf } from './serving-setup.js';
import { listen, storeFor } from './support.js';

const HTML = { accept: 'text/html,application/xhtml+xml' };

test('a request for / redirects browsers to the web UI and returns 404 to other clients', async (t) => {
  const { page } = await runPage(t);
  for (const method of ['GET', 'HEAD']) {
    const browser = await page.with(HTML).fetch(method, '/');
    assert.deepEqual([browser.status, browser.headers.location], [302, '/ui/']);
  }
  assert.equal((await page.fetch('GET', '/ui')).headers.location, './ui/');
  for (const path of ['/', '/uix']) assert.equal((await page.with({ accept: '*/*' }).fetch('GET', path)).status, 404);
});

test('QUORATE_UI=off disables the web UI completely', async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_UI: 'off' } });
  for (const path of ['/', '/ui/']) assert.equal((await page.with(HTML).fetch('GET', path)).status, 404);
  assert.equal((await page.send('session')).status, 404);
});

test('the web UI is read-only by default if other machines can reach it without authentication', async (t) => {
  const store = storeFor(t);
  const isReadOnly = async (env: Record<string, string>, ...addresses: string[]): Promise<boolean> => {
    const parsed = configOf(env);
    assert.ok(parsed.ok);
    const users = { callers: new Callers(() => store.executor.rights()) };
    const parts = {
      users,
      member: () => store,
      addresses,
      api: { advertisedAddresses: () => [] },
      onFault: assert.ifError,
    };
    const handler = serverPage({ ...parts, config: parsed.config });
    const address = await listen(t, (incoming, outgoing) => handler.handle(incoming, outgoing, ''));
    return (await new PageClient(`http://${address}/`).call('session')).isReadOnly;
  };
  assert.equal(await isReadOnly({}, 'localhost:1', '[::1]:1', '127.0.0.2:1'), false);
  assert.equal(await isReadOnly({}, 'localhost:1', ':1'), true);
  assert.equal(await isReadOnly({ QUORATE_UI: 'on' }, ':1'), false);
  await addUsers(store);
  assert.equal(await isReadOnly({}, ':1'), false);
});

test("web UI requests count towards the server's rate limit", async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_ADDRESS_REQUESTS_PER_SECOND: '1' } });
  let response = await page.send('session');
  while (response.status === 200) response = await page.send('session');
  assert.deepEqual([response.body.error.code, response.headers['retry-after']], ['too-many-requests', '1']);
});

test('failed logins are throttled', async (t) => {
  const { page } = await runPage(t, { users: {} });
  const attempt = (password: string): Promise<string> => page.outcome('login', { name: 'root', password });
  let outcome = await attempt('wrong');
  assert.equal(outcome, '401 login-failed');
  for (let guess = 0; outcome === '401 login-failed'; guess += 1) outcome = await attempt(`guess ${guess}`);
  assert.equal(outcome, '429 too-many-requests');
});
