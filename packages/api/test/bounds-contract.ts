/** The part of the contract for bounded increments, and for rate limits with `resetAt`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Operation, op, type StoreError, when } from '@quorate/api';
import type { Opened } from './local-stores.js';

const HOUR_MS = 3_600_000;

function refusalOf(key: string) {
  return { kind: 'conflict', code: 'out-of-bounds', outcome: 'rejected', key };
}

function takeFrom(key: string) {
  return op.increment(key, -1, { min: 0 });
}

export function testBounds(opened: () => Opened): void {
  const text = async (key: string) => (await opened().store.kv.get(key))?.value.toString();
  const commit = (...operations: Operation[]) =>
    opened()
      .store.txn()
      .do(...operations)
      .commit();

  test('an increment can reach its min or max, but cannot go beyond it', async () => {
    const { kv } = opened().store;
    const key = 'app/bounds/größe';
    const message = `${key} would fall below its min, so nothing was written`;
    await assert.rejects(kv.increment(key, { by: -1, min: 0, ttlMs: HOUR_MS }), { ...refusalOf(key), message });
    assert.equal(await text(key), undefined);
    assert.equal(await kv.increment(key, { by: 3, max: 3 }), 3);
    await assert.rejects(kv.increment(key, { max: 3 }), { ...refusalOf(key), message: /rise above its max/ });
    assert.equal(await kv.increment(key, { by: -5, min: -2 }), -2);
    // A counter that is beyond a bound may move back towards it.
    assert.equal(await kv.increment(key, { min: 0, max: 9 }), -1);
    assert.equal(await kv.increment(key, { by: -1, max: -9 }), -2);
    assert.equal(await kv.increment(key, { by: 0, min: 0 }), -2);
  });

  test('invalid bounds are rejected before anything is sent', async () => {
    const { kv } = opened().store;
    for (const min of [0.5, Number.NaN, -Infinity, '0', null, 1n]) {
      await assert.rejects(kv.increment('app/bounds/wrong', { min: min as never }), {
        kind: 'invalid',
        message: /^min is .*; expected an integer/,
      });
    }
    await assert.rejects(kv.increment('app/bounds/wrong', { min: 0 }), { kind: 'invalid', message: /"by" is missing/ });
    const crossed = { kind: 'invalid', message: /min \(2\) must not be greater than max \(1\)/ };
    await assert.rejects(kv.increment('app/bounds/wrong', { min: 2, max: 1 }), crossed);
    assert.throws(() => op.increment('app/bounds/wrong', 1, { min: 2, max: 1 }), crossed);
    assert.throws(() => op.append('app/bounds/wrong', '', { max: 1 } as never), /append has no option/);
    assert.equal(await text('app/bounds/wrong'), undefined);
  });

  test('an out-of-bounds increment fails its whole transaction, but only if its branch runs', async () => {
    const { store } = opened();
    const [full, empty, order] = ['app/cart/full', 'app/cart/empty', 'app/cart/order'];
    const { revision } = await store.kv.put(full, '1');
    const skipped = op.txn([when.exists(order)], [takeFrom('app/cart/other')]);
    await assert.rejects(commit(op.put(order, ''), skipped, takeFrom(full), takeFrom(empty)), refusalOf(empty));
    const otherwise = store.txn().when(when.exists(order)).do(takeFrom(full)).otherwise(takeFrom(empty));
    await assert.rejects(otherwise.commit(), refusalOf(empty));
    assert.equal((await store.kv.range({ prefix: 'app/cart/' })).keyValues.at(0)?.modRevision, revision);
    assert.equal(await text(order), undefined);
    await commit(op.put(order, ''), op.txn([when.exists(order)], [takeFrom(empty)], [takeFrom(full)]));
    assert.deepEqual([await text(full), await text(empty), await text(order)], ['0', undefined, '']);
  });

  test('an out-of-bounds increment can be retried with the same `once` id, and is applied only once', async () => {
    const { store } = opened();
    const key = 'app/bounds/once';
    const take = (once: string) => store.kv.increment(key, { by: -1, min: 0, once });
    const buy = (once: string) =>
      store
        .txn()
        .do(op.increment(key, -1, { min: 0 }))
        .commit({ once });
    await assert.rejects(take('a'), refusalOf(key));
    await assert.rejects(buy('b'), refusalOf(key));
    await store.kv.put(key, '2');
    assert.deepEqual([await take('a'), (await buy('b')).repeated], [1, undefined]);
    assert.deepEqual([await take('a'), (await buy('b')).repeated, await text(key)], [1, true, '0']);
  });

  test('a lock-lost error takes precedence over an out-of-bounds error', async () => {
    const { store } = opened();
    const lock = await store.lock('app/bounds/lock');
    const take = () => store.kv.increment('app/bounds/fenced', { by: -1, min: 0, fence: lock });
    await assert.rejects(take(), refusalOf('app/bounds/fenced'));
    await lock.release();
    await assert.rejects(take(), { kind: 'lock-lost' });
  });

  test('transact() retries after a conflict, but not after an out-of-bounds error', async () => {
    const { store } = opened();
    const [stock, sale] = ['app/bounds/seats', 'app/bounds/sale'];
    let runs = 0;
    const buying = store.transact(async (tx) => {
      runs += 1;
      await tx.get(sale);
      tx.do(op.increment(stock, -1, { min: 0 }));
    });
    await assert.rejects(buying, refusalOf(stock));
    assert.equal(runs, 1);
    const stale = await store
      .txn()
      .when(when.exists(sale))
      .do(op.increment(stock, -1, { min: 0 }))
      .commit();
    assert.equal(stale.succeeded, false);
  });

  test('transact() checks the bounds of several increments of one key in sequence', async () => {
    const { store } = opened();
    const key = 'app/bounds/sum';
    const [min, max] = [{ min: 0 }, { max: 2 }];
    for (const [steps, expected] of [
      [
        [
          [-1, min],
          [-1, min],
        ],
        undefined,
      ],
      [[[1], [-2, min]], '0'],
      [[[-2, min], [5]], undefined],
      [[[-1, min], [-1]], '-1'],
      [
        [
          [1, max],
          [-2, min],
          [2, max],
        ],
        '2',
      ],
      [
        [
          [2, max],
          [-2, min],
        ],
        undefined,
      ],
    ] as const) {
      await store.kv.put(key, '1');
      const adding = store.transact((tx) => {
        for (const [by, bounds] of steps) tx.do(op.increment(key, by, bounds));
      });
      await (expected === undefined ? assert.rejects(adding, refusalOf(key)) : adding);
      assert.equal(await text(key), expected ?? '1', JSON.stringify(steps));
    }
  });

  test('concurrent buyers purchase exactly the available stock', async () => {
    const { store, other } = opened();
    await store.kv.put('app/shop/stock', '10');
    const endings = await Promise.all(
      Array.from({ length: 30 }, (_, at) =>
        (at % 2 === 0 ? store : other)
          .txn()
          .do(op.put(`app/shop/orders/${at}`, ''), op.increment('app/shop/stock', -1, { min: 0 }))
          .commit({ deadlineMs: 60_000 })
          .then(
            () => 'sold',
            (error: StoreError) => error.code,
          ),
      ),
    );
    assert.deepEqual(endings.toSorted(), [...Array(20).fill('out-of-bounds'), ...Array(10).fill('sold')]);
    assert.equal((await store.kv.range({ prefix: 'app/shop/orders/' })).count, 10);
    assert.equal(await text('app/shop/stock'), '0');
  });

  test('a rate limit with resetAt stores its count in a single expiring key', async () => {
    const { store, other, root } = opened();
    const resetAt = new Date(store.clock.dateMs() + HOUR_MS - (store.clock.dateMs() % 60_000));
    const names = ['app/daily/a', 'app/daily/b'];
    const checks = Array.from({ length: 24 }, (_, at) =>
      (at % 3 === 0 ? other : store).rateLimit(names[at % 2] ?? '', { count: 7, resetAt }),
    );
    const allowed = (await Promise.all(checks)).filter((result) => result.allowed);
    assert.equal(
      allowed
        .map(({ remaining }) => remaining)
        .toSorted((a, b) => a - b)
        .join(''),
      '00112233445566',
    );
    const before = await root.kv.range({ prefix: 'quorate/limits/app/daily/a/' });
    assert.deepEqual(
      before.keyValues.map(({ value, lease }) => [String(value), lease !== 0n]),
      [['7', true]],
    );
    const { retryAfterMs, ...refused } = await store.rateLimit('app/daily/a', { count: 7, resetAt: Number(resetAt) });
    assert.deepEqual(refused, { allowed: false, remaining: 0 });
    assert.ok(retryAfterMs > HOUR_MS / 2 && retryAfterMs <= HOUR_MS, `${retryAfterMs}`);
    assert.deepEqual((await root.kv.range({ prefix: 'quorate/limits/app/daily/a/' })).keyValues, before.keyValues);
    assert.equal((await store.rateLimit('app/daily/a', { count: 9, resetAt })).remaining, 1);
  });
}
