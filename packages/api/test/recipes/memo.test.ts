/** Tests store.memo() with several processes, an unreliable network, and a store that is down or full. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { BasicStore } from '@quorate/store/basic-store';
import { z } from 'zod';
import { testStoreIn } from '../local-stores.js';
import { OPTIONS, sleep } from './memo-setup.js';

async function fill(store: TestStore): Promise<void> {
  const refused = async (): Promise<never> => {
    for (let n = 0; ; n += 1) await store.kv.put(`filler/${n}`, 'x'.repeat(5_000));
  };
  await assert.rejects(refused, { kind: 'no-space' });
}

test('a load is not stored after the tombstone of its deletion was evicted', async () => {
  const memo = testStore().memo('m/', OPTIONS);
  await memo.get('a', async () => {
    await memo.delete('a');
    for (const key of 'bcd') await memo.get(key, () => 'x'.repeat(6_000));
    return 'old';
  });
  assert.equal(await memo.get('a', () => 'new'), 'new');
});

test('a memo that gets only hits yields to other data, and warns once', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const store = testStore({ quotaBytes: 1_000_000 });
  for (let n = 0; n < 20; n += 1) await store.memo('m/', { bytesMax: 2 ** 30 }).get(`${n}`, () => 'x'.repeat(10_000));

  const reader = store.another().memo('m/', { bytesMax: 2 ** 30 });
  for (let n = 0; n < 90; n += 1) {
    await store.kv.put(`logins/${n}`, 'x'.repeat(10_000));
    await reader.get('19', () => 'miss');
    await store.clock.advance(2_000);
  }
  assert.match(String(mock.calls[0]?.arguments[0]), /the cache m\/ evicts its entries/);
  assert.equal(mock.callCount(), 1);
});

test('a load that hangs does not block later calls', async () => {
  const store = testStore();
  const memo = store.memo('m/', OPTIONS);
  void memo.get('a', () => new Promise<string>(() => {}));
  await store.clock.advance(31_000);
  const values: string[] = [];
  void memo.get('a', () => 'new').then((value) => values.push(value));
  await store.clock.advance(1_000);
  assert.deepEqual(values, ['new']);
});

test('in a full store, get() loads, and delete() still stops an earlier load', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const store = testStore({ quotaBytes: 100_000 });
  const memo = store.memo('m/', OPTIONS);
  await memo.get('cached', () => 'old');

  await memo.get('slow', async () => {
    await fill(store);
    for (const key of ['cached', 'slow']) await memo.delete(key);
    assert.equal(await memo.get('cached', () => 'new'), 'new');
    await store.kv.deleteRange({ prefix: 'filler/' });
    await store.clock.advance(2_000);
    return 'old';
  });
  assert.equal(await memo.get('slow', () => 'new'), 'new');
});

for (const frozen of ['reads', 'writes']) {
  test(`if the store's ${frozen} hang, concurrent calls return one load within a second`, async (t) => {
    const store = testStore();
    const client = store.another({ delayMs: frozen === 'reads' ? 1e9 : 0 });
    t.mock.method(Store.writesOf(client), 'run', () => new Promise(() => {}));
    let loads = 0;
    const values: number[] = [];
    const get = () => client.memo('m/', OPTIONS).get('a', () => ++loads);
    for (const _ of [1, 2, 3]) void get().then((value) => values.push(value));

    await store.clock.advance(999);
    assert.deepEqual(values, [1, 1, 1]);
  });
}

test('a later miss joins a running load, whatever other keys are deleted meanwhile', async () => {
  const store = testStore();
  const memo = store.memo('m/', { bytesMax: 2 ** 20 });
  const first = memo.get('a', () => sleep(store, 5_000).then(() => 'first'));
  for (let n = 0; n < 200; n += 1) await memo.delete(`other-${n}`);
  const second = memo.get('a', () => 'second');

  await store.clock.advance(5_000);
  assert.deepEqual([await first, await second, await memo.get('a', () => 'third')], ['first', 'first', 'first']);
});

test('concurrent calls for one key share their reads, and each gets a value of its own', async (t) => {
  const store = testStore();
  t.after(() => store.close());
  const memo = store.memo('m/', { bytesMax: 2 ** 20 });
  const reads = t.mock.method(BasicStore.backendOf(store), 'txn');
  const getAll = () => Promise.all(Array.from({ length: 500 }, () => memo.get('a', () => ({ price: 10 }))));

  await memo.get('alone', () => 1);
  assert.equal(reads.mock.callCount(), 2, 'a miss takes one read and one write');
  reads.mock.resetCalls();
  await getAll();
  assert.ok(reads.mock.callCount() <= 3, `${reads.mock.callCount()} requests for the misses`);
  reads.mock.resetCalls();
  assert.equal(new Set(await getAll()).size, 500);
  assert.equal(reads.mock.callCount(), 1);
});

test('an entry ends after ttlMs, and a failed load is not cached', async () => {
  const store = testStore();
  const memo = store.memo('m/', { ...OPTIONS, ttlMs: 5_000 });
  await assert.rejects(
    memo.get('a', () => Promise.reject(new RangeError('down'))),
    RangeError,
  );
  assert.deepEqual([await memo.get('a', () => null), await memo.get('a', () => 1)], [null, null]);
  await store.clock.advance(5_001);
  assert.equal(await memo.get('a', () => 2), 2);
});

test('a schema refuses a wrong load, and replaces a stored value of another shape', async () => {
  const store = testStore();
  const untyped: { at: string } = await store.memo('m/', OPTIONS).get('a', () => ({ at: new Date(0) }));
  assert.equal(typeof untyped.at, 'string');

  const memo = store.memo('m/', { ...OPTIONS, schema: z.object({ total: z.coerce.number<string>().max(5) }) });
  // @ts-expect-error: the load returns the schema's input
  const wrong = memo.get('a', () => ({ total: 6 }));
  await assert.rejects(wrong, { kind: 'invalid', message: /total/ });
  const values: { total: number }[] = [];
  for (const total of ['5', '6']) values.push(await memo.get('a', () => ({ total })));
  assert.deepEqual(values, [{ total: 5 }, { total: 5 }]);
});

test('a missing permission and wrong arguments are errors, not misses', async () => {
  const store = testStoreIn('with users');
  await assert.rejects(store.memo('quorate/m/', OPTIONS).get('a', assert.fail), { kind: 'denied' });
  assert.throws(() => store.memo('', OPTIONS), /prefix is/);
  for (const options of [undefined, {}, { bytesMax: 10 }]) {
    assert.throws(() => store.memo('m/', options as never), /bytesMax/);
  }
  await assert.rejects(store.memo('m/', OPTIONS).get(7 as never, assert.fail), /key is/);
  await assert.rejects(store.memo('m/', OPTIONS).get('a', 7 as never), /load is/);
});

test('overlapping calls on a slow link do not load a cached key again', async () => {
  await using store = testStore({ delayMs: 150 });
  const memo = store.memo('reports/', { bytesMax: 2 ** 20, ttlMs: 600_000 });
  let loads = 0;
  const calls = [memo.get('a', () => ++loads)];
  await store.clock.advance(5_000);
  for (let call = 0; call < 200; call++) {
    calls.push(memo.get('a', () => ++loads));
    await store.clock.advance(10);
  }
  await Promise.all([...calls, store.clock.advance(5_000)]);
  assert.equal(loads, 1);
});
