/** Tests the loads and requests that the calls of a memo share, and the keys that it leaves. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { sleep } from './memo-setup.js';

const OPTIONS = { bytesMax: 2 ** 24 };
const HOUR_MS = 3_600_000;
const KEYS = Array.from({ length: 200 }, (_, at) => `key ${at}`);

test('a burst of hits loads nothing while the store keeps responding, and shares requests', async (t) => {
  const store = testStore();
  const memo = store.memo('m/', OPTIONS);
  await Promise.all(KEYS.map((key) => memo.get(key, () => 'cached')));
  assert.ok((await store.kv.put('end', '')).revision < 20);

  // The requests take their turns, and the last one ends long after the deadline.
  const [getMany, startMs] = [store.kv.getMany.bind(store.kv), store.clock.nowMs()];
  let requests = 0;
  t.mock.method(store.kv, 'getMany', (...given: Parameters<typeof getMany>) =>
    sleep(store, 300 * ++requests).then(() => getMany(...given)),
  );
  const getting = Promise.all(KEYS.map((key) => memo.get(key, () => 'loaded'))).then((values) => [
    new Set(values),
    store.clock.nowMs() - startMs > 2_000,
  ]);
  await store.clock.advance(10_000);
  assert.deepEqual([await getting, requests < 12], [[new Set(['cached']), true], true]);
});

test('a call gets only the error of its own load', async () => {
  const store = testStore();
  const memo = store.memo('m/', OPTIONS);
  let loads = 0;
  const load = async (): Promise<number> => {
    const own = ++loads;
    await sleep(store, 1_000);
    return own === 1 ? Promise.reject(new Error('aborted')) : own;
  };
  const ends = Promise.all([1, 2, 3].map(() => memo.get('a', load).catch(String)));
  await store.clock.advance(5_000);
  assert.deepEqual([await ends, loads], [['Error: aborted', 2, 2], 2]);
});

test('a call inside the load of its own key ends, and the calls of a slow load get its result', async () => {
  const store = testStore();
  const memo = store.memo('m/', OPTIONS);
  const nested = memo.get('a', () => memo.get('a', () => 'inner'));
  let loads = 0;
  const slow = Promise.all(
    [1, 2, 3, 4].map(() => memo.get('b', () => (++loads, sleep(store, 45_000)).then(() => 'slow'))),
  );
  await store.clock.advance(46_000);
  assert.deepEqual([await nested, await slow, loads], ['inner', ['slow', 'slow', 'slow', 'slow'], 2]);
});

test('clear() also stops a load that is stored between its generations', async (t) => {
  for (const turnsBefore of [0, 1, 2]) {
    const store = testStore();
    const [admin, web] = [store.memo('m/', OPTIONS), store.another().memo('m/', OPTIONS)];
    let finish: (() => void) | undefined;
    const slow = web.get('a', () => new Promise((resolve) => (finish = () => resolve('old'))));
    await store.clock.advance(10);
    const backend = Store.backendOf(store);
    const txn = backend.txn.bind(backend);
    const late = async (...given: Parameters<typeof txn>): ReturnType<typeof txn> => {
      finish?.();
      await slow;
      return await txn(...given);
    };
    t.mock.method(backend, 'txn').mock.mockImplementationOnce(late, turnsBefore);
    await admin.clear();
    assert.equal(await web.get('a', () => 'new'), 'new');
  }
});

test('a memo with ttlMs keeps its keys while it is written, and then leaves none', async () => {
  const store = testStore();
  const memo = store.memo('m/', { ...OPTIONS, ttlMs: 7 * HOUR_MS });
  let turn = 0;
  for (let step = 0; step < 20; step += 1) {
    await memo.get(`key ${step}`, () => step);
    await memo.delete('other');
    await store.clock.advance(6 * HOUR_MS);
    assert.equal(await memo.get(`key ${step}`, () => -1), step);
    const { version = 0 } = (await store.kv.get('m/#memo/turn')) ?? {};
    assert.ok(version >= Math.max(turn, 1));
    turn = version;
  }
  await store.clock.advance(38 * HOUR_MS);
  assert.equal((await store.kv.range({ prefix: 'm/' })).count, 0);
});

test('a load that may outlast the tombstone of a deletion is not stored', async () => {
  const store = testStore();
  const memo = store.memo('m/', { ...OPTIONS, ttlMs: 100 * HOUR_MS });
  const slow = memo.get('a', () =>
    memo
      .delete('a')
      .then(() => sleep(store, 13 * HOUR_MS))
      .then(() => 'old'),
  );
  await store.clock.advance(14 * HOUR_MS);
  assert.deepEqual([await slow, await memo.get('a', () => 'new')], ['old', 'new']);
});

test('the calls that wait for a slow load start another every 30 s, and return the first result', async () => {
  const store = testStore();
  const memo = store.memo<number>('m/', OPTIONS);
  let loads = 0;
  const load = () => {
    const own = ++loads;
    return sleep(store, 100_000).then(() => own);
  };
  const results = Promise.all(KEYS.map(() => memo.get('k', load)));
  await store.clock.advance(HOUR_MS);
  assert.deepEqual([new Set(await results), loads], [new Set([1]), 4]);
});

test('behind several hung loads, only the calls that started them keep waiting', async () => {
  const store = testStore();
  const memo = store.memo<number>('m/', OPTIONS);
  let [loads, waiting] = [0, 0];
  const load = () => (++loads <= 3 ? new Promise<number>(() => {}) : 10);
  for (let second = 0; second < 120; second += 1) {
    waiting += 1;
    void memo.get('k', load).then(() => (waiting -= 1));
    await store.clock.advance(1_000);
  }
  assert.deepEqual([waiting, loads], [3, 4]);
});

test('a load that began before clear() is not stored, although the generations have expired meanwhile', async () => {
  const store = testStore();
  const memo = store.memo<string>('m/', { ...OPTIONS, ttlMs: HOUR_MS });
  await memo.clear();
  await store.clock.advance(26 * HOUR_MS - 2_000);
  const old = memo.get('k', () => sleep(store, 20_000).then(() => 'old'));
  await store.clock.advance(10_000);
  await memo.clear();
  await store.clock.advance(20_000);
  assert.deepEqual([await old, await memo.get('k', () => 'new')], ['old', 'new']);
});

test('concurrent calls of clear() take a few transactions each', async (t) => {
  const store = testStore();
  const memo = store.memo('m/', OPTIONS);
  await memo.get('k', () => 'old');
  const txn = t.mock.method(Store.backendOf(store), 'txn');
  await Promise.all(KEYS.slice(0, 50).map(() => memo.clear()));
  assert.ok(txn.mock.callCount() <= 4 * 50, `${txn.mock.callCount()} transactions`);
  assert.equal(await memo.get('k', () => 'new'), 'new');
});

test('clear() does not count the generations that ended before it began', async () => {
  const store = testStore();
  const [admin, web] = [store.memo('m/', OPTIONS), store.another().memo('m/', OPTIONS)];
  await admin.clear();
  await web.clear();
  await web.get('k', () => 'old');
  await store.clock.advance(10);
  await admin.clear();
  assert.equal(await web.get('k', () => 'new'), 'new');
});
