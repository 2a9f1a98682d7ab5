/** The web page on a server's port: its files, its settings, and the server's limits. */
import assert from 'node:assert/strict';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import { addUsers, PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import { Callers } from '../../src/auth/callers.js';
import { parseConfig } from '../../src/index.js';
import { serverPage } from '../../src/ui/server-page.js';
import { listen, storeFor } from './support.js';

const HTML = { accept: 'text/html,application/xhtml+xml' };

function configOf(env: Record<string, string>): ReturnType<typeof parseConfig> {
  return parseConfig({
    flags: {},
    readFile: () => undefined,
    env: { SERVER_ADDRESS: 'localhost:1', SERVICE_DEBUG: 'true', ...env },
  });
}

test('a request for / redirects browsers to the web UI and returns 404 to other clients', async (t) => {
  const { page } = await runPage(t);
  for (const method of ['GET', 'HEAD']) {
    const browser = await page.with(HTML).fetch(method, '/');
    assert.deepEqual([browser.status, browser.headers.location], [302, '/ui/']);
  }
  assert.equal((await page.fetch('GET', '/ui')).headers.location, './ui/');
  for (const path of ['/', '/uix']) assert.equal((await page.with({ accept: '*/*' }).fetch('GET', path)).status, 404);
});

test('static files are served with the correct compression and caching headers', async (t) => {
  const { page } = await runPage(t);
  const { headers, body } = await page.fetch('GET', './?any');
  assert.match(
    String(headers['content-security-policy']),
    /^default-src 'none'; script-src 'self'; .*frame-ancestors 'none'$/,
  );
  assert.deepEqual([headers['cache-control'], headers['content-encoding']], ['no-cache', undefined]);
  for (const [accepted, encoding, unpack] of [
    ['gzip, deflate, br', 'br', brotliDecompressSync],
    ['br;q=0, gzip', 'gzip', gunzipSync],
  ] as const) {
    const response = await page.with({ 'accept-encoding': accepted }).open('GET', './');
    assert.deepEqual(
      [response.headers['content-encoding'], unpack(await buffer(response)).toString()],
      [encoding, body],
    );
  }
  const script = await page.fetch('HEAD', /src="([^"]+\.js)"/.exec(body)?.[1] ?? '');
  assert.match(
    `${script.status} ${script.headers['content-type']} ${script.headers['cache-control']}`,
    /^200 text\/javascript.*immutable$/,
  );
  for (const path of ['constructor', '..%2Fpackage.json']) assert.equal((await page.fetch('GET', path)).status, 404);
  assert.equal((await page.fetch('POST', './')).status, 405);
});

test('QUORATE_UI=off disables the web UI completely', async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_UI: 'off' } });
  for (const path of ['/', '/ui/']) assert.equal((await page.with(HTML).fetch('GET', path)).status, 404);
  assert.equal((await page.send('session')).status, 404);
});

test('QUORATE_UI_FRAME_ANCESTORS accepts only valid origins', async (t) => {
  const { page } = await runPage(t, {
    env: { QUORATE_UI_FRAME_ANCESTORS: 'https://a.example/, https://*.b.example:8443' },
  });
  const { headers } = await page.fetch('GET', './');
  assert.match(
    String(headers['content-security-policy']),
    /; frame-ancestors https:\/\/a\.example https:\/\/\*\.b\.example:8443$/,
  );
  for (const wrong of ['*', 'https://a.example;script-src', 'a.example']) {
    assert.equal(configOf({ QUORATE_UI_FRAME_ANCESTORS: wrong }).ok, false, wrong);
  }
});

test('the web UI is read-only by default if other machines can reach it without authentication', async (t) => {
  const store = storeFor(t);
  const isReadOnly = async (env: Record<string, string>, ...addresses: string[]): Promise<boolean> => {
    const parsed = configOf(env);
    assert.ok(parsed.ok);
    const users = { callers: new Callers(() => store.door.rights()) };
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
