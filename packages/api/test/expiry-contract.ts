/** The part of the contract for kv.expire() and kv.ttl(). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import type { Opened } from './local-stores.js';

const HOUR_MS = 3_600_000;

export function testExpiries(opened: () => Opened): void {
  const minutesOf = async (key: string) => Math.round(((await opened().other.kv.ttl(key)) ?? Number.NaN) / 60_000);

  test('a key ends after the time that expire() has set', async () => {
    const { kv, clock } = opened().store;
    await kv.put('app/expiry/brief', '', { ttlMs: HOUR_MS });
    assert.equal(await kv.expire('app/expiry/brief', 1), true);
    await new Promise<void>((resolve) => void clock.after(5, resolve));
    await waitUntil(async () => (await kv.ttl('app/expiry/brief')) === undefined);
  });

  test("a release deletes the lock's key after expire() has made it permanent", async () => {
    const { store } = opened();
    const lock = await store.lock('app/expiry/lock');
    const { key } = lock;
    await store.kv.expire(key, Infinity);
    await lock.release();
    assert.equal(await store.kv.get(key), undefined);
  });

  test('expire() refuses a time that is not a positive number', async () => {
    for (const ttlMs of [0, -1, Number.NaN, '5', undefined]) {
      await assert.rejects(opened().store.kv.expire('app/expiry/7', ttlMs as never), {
        kind: 'invalid',
        message: /ttlMs/,
      });
    }
  });

  // A store that has met a large value treats all later ones as large, so those come last.
  for (const [size, value] of Object.entries({ small: 'kept', large: 'k'.repeat(1_025) })) {
    test(`expire() sets, shortens and removes an expiry, keeps a ${size} value, and leaves no other key`, async () => {
      const { store, root } = opened();
      const key = 'app/expiry/7';
      await store.kv.put(key, value);
      assert.equal(await store.kv.ttl(key), Infinity);

      for (const hours of [2, 1]) {
        const calls = [1, 2, 3].map(() => store.kv.expire(key, hours * HOUR_MS));
        assert.deepEqual([await Promise.all(calls), await minutesOf(key)], [[true, true, true], 60 * hours]);
      }
      assert.equal(await store.kv.expire(key, Infinity), true);
      assert.deepEqual([await store.kv.ttl(key), String((await store.kv.get(key))?.value)], [Infinity, value]);
      assert.equal((await root.kv.range({ prefix: 'quorate/limits/app/expiry/' })).count, 0);
    });

    test(`expire() does not create a key, or change the other keys of a ${size} value's lease`, async () => {
      const { kv, leases } = opened().store;
      assert.deepEqual(
        [await kv.expire('app/expiry/none', HOUR_MS), await kv.ttl('app/expiry/none')],
        [false, undefined],
      );

      const { id: lease } = await leases.grant({ ttlMs: HOUR_MS, keepAlive: false });
      for (const key of ['app/expiry/a', 'app/expiry/b']) await kv.put(key, value, { lease });
      await kv.expire('app/expiry/a', 2 * HOUR_MS);
      assert.deepEqual([await minutesOf('app/expiry/a'), await minutesOf('app/expiry/b')], [120, 60]);
      await leases.revoke(lease);
    });

    test(`expire() undoes no concurrent write of a ${size} value`, async () => {
      const { store, other } = opened();
      const key = 'app/expiry/log';
      await store.kv.put(key, value);
      const calls = Array.from({ length: 10 }, () => [store.kv.expire(key, HOUR_MS), other.kv.append(key, '+')]);
      await Promise.all(calls.flat());
      assert.deepEqual([String((await store.kv.get(key))?.value), await minutesOf(key)], [`${value}++++++++++`, 60]);
    });
  }
}
