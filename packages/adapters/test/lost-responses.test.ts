/**
 * Tests that the adapters repeat a write whose response is lost, as happens when the host of a shared directory dies.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Store, StoreError } from '@quorate/api';
import type { SessionData } from 'express-session';
import { RateLimitStore } from '../src/express-rate-limit.js';
import { SessionStore } from '../src/express-session.js';
import { KeyvStore } from '../src/keyv.js';
import { storeForUser } from './stores.js';

const LOST = new StoreError('unavailable', 'unknown', 'connection lost');
const SESSION = { cookie: { originalMaxAge: null } } as SessionData;

function lose(): never {
  throw LOST;
}

test('saving, extending and destroying a session each succeed even if the first request is lost', async (t) => {
  const store = storeForUser(t, 'sessions/');
  await store.kv.put('sessions/a', '{}');
  for (const call of ['put', 'delete'] as const) t.mock.method(store.kv, call, lose, { times: 1 });
  const sessions = new SessionStore(store);
  await promisify(sessions.set.bind(sessions))('a', SESSION);
  assert.equal((await store.kv.get('sessions/a'))?.value.toString(), JSON.stringify(SESSION));
  await store.clock.advance(3_600_000);
  t.mock.method(store.leases, 'keepAliveOnce', lose, { times: 1 });
  await promisify(sessions.touch.bind(sessions))('a', SESSION);
  assert.ok(((await store.kv.ttl('sessions/a')) ?? 0) >= 86_400_000);
  t.mock.method(store.kv, 'compareAndSet', lose, { times: 1 });
  await promisify(sessions.touch.bind(sessions))('a', { cookie: { originalMaxAge: 5 } });
  assert.equal((await store.kv.get('sessions/a'))?.version, 3);
  await promisify(sessions.destroy.bind(sessions))('a');
  assert.equal(await store.kv.get('sessions/a'), undefined);
});

test('a retried write does not restore a session destroyed after the first attempt', async (t) => {
  const store = storeForUser(t, 'sessions/');
  const [sessions, other] = [new SessionStore(store), new SessionStore(store)];
  const put = store.kv.put.bind(store.kv);
  const overtaken: typeof put = async (key, value) => {
    await put(key, value);
    await promisify(other.destroy.bind(other))('a');
    return lose();
  };
  t.mock.method(store.kv, 'put', overtaken, { times: 1 });
  const error = await promisify(sessions.set.bind(sessions))('a', SESSION).catch((thrown: unknown) => thrown);
  assert.deepEqual([await store.kv.get('sessions/a'), error], [undefined, LOST]);
});

test('a retried write is stored even if another process extends the session meanwhile', async (t) => {
  const store = storeForUser(t, 'sessions/');
  const sessions = new SessionStore(store);
  await store.kv.put('sessions/a', JSON.stringify({ ...SESSION, user: 'anna' }));
  const get = store.kv.get.bind(store.kv);
  const overtaken: typeof get = async (key) => {
    const found = await get(key);
    const other = new SessionStore(store);
    await promisify(other.touch.bind(other))('a', { cookie: { originalMaxAge: 5 } });
    return found;
  };
  t.mock.method(store.kv, 'put', lose, { times: 1 });
  t.mock.method(store.kv, 'get', overtaken, { times: 1 });
  await promisify(sessions.set.bind(sessions))('a', SESSION);
  assert.equal((await get('sessions/a'))?.value.toString(), JSON.stringify(SESSION));
});

test('the rate limiter counts a request once if the response is lost', async (t) => {
  const store = storeForUser(t, 'rate-limit/');
  const limiter = new RateLimitStore(store, { prefix: 'rate-limit/' });
  const backend = Store.backendOf(store);
  const txn = backend.txn.bind(backend);
  t.mock.method(backend, 'txn', (...given: Parameters<typeof txn>) => txn(...given).then(lose), { times: 1 });

  await assert.rejects(limiter.increment('a'), { kind: 'outcome-unknown' });
  assert.equal((await limiter.get('a'))?.totalHits, 1);
});

test('a write is retried at most once, and never after its deadline', async (t) => {
  const store = storeForUser(t, 'keyv/');
  const { mock } = t.mock.method(store.kv, 'put', lose);
  await assert.rejects(new KeyvStore(store).set('a', 'b'), LOST);
  assert.equal(mock.callCount(), 2);
  mock.mockImplementation(() => {
    throw new StoreError('timeout', 'unknown', 'no response');
  });
  await assert.rejects(new KeyvStore(store).set('a', 'b'), { code: 'timeout' });
  assert.equal(mock.callCount(), 3);
});
