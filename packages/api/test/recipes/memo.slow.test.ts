/** Memos under many calls, with faults and a full store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { bytesOfMemo } from '../memo-contract.js';
import { OPTIONS, sleep } from './memo-setup.js';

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
