/** The part of the contract for store.memo(). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store } from '@quorate/api';
import type { Opened } from './local-stores.js';

/** The deadline is long, because a slow machine would otherwise turn hits into misses. */
const OPTIONS = { bytesMax: 32_768, ttlMs: 3_600_000, deadlineMs: 30_000 };

/** Returns the bytes of a memo's keys and values. */
export async function bytesOfMemo(store: Store, prefix: string): Promise<number> {
  const { keyValues } = await store.kv.range({ prefix: `${prefix}#memo/` });
  return keyValues.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

export function testMemos(opened: () => Opened): void {
  const memosAt = (prefix: string) =>
    [opened().store.memo(prefix, OPTIONS), opened().other.memo(prefix, OPTIONS)] as const;

  test("a memo's concurrent misses share a load, and return the same form as another process's hit", async () => {
    const [here, there] = memosAt('app/memo/form/');
    let loads = 0;
    const load = () => ({ loads: ++loads, at: new Date(0) });
    const values = await Promise.all([1, 2, 3].map(() => here.get('größe', load)));
    values.push(await there.get('größe', load));

    for (const value of values) assert.deepEqual(value, { loads: 1, at: '1970-01-01T00:00:00.000Z' });
    assert.notEqual(values[0], values[1]);
  });

  test("a memo neither shares nor stores a load that began before another process's deletion", async () => {
    const [here, there] = memosAt('app/memo/stale/');
    const later = await new Promise((resolve) => {
      const slow = here.get('tea', async () => {
        await there.delete('tea');
        const during = await here.get('tea', () => 'new');
        void slow.then(() => resolve(during));
        return 'old';
      });
    });
    assert.deepEqual([later, await there.get('tea', () => 'miss')], ['new', 'new']);
  });

  test("a memo stays below bytesMax, and evicts none of the program's keys", async () => {
    const { store } = opened();
    const prefix = 'app/memo/bound/';
    const own = ['0/a', '1/a', 'turn', 'bytes'].map((name) => prefix + name);
    for (const key of own) await store.kv.put(key, 'mine');

    const memos = memosAt(prefix);
    for (let round = 0; round < 8; round += 1) {
      await Promise.all(memos.map((memo, at) => memo.get(`${round}-${at}`, () => 'x'.repeat(4_000))));
      assert.ok((await bytesOfMemo(store, prefix)) <= OPTIONS.bytesMax);
    }
    assert.equal(await memos[0].get('7-1', () => 'miss'), 'x'.repeat(4_000));
    assert.equal(await memos[0].get('0-0', () => 'miss'), 'miss');
    for (const found of await store.kv.getMany(own)) assert.equal(String(found?.value), 'mine');
  });

  test('after clear(), no process gets an older value', async () => {
    const [here, there] = memosAt('app/memo/cleared/');
    await here.get('tea', () => 'old');
    await there.get('coffee', () => here.clear().then(() => 'old'));
    assert.deepEqual(await Promise.all(['tea', 'coffee'].map((key) => there.get(key, () => 'new'))), ['new', 'new']);
  });

  test('concurrent misses of a memo with ttlMs are all stored', async () => {
    const keys = Array.from({ length: 80 }, (_, at) => String(at));
    const memo = opened().store.memo('app/memo/burst/', { ...OPTIONS, bytesMax: 2 ** 22, ttlMs: 600_000 });
    await Promise.all(keys.map((key) => memo.get(key, () => key)));
    assert.deepEqual(await Promise.all(keys.map((key) => memo.get(key, () => 'miss'))), keys);
  });

  test('a memo returns a value that is too large, refuses one that is not JSON, and writes neither', async () => {
    const [memo] = memosAt('app/memo/wrong/');
    assert.equal(await memo.get('a', () => 'x'.repeat(40_000)), 'x'.repeat(40_000));
    await assert.rejects(
      memo.get('a', () => undefined),
      { kind: 'invalid', message: /undefined/ },
    );
    assert.equal(await bytesOfMemo(opened().store, 'app/memo/wrong/'), 0);
  });
}
