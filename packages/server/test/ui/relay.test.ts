/** The server of `quorate ui`: its secret address, its credentials, and failover between members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePorts } from '@quorate/testkit';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { addUsers, runPage } from '@quorate/testkit/servers/page-calls';
import { type BaseCallContext, type PageCallContext, read, stream, write } from '../../src/ui/common/call.js';
import { relayTo } from './relay-setup.js';
import { listen, serveCalls } from './support.js';

const PUT = { 'test/put': write({}, (_, { store }: PageCallContext) => store.kv.put('k', 'v')) };

test('the relay uses its credentials only for same-origin requests to its secret URL', async (t) => {
  const { address, store } = await serveCalls(t, PUT);
  await addUsers(store);
  const page = await relayTo(t, [address], { credentials: { user: 'root', password: PASSWORD } });
  const { user, loginBy, endpoint } = await page.call('session');
  assert.deepEqual({ user, loginBy, endpoint }, { user: 'root', loginBy: 'host', endpoint: `http://${address}` });
  for (const base of ['/', '/ui/', `/${'0'.repeat(32)}/`]) {
    assert.equal((await page.fetch('POST', `${base}api/1/test/put`)).status, 403);
  }
  assert.equal(await page.with({ origin: 'http://127.0.0.1:1' }).outcome('test/put'), '403 foreign-origin');
  assert.equal(
    await page.with({ host: 'a.example', origin: 'http://a.example' }).outcome('test/put'),
    '421 foreign-host',
  );
  assert.equal(await page.outcome('%2e%2e%2fkey'), '404 unknown-call');
  assert.equal(store.executor.header.revision, 1);
  // Enabling authentication again replaces the key of the tokens.
  await store.auth.disable();
  await store.auth.enable();
  assert.equal((await page.call('test/put')).revision, 2);
});

test('a relay without credentials requires the user to log in', async (t) => {
  const { address } = await runPage(t, { users: { anna: {} } });
  const page = await relayTo(t, [address]);
  assert.equal((await page.call('session')).isLoginNeeded, true);
  assert.equal((await (await page.logIn('anna')).call('session')).loginBy, 'password');
});

test('a relay started with --read-only rejects writes without forwarding them', async (t) => {
  const page = await relayTo(t, [(await serveCalls(t, PUT)).address], { isReadOnly: true });
  assert.equal((await page.call('session')).isReadOnly, true);
  assert.equal(await page.outcome('test/put'), '403 read-only');
});

test('a relayed write skips members that are down, are starting, or have the web UI disabled', async (t) => {
  const down = `127.0.0.1:${(await freePorts(1))[0]}`;
  const starting = await serveCalls(t, PUT, { member: () => undefined });
  const off = await runPage(t, { env: { QUORATE_UI: 'off' } });
  const failing = [down, starting.address, off.address];
  const { message } = (await (await relayTo(t, failing)).send('session')).body.error;
  assert.match(message, /connection refused; .*is starting.*; .*QUORATE_UI is off/);
  const page = await relayTo(t, [...failing, (await serveCalls(t, PUT)).address]);
  assert.equal((await page.call('test/put')).revision, 2);
});

test('a read is retried after a lost response, but a write is not', async (t) => {
  const losing = await listen(t, ({ socket }) => socket.destroy());
  const { address, store } = await serveCalls(t, PUT);
  assert.equal(await (await relayTo(t, [losing, address])).outcome('session'), '200');
  assert.equal(await (await relayTo(t, [losing, address])).outcome('test/put'), '504 outcome-unknown');
  assert.equal(store.executor.header.revision, 1);
});

test('the relay forwards a stream, including its final error', async (t) => {
  const long = 'é'.repeat(200_000);
  const events = stream({}, async (_, { signal }: PageCallContext, send) => {
    await send(long);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
  });
  const { address, store } = await serveCalls(t, { 'test/events': events });
  const passed = await (await relayTo(t, [address])).stream('test/events');
  assert.equal(await passed.next(), long);
  await store.close();
  assert.equal((await passed.next()).error.code, 'stopped');
});

test("the playground's own endpoints work even when no member is running", async (t) => {
  const calls = { 'test/own': read({}, (_, { signal }: BaseCallContext) => ({ isOver: signal.aborted })) };
  const page = await relayTo(t, [], { calls, isPlayground: true });
  assert.equal((await page.call('session')).isPlayground, true);
  assert.deepEqual(await page.call('test/own'), { isOver: false });
  assert.equal(await page.outcome('logout'), '503 unavailable');
});
