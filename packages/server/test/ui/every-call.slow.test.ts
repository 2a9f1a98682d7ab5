/** Walks through every call of every table, so that a new call is covered without anybody remembering it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import { CALLS, TABLES } from '../../src/ui/tables.js';

const OPEN = ['session', 'login', 'logout'];
const NAMES = [...CALLS.keys()];
const WRITES = NAMES.filter((name) => CALLS.get(name)?.kind === 'write');

async function assertAll(page: PageClient, names: readonly string[], outcome: string, given = {}): Promise<void> {
  for (const name of names) assert.equal(await page.outcome(name, given), outcome, name);
}

test('every web UI endpoint except the session endpoints is marked as requiring a login', () => {
  assert.equal(TABLES.flatMap(Object.keys).length, CALLS.size);
  assert.deepEqual(
    NAMES.filter((name) => CALLS.get(name)?.needs === 'nobody'),
    OPEN,
  );
});

test('all web UI endpoints except the session endpoints require a valid login', async (t) => {
  const { page, store } = await runPage(t, { users: { former: { '': 'readwrite' }, anna: {} } });
  const former = await page.logIn('former');
  await store.auth.deleteUser('former');
  const basic = `Basic ${Buffer.from('root:correct horse battery').toString('base64')}`;
  const closed = NAMES.filter((name) => !OPEN.includes(name));
  for (const visitor of [
    page,
    former,
    page.with({ authorization: 'Bearer a.b' }),
    page.with({ authorization: basic }),
  ]) {
    await assertAll(visitor, closed, '401 login-needed');
  }
  const forRoot = NAMES.filter((name) => CALLS.get(name)?.needs === 'root');
  await assertAll(await page.logIn('anna'), forRoot, '403 permission-denied');
});

test('every web UI endpoint rejects cross-origin requests, even from origins that other APIs allow', async (t) => {
  const { page, address } = await runPage(t, { env: { QUORATE_HTTP_ORIGINS: '*' } });
  const own = page.with({ origin: `http://${address}` });
  assert.equal(await own.outcome('session'), '200');
  for (const headers of [
    { origin: 'https://other.example' },
    { origin: 'null' },
    { origin: 'http://127.0.0.1:1' },
    { 'sec-fetch-site': 'same-site' },
    { 'sec-fetch-site': 'cross-site' },
    { 'quorate-ui': '' },
  ]) {
    await assertAll(own.with(headers), NAMES, '403 foreign-origin');
  }
  await assertAll(page.with({ host: 'rebound.example', origin: 'http://rebound.example' }), NAMES, '421 foreign-host');
  const preflight = await page.with({ origin: 'https://other.example' }).fetch('OPTIONS', 'api/1/session');
  assert.deepEqual([preflight.status, preflight.headers['access-control-allow-origin']], [403, undefined]);
  assert.equal((await page.fetch('GET', 'api/1/session')).status, 405);
});

test('the web UI works behind a TLS-terminating proxy or under a configured host name', async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_HTTP_HOSTS: 'store.example' } });
  const proxied = page.with({ origin: 'https://public.example', 'sec-fetch-site': 'same-origin' });
  assert.equal(await proxied.outcome('session'), '200');
  assert.equal(await page.with({ host: 'store.example', origin: 'http://store.example' }).outcome('session'), '200');
});

test('a read-only web UI rejects every write, even from root', async (t) => {
  const { page } = await runPage(t, { env: { QUORATE_UI: 'read-only' }, users: {} });
  const root = await page.logIn('root');
  assert.equal((await root.call('session')).isReadOnly, true);
  await assertAll(root, WRITES, '403 read-only');
});

test('every web UI endpoint rejects unknown arguments and bodies that are not JSON objects', async (t) => {
  const { page } = await runPage(t);
  await assertAll(page, NAMES, '400 invalid-argument', { noSuchArgument: 1 });
  await assertAll(page, NAMES, '400 invalid-argument', 7);
  assert.equal((await page.fetch('POST', 'api/1/session', '{')).body.error.message, 'the body is not valid JSON');
  await assertAll(page, ['constructor', '__proto__', 'sample-data'], '404 unknown-call');
});
