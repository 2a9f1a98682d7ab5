/**
 * Tests both session stores, with the real libraries' types, and @fastify/session itself. The guide's example runs
 * express-session.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { promisify } from 'node:util';
import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import { Store } from '@quorate/api';
import session, { type SessionData } from 'express-session';
import fastify from 'fastify';
import { SessionStore } from '../src/express-session.js';
import { SessionStore as FastifySessionStore } from '../src/fastify-session.js';
import { storeForUser, testAtBoth } from './stores.js';

const HOUR_MS = 3_600_000;

function sessionOf(user: string, lastsMs?: number): SessionData {
  const expires = lastsMs === undefined ? null : new Date(Date.now() + lastsMs);
  return { cookie: { originalMaxAge: lastsMs ?? null, expires }, user } as SessionData;
}

function promised(store: SessionStore) {
  const get = promisify(store.get.bind(store));
  return {
    user: async (id: string) => ((await get(id)) as { user?: string } | null)?.user,
    set: promisify(store.set.bind(store)),
    touch: promisify(store.touch.bind(store)),
    destroy: promisify(store.destroy.bind(store)),
    all: promisify(store.all.bind(store)),
    length: promisify(store.length.bind(store)),
    clear: promisify(store.clear.bind(store)),
  };
}

test('a session expires with its cookie, or after ttlMs if the cookie has no expiry', async (t) => {
  const store = storeForUser(t, 'sessions/');
  const sessions = promised(new SessionStore(store, { ttlMs: 20_000 }));
  await sessions.set('short', sessionOf('ada', 10_000));
  await sessions.set('open', sessionOf('bob'));
  await sessions.set('over', sessionOf('cy', -1));
  assert.deepEqual(Object.keys((await sessions.all()) ?? {}), ['open', 'short']);
  await store.clock.advance(12_000);
  assert.deepEqual([await sessions.user('short'), await sessions.user('open')], [undefined, 'bob']);
  await store.clock.advance(10_000);
  assert.equal(await sessions.length(), 0);
});

test("touch() extends a session without undoing another request's change or destroy()", async (t) => {
  const store = storeForUser(t, 'sessions/');
  const sessions = promised(new SessionStore(store));
  await sessions.set('a', sessionOf('changed', 10_000));
  await sessions.touch('a', sessionOf('stale', HOUR_MS));
  await store.clock.advance(20_000);
  assert.equal(await sessions.user('a'), 'changed');
  await Promise.all([sessions.touch('a', sessionOf('stale', HOUR_MS)), sessions.destroy('a')]);
  assert.equal(await sessions.user('a'), undefined);
});

test("clear() deletes only the keys under the session store's prefix", async (t) => {
  const store = storeForUser(t, 'app/');
  const [one, two] = ['app/1/', 'app/2/'].map((prefix) =>
    promised(new SessionStore(Promise.resolve(store), { prefix })),
  );
  assert.ok(one && two);
  await Promise.all([one.set('a', sessionOf('ada')), two.set('a', sessionOf('bob'))]);
  await one.clear();
  assert.deepEqual([await one.user('a'), await two.user('a')], [undefined, 'bob']);
});

test('the SessionStore constructor throws if the store or an option is invalid', async (t) => {
  const store = storeForUser(t, 'app/');
  assert.throws(
    () => new SessionStore({ client: store } as never),
    /store is .*; expected a store returned by open\(\) or connect\(\)/,
  );
  assert.throws(() => new SessionStore(store, { prefix: '' }), /prefix is .*non-empty/);
  assert.throws(() => new SessionStore(store, { ttl: 5 } as never), /has no option "?'?ttl/);
  await assert.rejects(promised(new SessionStore(store)).user('a'), { kind: 'denied' });
});

test('a failure without a callback emits a warning instead of crashing the process', async (t) => {
  const warned = once(process, 'warning');
  new SessionStore(storeForUser(t, 'app/')).destroy('a');
  assert.match(String(await warned), /the session store failed: .*permission/);
});

testAtBoth('@fastify/session keeps a session, and a slow request cannot undo a logout', async (store, t) => {
  const app = fastify();
  t.after(() => app.close());
  await app.register(fastifyCookie);
  await app.register(fastifySession, {
    store: new FastifySessionStore(store),
    secret: 's'.repeat(32),
    cookie: { secure: false },
  });
  let meanwhile: (() => Promise<unknown>) | undefined;
  // oxlint-disable-next-line no-async-endpoint-handlers -- the rule is for Express, and this is Fastify
  app.get('/', async (request) => {
    await meanwhile?.();
    const session = request.session as { visits?: number };
    session.visits = (session.visits ?? 0) + 1;
    return session.visits;
  });
  app.get('/logout', (request) => request.session.destroy().then(() => 'bye'));

  const cookies = Object.fromEntries((await app.inject('/')).cookies.map(({ name, value }) => [name, value]));
  assert.equal((await app.inject({ url: '/', cookies })).body, '2');
  assert.equal((await app.inject({ url: '/', cookies })).body, '3');
  meanwhile = () => app.inject({ url: '/logout', cookies });
  await app.inject({ url: '/', cookies });
  assert.equal((await store.kv.range({ prefix: 'sessions/' })).count, 0);
});

test('a slow request does not bring back a session that ended in the meantime', async (t) => {
  const store = storeForUser(t, 'sessions/');
  const adapter = new SessionStore(store);
  const sessions = promised(adapter);
  const load = async (id: string): Promise<SessionData> =>
    (await promisify(adapter.load.bind(adapter))(id)) as SessionData;
  for (const id of ['kept', 'destroyed']) await sessions.set(id, sessionOf('ada', HOUR_MS));
  await sessions.set('expired', sessionOf('ada', 10_000));
  const loaded = new Map<string, SessionData>();
  for (const id of ['kept', 'destroyed', 'expired']) loaded.set(id, await load(id));
  const early = Object.defineProperty(sessionOf('ada'), 'id', { value: 'early' });
  await sessions.set('early', early);
  loaded.set('early', early);

  for (const id of ['destroyed', 'early']) await sessions.destroy(id);
  await store.clock.advance(12_000);
  for (const [id, data] of loaded) await sessions.set(id, Object.assign(data, sessionOf('bob', HOUR_MS)));
  await sessions.set('copy', loaded.get('destroyed') as SessionData);
  assert.deepEqual(Object.keys((await sessions.all()) ?? {}), ['copy', 'kept']);
  assert.equal(await sessions.user('kept'), 'bob');
});

test('all() returns the stored sessions and warns about keys that contain invalid JSON', async (t) => {
  const store = storeForUser(t, 'sessions/');
  const sessions = promised(new SessionStore(store));
  const warn = t.mock.method(process, 'emitWarning', () => {});
  await sessions.set('far', sessionOf('ada', Date.UTC(9999, 0) - Date.now()));
  await store.kv.put('sessions/bad', '{');
  assert.deepEqual([Object.keys((await sessions.all()) ?? {}), warn.mock.callCount()], [['far'], 1]);
});

testAtBoth(
  'touch() writes nothing unless the cookie has changed or the store is etcd, and revives no session',
  async (store, t) => {
    const version = t.name.endsWith('on etcd') ? 2 : 1;
    const adapter = new SessionStore(store);
    const sessions = promised(adapter);
    await sessions.set('a', sessionOf('ada', HOUR_MS));
    const loaded = (await promisify(adapter.load.bind(adapter))('a')) as SessionData;
    const versionOf = async () => (await store.kv.get('sessions/a'))?.version;

    await sessions.touch('a', sessionOf('ada', HOUR_MS));
    assert.equal(await versionOf(), version);
    await sessions.touch('a', sessionOf('ada', 2 * HOUR_MS));
    assert.deepEqual([await versionOf(), ((await store.kv.ttl('sessions/a')) ?? 0) > HOUR_MS], [version + 1, true]);

    await sessions.destroy('a');
    await sessions.touch('a', loaded);
    assert.equal(await versionOf(), undefined);
  },
);

test('a session that is only touched outlives its stored cookie, and can still be saved', async (t) => {
  const store = storeForUser(t, 'sessions/');
  t.mock.timers.enable({ apis: ['Date'] });
  const adapter = new SessionStore(store);
  const sessions = promised(adapter);
  const load = async () => (await promisify(adapter.load.bind(adapter))('a')) as SessionData & { touch(): void };
  await sessions.set('a', { ...sessionOf('ada'), cookie: Object.assign(new session.Cookie(), { maxAge: HOUR_MS }) });
  const { mock } = t.mock.method(store.kv, 'get');
  const lookups = t.mock.method(Store.backendOf(store).leases, 'timeToLive').mock;
  const pass = async (hours: number): Promise<void> => {
    t.mock.timers.tick(hours * HOUR_MS);
    await store.clock.advance(hours * HOUR_MS);
  };

  for (const _ of [1, 2, 3]) {
    await pass(0.125);
    const loaded = await load();
    loaded.touch();
    await sessions.touch('a', loaded);
  }
  await sessions.all();
  assert.deepEqual([mock.callCount(), lookups.callCount(), (await store.kv.get('sessions/a'))?.version], [3, 1, 1]);

  // A save without a touch, as on a WebSocket, must not go back to the stored expiry.
  await sessions.set('a', Object.assign(await load(), { theme: 'dark' }));
  assert.equal(Math.round(((await store.kv.ttl('sessions/a')) ?? 0) / 60_000), 60);

  await pass(0.75);
  assert.equal(Math.round(((await load()).cookie.maxAge ?? 0) / 60_000), 15);
  await sessions.set('a', await load());
  assert.equal(await sessions.user('a'), 'ada');
});

test('@fastify/session extends an unchanged session without rewriting it', async (t) => {
  const store = storeForUser(t, 'sessions/');
  t.mock.timers.enable({ apis: ['Date'] });
  const app = fastify();
  t.after(() => app.close());
  await app.register(fastifyCookie);
  const cookie = { secure: false, maxAge: HOUR_MS };
  await app.register(fastifySession, { store: new FastifySessionStore(store), secret: 's'.repeat(32), cookie });
  app.get('/', (request) => ((request.session as { since?: number }).since ??= Date.now()));

  const cookies = Object.fromEntries((await app.inject('/')).cookies.map(({ name, value }) => [name, value]));
  const versions = [];
  for (const hours of [0.2, 0.2, 0.9, 0.2, 0.4]) {
    t.mock.timers.tick(hours * HOUR_MS);
    await store.clock.advance(hours * HOUR_MS);
    assert.equal((await app.inject({ url: '/', cookies })).body, '0');
    versions.push(...(await store.kv.range({ prefix: 'sessions/' })).keyValues.map(({ version }) => version));
  }
  assert.deepEqual(versions, [1, 1, 2, 2, 3]);
});

testAtBoth('a granted lease that outlasts its session, as after a restart, does not extend it', async (store) => {
  const { id: lease } = await store.leases.grant({ ttlMs: HOUR_MS, keepAlive: false });
  const json = JSON.stringify({ cookie: { originalMaxAge: HOUR_MS, expires: new Date(Date.now() - 1) } });
  await store.kv.put('sessions/a', json, { lease });
  const adapter = new FastifySessionStore(store);
  assert.equal(JSON.stringify(await promisify(adapter.get.bind(adapter))('a')), json);
});
