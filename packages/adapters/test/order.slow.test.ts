/** Tests that the adapters keep the order of one key's calls, on a network that reorders requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { testStore } from '@quorate/member/test-store';
import type { SessionData } from 'express-session';
import { SessionStore } from '../src/express-session.js';
import { SessionStore as FastifyStore } from '../src/fastify-session.js';
import { KeyvStore } from '../src/keyv.js';
import { storageDriver } from '../src/unstorage.js';

const SEEDS = Array.from({ length: 20 }, (_, n) => n + 1);
const sessionOf = (cart: number, originalMaxAge: number | null = null) =>
  ({ cart, cookie: { originalMaxAge } }) as SessionData;

for (const version of [5, 6]) {
  test(`concurrent Keyv ${version} calls take effect in the order in which they were made`, async () => {
    for (const seed of SEEDS) {
      const store = testStore({ seed, delayMs: 20 });
      const cache = new KeyvStore(store);
      if (version === 6) Reflect.get(cache, 'capabilities');
      cache.on();

      const model = new Map<string, string>();
      const calls: (readonly [Promise<unknown>, unknown])[] = [];
      for (let n = 0; n < 30; n++) {
        const [key, choice] = [store.random() < 0.5 ? 'a' : 'b', store.random()];
        if (choice < 0.6) calls.push([cache.set(key, `${n}`), void model.set(key, `${n}`)]);
        else if (choice < 0.95) calls.push([cache.delete(key), model.delete(key)]);
        else calls.push([cache.clear(), model.clear()]);
        if (n % 7 === 0) await store.clock.advance(15);
      }
      for (const key of 'ab') calls.push([cache.get(key), model.get(key)]);

      await store.clock.advance(5_000);
      for (const [result, expected] of calls) assert.equal(await result, expected, `seed ${seed}`);
      for (const key of 'ab') {
        assert.equal((await Promise.all([cache.get(key), store.clock.advance(100)]))[0], model.get(key));
      }
    }
  });
}

test('the last write wins in the session and unstorage adapters', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed, delayMs: 20 });
    const [express, fastify, driver] = [new SessionStore(store), new FastifyStore(store), storageDriver(store)];
    fastify.set('f', sessionOf(0), assert.ifError);
    for (const cart of [1, 2, 3]) {
      express.set('e', sessionOf(cart), assert.ifError);
      express.touch('e', sessionOf(0, cart), assert.ifError);
      fastify.compareAndSet('f', 'f', sessionOf(cart), assert.ifError);
      void driver.setItem('u', `${cart}`);
    }

    const reads = [promisify(express.get.bind(express))('e'), promisify(fastify.get.bind(fastify))('f')];
    const all = Promise.all([...reads, driver.getKeys().then(([key = '']) => driver.getItem(key))]);
    await store.clock.advance(5_000);
    assert.deepEqual(await all, [sessionOf(3, 3), sessionOf(3), '3']);
  }
});

test('64 concurrent writes to the same key are combined into two requests', async () => {
  const store = testStore();
  const [driver, other] = [storageDriver(store), store.another()];
  await driver.getItem('a');
  const writes = Array.from({ length: 64 }, (_, n) => driver.setItem('a', `${n}`));
  await Promise.all([store.close(), ...writes]);

  const found = await other.kv.get('unstorage/a');
  assert.deepEqual([String(found?.value), found?.version], ['63', 2]);
});

test('an oversized value causes one warning that names its key, and does not fail other writes', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const cache = new KeyvStore(testStore());
  const large = 'x'.repeat(1_700_000);
  const writes = Promise.allSettled(['1', '2', large, large].map((value) => cache.set('page', value)));

  assert.equal(await cache.get('page'), undefined);
  assert.equal((await writes).map(({ status }) => status).join(), 'fulfilled,fulfilled,fulfilled,rejected');
  assert.equal(await cache.get('page'), undefined);
  assert.equal(mock.callCount(), 1);
  assert.match(String(mock.calls[0]?.arguments[0]), /^a value is too large/);
});

test('a deletion before an oversized value reports the entry that it has deleted', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const cache = new KeyvStore(testStore());
  const calls = [cache.set('k', 'a'), cache.set('k', 'b'), cache.delete('k'), cache.set('k', 'x'.repeat(1_700_000))];
  assert.deepEqual((await Promise.allSettled(calls))[2], { status: 'fulfilled', value: true });
  const again = [cache.delete('k'), cache.delete('k'), cache.set('k', 'x'.repeat(1_700_000))];
  assert.deepEqual((await Promise.allSettled(again))[1], { status: 'fulfilled', value: false });
});

test("a queued call's deadline starts when the call is made", async (t) => {
  const store = testStore();
  Object.defineProperty(store, 'defaultDeadlineMs', { value: 1_000 });
  t.mock.method(store.kv, 'put', () => new Promise((resolve) => store.clock.after(2_000, () => resolve({}))));
  const cache = new KeyvStore(store);
  void cache.set('a', '1');

  const calls = [cache.set('a', '2'), cache.get('a'), cache.clear()];
  await Promise.all([...calls.map((call) => assert.rejects(call, { code: 'timeout' })), store.clock.advance(1_000)]);
});

test('concurrent clears take one round trip together, after the earlier writes', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed, delayMs: 20 });
    const driver = storageDriver(store);
    const calls = [driver.setItem('9:a', '1'), ...Array.from({ length: 10 }, (_, n) => driver.clear(`${n}:`))];

    await Promise.all(calls);
    assert.ok(store.clock.nowMs() <= 80, `${store.clock.nowMs()} ms`);
    assert.deepEqual(await driver.getKeys(), []);
  }
});

test('reads and unrelated writes between clears do not make the clears wait for each other', async () => {
  const store = testStore({ delayMs: 20 });
  const driver = storageDriver(store);
  const calls = SEEDS.flatMap((n) => [driver.clear('a:'), driver.getItem(`a:${n}`), driver.setItem(`b:${n}`, '1')]);

  await Promise.all(calls);
  assert.ok(store.clock.nowMs() <= 80, `${store.clock.nowMs()} ms`);
});

test('writes and clears of nested prefixes take effect in order', async () => {
  const keys = ['a:a:a', 'a:b:a', 'b:a:a'];
  for (let seed = 1; seed <= 100; seed++) {
    const store = testStore({ seed, delayMs: 20 });
    const [driver, model] = [storageDriver(store), new Map<string, string>()];
    const draw = (): number => Math.floor(store.random() * 3);
    for (let n = 0; n < 8; n++) {
      const key = keys[draw()] ?? '';
      const prefix = key.slice(0, 2 * draw());
      if (draw() === 0) {
        void driver.clear(prefix);
        for (const other of keys) if (other.startsWith(prefix)) model.delete(other);
      } else {
        void driver.setItem(key, `${n}`);
        model.set(key, `${n}`);
      }
    }

    const expected = keys.map((key) => model.get(key) ?? null);
    const read = () => Promise.all(keys.map((key) => driver.getItem(key)));
    assert.deepEqual(await read(), expected, `seed ${seed}`);
    await store.clock.advance(5_000);
    assert.deepEqual(await read(), expected, `seed ${seed}`);
  }
});

test("close() waits for a new adapter's first calls", async () => {
  const store = testStore({ delayMs: 5 });
  const driver = storageDriver(store);
  const calls = [driver.setItem('a', '1'), driver.setItem('a', '2'), driver.getItem('a'), store.close()];
  assert.equal((await Promise.all(calls))[2], '2');
});

test('clear() works through a Proxy of the store', async () => {
  const driver = storageDriver(new Proxy(testStore(), {}));
  await Promise.all([driver.setItem('a', '1'), driver.setItem('a', '2'), driver.clear('')]);
  assert.deepEqual(await driver.getKeys(), []);
});

test('close() does not wait for later writes to a hot key', async () => {
  const store = testStore({ delayMs: 5 });
  const driver = storageDriver(store);
  const write = async (): Promise<never> => {
    for (;;) await driver.setItem('a', '1');
  };
  const writers = Promise.allSettled([write(), write(), write()]);
  await driver.setItem('a', '1');

  await store.close({ timeoutMs: 1_000 });
  assert.ok(store.clock.nowMs() < 100, `${store.clock.nowMs()} ms`);
  await writers;
});

/** The calls for one session that are pending at close(), and how many milliseconds close() may then take. */
const PENDING_CALLS: readonly (readonly [readonly ('touch' | 'destroy')[], number])[] = [
  [['touch'], 2_000],
  [['touch', 'touch'], 2_000],
  [['destroy'], 15_000],
  [['touch', 'destroy'], 15_000],
];

for (const [calls, expectedMs] of PENDING_CALLS) {
  test(`in an outage, close({ timeoutMs: 15_000 }) waits ${expectedMs} ms for ${calls.join(' and ')}`, async (t) => {
    const store = testStore();
    const sessions = new SessionStore(store);
    for (const method of ['get', 'delete'] as const) t.mock.method(store.kv, method, () => new Promise(() => {}));
    for (const call of calls) {
      if (call === 'touch') sessions.touch('a', sessionOf(1), () => {});
      else sessions.destroy('a', () => {});
    }

    const begunMs = store.clock.nowMs();
    const tookMs = store.close({ timeoutMs: 15_000 }).then(() => store.clock.nowMs() - begunMs);
    await store.clock.advance(20_000);
    assert.equal(await tookMs, expectedMs);
  });
}

for (const fault of ['crash', 'pause'] as const) {
  test(`a test store with waiting writes closes after ${fault}()`, async () => {
    const store = testStore();
    const driver = storageDriver(store);
    await driver.setItem('a', '1');
    store[fault]();
    void Promise.allSettled([driver.setItem('a', '2'), driver.setItem('a', '3')]);

    await store.close({ timeoutMs: 5_000 });
    await assert.rejects(store.kv.get('a'), /closed/);
  });
}

test('close() waits for the queued writes of an adapter that has a Proxy of the store', async () => {
  const store = testStore();
  const driver = storageDriver(new Proxy(store, {}));
  const writes = [driver.setItem('a', '1'), driver.clear(''), driver.setItem('b', '2'), driver.setItem('b', '3')];
  await Promise.all([...writes, store.close()]);

  const other = storageDriver(store.another());
  assert.deepEqual([await other.getKeys(), await other.getItem('b')], [['b'], '3']);
});

test("a transaction that reads through an adapter is not blamed for another caller's queued write", async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const store = testStore({ delayMs: 20 });
  const driver = storageDriver(store);
  const calls: Promise<unknown>[] = [driver.setItem('a', '1')];

  await new Promise<void>((hasRead) => {
    const read = async (): Promise<void> => {
      await Promise.all([driver.getItem('a'), Promise.resolve(hasRead())]);
    };
    calls.push(store.transact(read));
  });
  await Promise.all([...calls, driver.setItem('a', '2')]);

  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [],
  );
});

test('close() waits for writes that reach the adapter while it releases a lock', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed, delayMs: 10 });
    const driver = storageDriver(store);
    await store.lock('lock');

    const closed = store.close();
    await setImmediate();
    await Promise.all([driver.setItem('a', '1'), driver.clear(''), driver.setItem('a', '2'), closed]);

    assert.equal(await storageDriver(store.another()).getItem('a'), '2');
  }
});

test("a session's read waits for earlier changes, but not for renewals", async (t) => {
  const store = testStore({ delayMs: 20 });
  const sessions = new SessionStore(store);
  const [get, set] = [promisify(sessions.get.bind(sessions)), promisify(sessions.set.bind(sessions))];
  await set('a', sessionOf(1));

  const compareAndSet = store.kv.compareAndSet.bind(store.kv);
  let renewals = 0;
  t.mock.method(store.kv, 'compareAndSet', async (...given: Parameters<typeof compareAndSet>) => {
    await new Promise<void>((resolve) => void store.clock.after(90, resolve));
    renewals += 1;
    return await compareAndSet(...given);
  });

  for (const _ of [1, 2]) {
    sessions.touch('a', sessionOf(0), assert.ifError);
    const before = renewals;
    assert.deepEqual([await get('a'), renewals], [sessionOf(1), before]);
  }

  void set('a', sessionOf(2));
  sessions.touch('a', sessionOf(0), assert.ifError);
  assert.deepEqual(await get('a'), sessionOf(2));
});

test('reads that are called together during a renewal share a request', async (t) => {
  const store = testStore({ delayMs: 20 });
  const sessions = new SessionStore(store);
  await promisify(sessions.set.bind(sessions))('a', sessionOf(1));
  const { mock } = t.mock.method(store.kv, 'get');

  sessions.touch('a', sessionOf(0), assert.ifError);
  await Promise.all(SEEDS.map(() => promisify(sessions.get.bind(sessions))('a')));

  assert.equal(mock.callCount(), 2, "the renewal's read, and one for all callers");
});

test('reads that arrive during a renewal and another read share the next request', async (t) => {
  const store = testStore({ delayMs: 20 });
  const sessions = new SessionStore(store);
  await promisify(sessions.set.bind(sessions))('a', sessionOf(1));
  const { mock } = t.mock.method(store.kv, 'get');

  sessions.touch('a', sessionOf(0), assert.ifError);
  const reads: Promise<unknown>[] = [];
  for (const _ of SEEDS) {
    reads.push(promisify(sessions.get.bind(sessions))('a'));
    for (let turn = 0; turn < 3; turn += 1) await Promise.resolve();
  }

  for (const found of await Promise.all(reads)) assert.deepEqual(found, sessionOf(1));
  assert.equal(mock.callCount(), 3, "the renewal's read, the first caller's, and one for all others");
});

test('the reads of a hot session share requests, even if they arrive apart', async (t) => {
  const store = testStore({ delayMs: 20 });
  const sessions = new SessionStore(store);
  await promisify(sessions.set.bind(sessions))('a', sessionOf(1));
  const { mock } = t.mock.method(store.kv, 'get');

  for (let caller = 0; caller < 64; caller += 1) sessions.touch('a', sessionOf(0), assert.ifError);
  const reads: Promise<unknown>[] = [];
  for (let caller = 0; caller < 64; caller += 1) {
    reads.push(promisify(sessions.get.bind(sessions))('a'));
    for (const _ of [1, 2, 3]) await Promise.resolve();
  }

  for (const found of await Promise.all(reads)) assert.deepEqual(found, sessionOf(1));
  assert.equal(mock.callCount(), 3, 'the reads of two renewals, and one for all callers');
});

test('reads see all earlier changes of a session among its renewals', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed, delayMs: 20 });
    const sessions = new SessionStore(store);
    const reads: Promise<void>[] = [];
    for (let cart = 1; cart <= 20; cart++) {
      sessions.set('a', sessionOf(cart), assert.ifError);
      for (const _ of [1, 2, 3]) {
        if (store.random() < 0.7) sessions.touch('a', sessionOf(0), assert.ifError);
        const read = promisify(sessions.get.bind(sessions))('a');
        reads.push(read.then((found) => assert.ok(Number(Reflect.get(found ?? {}, 'cart')) >= cart, `seed ${seed}`)));
        await store.clock.advance(store.random() * 40);
      }
    }
    await Promise.all(reads);
  }
});

const of = (generation: string, cart: number) => ({ ...sessionOf(cart), __fastifySessionMetadata: { generation } });

test("Fastify's saves of one generation are merged, and those of an ended generation fail", async () => {
  const store = testStore({ delayMs: 20 });
  const sessions = new FastifyStore(store);
  const save = (expected: string, session: SessionData): Promise<unknown> =>
    new Promise((resolve) => sessions.compareAndSet('a', expected, session, (error) => resolve(error === null)));
  await promisify(sessions.set.bind(sessions))('a', of('old', 0));

  const merged = SEEDS.map((cart) => save('old', of('old', cart)));
  const later = [save('old', of('new', 21)), save('old', of('old', 22)), save('new', of('new', 23))];
  const stale = [save('old', of('old', 24)), save('old', of('old', 25))];

  assert.ok((await Promise.all(merged)).every(Boolean));
  assert.deepEqual(await Promise.all([...later, ...stale]), [true, false, true, false, false]);
  const found = await store.kv.get('sessions/a');
  assert.deepEqual([JSON.parse(String(found?.value)), found?.version], [of('new', 23), 5]);
});

test('a Fastify save that is no JSON does not fail the saves that it would replace', async () => {
  const sessions = new FastifyStore(testStore({ delayMs: 20 }));
  const save = (session: SessionData): Promise<unknown> =>
    new Promise((resolve) => sessions.compareAndSet('a', 'old', session, (error) => resolve(error === null)));
  await promisify(sessions.set.bind(sessions))('a', of('old', 0));

  const saves = [of('old', 1), of('old', 2), { ...of('old', 3), id: 7n }].map(save);
  assert.deepEqual(await Promise.all(saves), [true, true, false]);
  assert.deepEqual(await promisify(sessions.get.bind(sessions))('a'), of('old', 2));
});
