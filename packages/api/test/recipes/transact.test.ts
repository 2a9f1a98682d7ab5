/** Tests transact() under virtual time. transact-contract.ts has what holds at every store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Tx } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';

test('concurrent transact() or update() calls on one key need at most two attempts each', async () => {
  await using store = testStore();
  const count = store.value('count').json({ initial: 0 });
  let runs = 0;
  const next = (old: number): number => {
    runs += 1;
    return old + 1;
  };
  const add = (at: number) =>
    at % 2 === 0 ? count.update(next) : store.transact(async (tx) => tx.put(count, next(await tx.get(count))));
  await Promise.all(Array.from({ length: 200 }, (_, at) => add(at)));
  assert.equal(await count.get(), 200);
  assert.ok(runs <= 400, `${runs} runs`);
});

test('a compaction restarts the transaction function, even if the function catches the error', async () => {
  await using store = testStore();
  const { kv } = store.another();
  let runs = 0;
  const seen = await store.transact(async (tx) => {
    await tx.get('a');
    if (++runs === 1) await kv.compact((await kv.put('b', 'new')).revision);
    return String((await tx.get('b').catch(() => undefined))?.value);
  });
  assert.deepEqual([runs, seen], [2, 'new']);
});

test('a transaction that hangs during a retry blocks other transactions for only one second', async () => {
  await using store = testStore();
  const add = (hangs: boolean) => {
    let runs = 0;
    return store.transact(async (tx) => {
      tx.put('a', `${String((await tx.get('a'))?.value ?? '')}x`);
      if (++runs === 2 && hangs) await new Promise(() => {});
    });
  };
  const calls = Promise.all([
    add(false),
    assert.rejects(add(true), { kind: 'conflict', message: /10000 ms/ }),
    add(false),
  ]);
  await store.clock.advance(1_100);
  assert.equal(String((await store.kv.get('a'))?.value), 'xx');
  await store.clock.advance(10_000);
  await calls;
});

test('a transaction that always conflicts does not block the others', async () => {
  await using store = testStore();
  const count = store.value('count').json({ initial: 0 });
  const losing = async (): Promise<number> => {
    await store.kv.increment('count');
    return await new Promise((resolve) => void store.clock.after(300, () => resolve(0)));
  };
  const slow = assert.rejects(count.update(losing, { deadlineMs: 5_000 }), { code: 'timeout' });
  await store.clock.advance(500);
  await Promise.all([count.update((old) => old + 1, { deadlineMs: 2_000 }), slow, store.clock.advance(6_000)]);
});

test('a value that is read and written back is not transformed twice by its schema', async () => {
  await using store = testStore();
  const price = store.value('price', z.object({ cents: z.number().transform((euros) => 100 * euros) }));
  await store.kv.put('price', '{"cents":5}');
  await assert.rejects(
    store.transact(async (tx) => tx.put(price, { cents: 0, ...(await tx.get(price)) })),
    /would not read cents back.*twoWay/,
  );
  assert.deepEqual(await price.get(), { cents: 500 });
});

test("readers of a typed value get a copy of the schema's default object", async () => {
  await using store = testStore();
  const Customer = z.object({ wallet: z.object({ cards: z.array(z.string()) }).default({ cards: [] }) }).readonly();
  const ada = store.value('customers/ada', Customer);
  await ada.put({});
  const cache = await store.cache({ prefix: 'customers/' }, Customer);
  for (const customer of [await store.transact((tx) => tx.get(ada)), await ada.get(), ...cache.values()]) {
    assert.ok(Object.isFrozen(customer));
    assert.equal(customer?.wallet.cards.push('card'), 1);
  }
});

test('a timeout during the commit reports that the transaction may have committed', async () => {
  await using store = testStore({ seed: 1, delayMs: 1_000 });
  const late = store.transact((tx) => tx.put('a', '1'), { deadlineMs: 1 });
  const expected = { kind: 'outcome-unknown', code: 'timeout', message: /may have committed.*`once`/ };
  await Promise.all([assert.rejects(late, expected), store.clock.advance(5_000)]);
});

test("tx rejects values that do not match a typed value's schema", async () => {
  await using store = testStore();
  const account = store.value('account', z.object({ owner: z.string(), cents: z.number() }));
  await account.put({ owner: 'ada', cents: 0 });
  const partial = { cents: 1 };
  const misfits: readonly ((tx: Tx) => unknown)[] = [
    // @ts-expect-error: a field is missing.
    (tx) => tx.put(account, partial),
    // @ts-expect-error: null is no record.
    (tx) => tx.put(account, null),
    // @ts-expect-error: a field is missing.
    (tx) => tx.update(account, () => partial),
    // @ts-expect-error: a plain key has no type to change.
    (tx) => tx.update('account', String),
  ];
  for (const misfit of misfits) await assert.rejects(store.transact(misfit), { kind: 'invalid' });
  const [typed, plain] = await store.transact((tx) => tx.getMany([account, 'account']));
  assert.deepEqual([typed?.owner, plain?.version], ['ada', 1]);
});

test('an error in tx.update() fails the transaction even if the call is not awaited', async () => {
  await using store = testStore();
  const [from, to] = [store.value('a').json({ initial: 0 }), store.value('b').json({ initial: 0 })];
  const unawaited = store.transact(async (tx) => {
    tx.update(from, () => assert.fail('no money')).catch(() => {});
    await tx.update(to, (old) => old + 5);
    await tx.update(to, (old) => old + 5);
  });
  await assert.rejects(unawaited, /no money/);
  const nested = store.transact((tx) => tx.update(to, () => tx.update(to, (old) => old + 1)));
  await assert.rejects(nested, /of b was called inside its own callback/);
  assert.equal(await to.get(), 0);
});
