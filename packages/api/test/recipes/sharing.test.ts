/** Tests that many callers at one store share their requests, and that a cache's current() reads no keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { BasicStore } from '@quorate/store/basic-store';
import { countWatches, times } from './sharing-setup.js';

test('all loops that follow one key share a watch, which ends with the last loop', async (t) => {
  await using store = testStore();
  const watches = countWatches(t, store);
  const count = store.value('count').json({ initial: 0 });
  const seen = times(200, () => [] as number[]);
  const loops = seen.map(async (values) => {
    for await (const value of count.follow()) if (values.push(value) === 4) break;
  });

  await store.clock.advance(10);
  for (const value of [1, 2]) await count.put(value);
  await store.clock.advance(10);
  assert.equal(watches(), 1);
  await count.put(3);
  await Promise.all(loops);
  for (const values of seen) assert.deepEqual(values, [0, 1, 2, 3]);
  assert.equal(watches(), 0);
});

test('a loop that stops reading does not keep a watch after its signal is aborted', async (t) => {
  await using store = testStore();
  const watches = countWatches(t, store);
  const stop = new AbortController();
  const values = store.value('a').text().follow({ signal: stop.signal });
  await values.next();
  await Promise.all([values.next(), store.kv.put('a', '1')]);
  assert.equal(watches(), 1);
  stop.abort();
  assert.equal(watches(), 0);
});

test("the parties of one store share the barrier's keys", async (t) => {
  await using store = testStore();
  const backend = BasicStore.backendOf(store);
  const [ranges, watches] = [t.mock.method(backend, 'range'), t.mock.method(backend, 'watch')];
  await Promise.all(times(300, () => store.barrier('start', { count: 300 })));
  assert.ok(ranges.mock.callCount() <= 3, `${ranges.mock.callCount()} reads`);
  assert.ok(watches.mock.callCount() <= 3, `${watches.mock.callCount()} watches`);
});

test('every party passes a barrier that the others leave at once', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    await using store = testStore({ seed, delayMs: 20 });
    const stores = [store, store.another()];
    let passed = 0;
    const parties = times(9, async (at) => {
      await (await stores[at % 2]?.barrier('start', { count: 9 }))?.release();
      passed += 1;
    });
    await store.clock.advance(2_000);
    assert.equal(passed, 9, `seed ${seed}`);
    await Promise.all(parties);
  }
});

test('a party that gives up no longer counts, and does not end the wait of the others', async () => {
  await using store = testStore();
  const early = assert.rejects(store.barrier('start', { count: 3, waitMs: 100 }), { kind: 'conflict' });
  let passed = 0;
  const arrive = () => store.barrier('start', { count: 3 }).then(() => (passed += 1));
  const parties = [arrive()];
  await Promise.all([early, store.clock.advance(300)]);
  parties.push(arrive());
  await store.clock.advance(100);
  assert.equal(passed, 0);
  await Promise.all([...parties, arrive()]);
});

test('concurrent locks of different names share their writes, and those of one name do not', async (t) => {
  await using store = testStore();
  const { mock } = t.mock.method(BasicStore.backendOf(store), 'txn');
  const held = await Promise.all(times(64, (at) => store.lock(`name-${at}`)));
  await Promise.all(held.map((lock) => lock.release()));
  assert.ok(mock.callCount() <= 16, `${mock.callCount()} transactions`);
  assert.equal((await store.kv.range({ prefix: 'name-' })).count, 0);

  const permits = await Promise.all(times(8, () => store.semaphore('one', { count: 8 })));
  assert.equal(new Set(permits.map(({ revision }) => revision)).size, 8);
});

test('locks whose names nest exclude their own holders only, when they share a revision', async () => {
  await using store = testStore();
  const names = ['first', 'a', 'a/b', 'a/b/c'];
  const other = store.another();
  const held = await Promise.all(names.map((name) => other.lock(name)));
  const got: string[] = [];
  const waiting = names.map((name) => store.lock(name, () => void got.push(name)));
  await store.clock.advance(100);

  for (const [at, lock] of held.entries()) {
    assert.deepEqual(got, names.slice(0, at));
    await Promise.all([lock.release(), waiting[at]]);
  }
});

test('a lock that cannot be written does not fail the locks that began with it', async () => {
  await using store = testStore();
  await Promise.all(times(3, (at) => store.lock(`warm-${at}`, () => {})));
  const [lease] = await store.leases.list();
  await store.leases.revoke(lease as bigint);
  await Promise.all(times(3, (at) => store.lock(`name-${at}`, () => {})));
});

test('a new loop does not wait for the backlog of a loop that is busy', async () => {
  await using store = testStore({ delayMs: 20 });
  const count = store.value('count').json({ initial: 0 });
  const within = async <Result>(forMs: number, work: Promise<Result>): Promise<Result | undefined> =>
    (
      await Promise.all([
        Promise.race([work, new Promise<undefined>((resolve) => store.clock.after(forMs, () => resolve(undefined)))]),
        store.clock.advance(forMs),
      ])
    )[0];
  const busy = count.follow();
  await within(100, busy.next());
  await within(200, Promise.all([busy.next(), count.put(1)]));
  for (let value = 2; value <= 100; value++) await within(100, count.put(value));

  const late = count.follow();
  assert.equal((await within(100, late.next()))?.value, 100);
  assert.equal((await within(200, Promise.all([late.next(), count.put(101)])))?.[0].value, 101);
});

test('a lock that a store has begun to release is free for its next call', async () => {
  await using store = testStore();
  const held = await Promise.all(['a', 'b', 'c'].map((name) => store.lock(name)));
  await store.lock('spare', () => {});
  for (const lock of held) void lock.release();
  await store.lock('c', { waitMs: 0 });
});

test('loops that begin while the others are busy share their watch', async (t) => {
  await using store = testStore();
  const watches = countWatches(t, store);
  const count = store.value('count').json({ initial: 0 });
  const loop = async (): Promise<void> => {
    for await (const _ of count.follow()) await new Promise<void>((resolve) => store.clock.after(90, resolve));
  };
  for (const _ of [1, 2]) void loop();
  await store.clock.advance(200);
  for (let value = 1; value <= 50; value++) {
    await store.clock.advance(50);
    void loop();
    await store.clock.advance(50);
    await count.put(value);
  }
  assert.equal(watches(), 1);
});
