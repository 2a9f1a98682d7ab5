/** Tests store.memo() with several processes, an unreliable network, and a store that is down or full. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { BasicStore } from '../../src/store/basic-store.js';
import { bytesOfMemo } from '../memo-contract.js';
import { testStoreIn } from '../stores.js';

const OPTIONS = { bytesMax: 16_384 };

function sleep({ clock }: Store, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

async function fill(store: TestStore): Promise<void> {
  const refused = async (): Promise<never> => {
    for (let n = 0; ; n += 1) await store.kv.put(`filler/${n}`, 'x'.repeat(5_000));
  };
  await assert.rejects(refused, { kind: 'no-space' });
}

test('no get() returns a value from before a resolved delete(), under losses, delays and crashes', async () => {
  const seen = { hits: 0, deletions: 0 };
  for (let seed = 1; seed <= 12; seed += 1) {
    const observer = testStore({ seed });
    const processes = [1, 2, 3].map(() => observer.another({ delayMs: 30, losses: seed % 3 === 0 ? 0 : 0.1 }));
    // A small memo evicts tombstones during a load, and a short TTL ends a newer value during a load.
    const options = { bytesMax: seed % 2 === 0 ? 4_096 : 32_768, ttlMs: seed % 4 < 2 ? 50 : 60_000 };
    const keys = ['a', 'b'].map((name) => ({ name, version: 0, deletedUpTo: 0 }));
    const faults: unknown[] = [];

    const step = async (store: TestStore): Promise<void> => {
      const memo = store.memo('m/', options);
      const key = keys[Math.floor(store.random() * keys.length)] ?? assert.fail();
      if (store.random() < 0.25) {
        const version = ++key.version;
        const isDeleted = await memo.delete(key.name).then(
          () => true,
          () => false,
        );
        if (isDeleted) key.deletedUpTo = Math.max(key.deletedUpTo, version);
        seen.deletions += Number(isDeleted);
        return;
      }

      const oldest = key.deletedUpTo;
      let hasLoaded = false;
      const found = await memo.get(key.name, async () => {
        hasLoaded = true;
        const { version } = key;
        await sleep(store, store.random() ** 3 * 1_500);
        return { version, padding: 'x'.repeat(300) };
      });
      seen.hits += Number(!hasLoaded);
      assert.ok(found.version >= oldest, `got version ${found.version} after the deletion of ${oldest}`);
    };

    for (let round = 0; round < 120; round += 1) {
      const at = Math.floor(observer.random() * processes.length);
      step(processes[at] ?? assert.fail()).catch((error: unknown) => faults.push(error));
      await observer.clock.advance(observer.random() * 120);
      if (round % 40 === 39) processes.splice(at, 1, observer.another({ delayMs: 30, losses: 0.1 }))[0]?.crash();
      assert.ok((await bytesOfMemo(observer, 'm/')) <= options.bytesMax, `seed ${seed}`);
    }
    await observer.clock.advance(5_000);
    assert.deepEqual(faults, [], `seed ${seed}`);
  }
  assert.ok(seen.hits > 100 && seen.deletions > 100, JSON.stringify(seen));
});

test('a load is not stored after the tombstone of its deletion was evicted', async () => {
  const memo = testStore().memo('m/', OPTIONS);
  await memo.get('a', async () => {
    await memo.delete('a');
    for (const key of 'bcd') await memo.get(key, () => 'x'.repeat(6_000));
    return 'old';
  });
  assert.equal(await memo.get('a', () => 'new'), 'new');
});

test('the bytes that the quota counts stay below bytesMax, with leases and under lost responses', async () => {
  const store = testStore({ quotaBytes: 2 ** 20 });
  const liveBytes = async (): Promise<number> => {
    await store.kv.get('m/');
    const { bytesUsed, historyBytes = 0 } = (await Store.backendOf(store).quota?.({})) ?? assert.fail();
    return bytesUsed - historyBytes;
  };
  const before = await liveBytes();
  const memos = [1, 2, 3].map(() => store.another({ delayMs: 5, losses: 0.2 }).memo('m/', { ...OPTIONS, ttlMs: 1e9 }));

  for (let n = 0; n < 100; n += 1) {
    await Promise.all(memos.map((memo, at) => memo.get(`${n}-${at}`, () => 'x'.repeat((n % 10) ** 3))));
    assert.ok((await liveBytes()) - before <= OPTIONS.bytesMax);
  }
});

test('a memo whose bytesMax is above the quota leaves room for other writes', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const store = testStore({ quotaBytes: 2 ** 20 });
  const get = (key: string) => store.memo('m/', { bytesMax: 2 ** 30 }).get(key, () => 'x'.repeat(30_000));
  for (let n = 0; n < 30; n += 1) {
    await Promise.all(Array.from({ length: 40 }, (_, at) => get(`${n}-${at}`)));
    await store.kv.put(`logins/${n}`, 'x'.repeat(1_000));
  }
  const bytes = await bytesOfMemo(store, 'm/');
  assert.ok(bytes > 0 && bytes <= 2 ** 20 / 4, `${bytes} bytes`);
  assert.equal(mock.callCount(), 0);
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

  const memo = store.memo('m/', { ...OPTIONS, schema: z.object({ total: z.string().transform(Number) }) });
  // @ts-expect-error: the load returns the schema's input
  const wrong = memo.get('a', () => ({ total: 5 }));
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
