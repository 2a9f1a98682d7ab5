/**
 * Tests bounded increments, quotas and hot keys on the virtual clock. bounds-contract.ts has what holds at every store.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Backend, op, type Store, Writes, when } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { boundedIncrementsIn } from '@quorate/store/backend/bounded-increments';
import { BasicStore } from '@quorate/store/basic-store';
import { StoreError as Refusal } from '@quorate/store/common/errors';
import { countOf, offer, settled } from './counter-setup.js';

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
const MIDNIGHT_MS = Date.UTC(2030, 0, 2);

function warningsOf(t: TestContext): () => string[] {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  return () => mock.calls.map(({ arguments: [text] }) => String(text));
}

test("an out-of-bounds increment in a job's completion fails the attempt and writes nothing", async () => {
  await using store = testStore();
  const queue = store.queue('tickets', { retryAfterMs: 1_000 });
  const { id } = await queue.add('');
  void queue.work((_, { completion }) => completion.do(op.put('order', ''), op.increment('stock', -1, { min: 0 })), {
    onFailure: () => {},
  });
  await store.clock.advance(500);
  const { state, error } = (await queue.get(id)) ?? {};
  assert.deepEqual([state, await store.kv.get('order')], ['delayed', undefined]);
  assert.match(error ?? '', /stock would fall below its min/);
  await store.kv.put('stock', '1');
  await store.clock.advance(2_000);
  assert.deepEqual([await queue.get(id), String((await store.kv.get('stock'))?.value)], [undefined, '0']);
});

test('a decrement respects its "min" option on older clusters, even during a concurrent write', async () => {
  await using store = testStore();
  const backend = BasicStore.backendOf(store);
  const older: Backend = {
    ...backend,
    async txn(request, call) {
      if (boundedIncrementsIn(request).length > 0) {
        throw new Refusal('configuration-refused', 'rejected', 'this needs cluster version 9');
      }
      const result = await backend.txn(request, call);
      if ((await store.kv.get('open')) === undefined) await store.kv.put('open', '');
      return result;
    },
  };
  const sale = { compare: [when.exists('open')], success: [op.increment('stock', -1, { min: 0 })], failure: [] };
  await assert.rejects(new Writes(older, store.leases).run(sale, {}), { code: 'out-of-bounds', key: 'stock' });
  assert.equal(await store.kv.get('stock'), undefined);
});

test('a daily quota is independent of other limits with the same name, and resets at midnight', async (t) => {
  const warnings = warningsOf(t);
  await using store = testStore({ startDate: new Date(MIDNIGHT_MS - DAY_MS) });
  const allowed: number[] = [];
  for (let hour = 0; hour < 6 * 24; hour++) {
    const day = Math.floor(hour / 24);
    assert.equal((await store.rateLimit('shop', { count: 10, perMs: 1_000 })).allowed, true);
    const quota = await store.rateLimit('shop', { count: 10, resetAt: MIDNIGHT_MS + day * DAY_MS });
    assert.equal(quota.retryAfterMs, quota.allowed ? 0 : (24 - (hour % 24)) * HOUR_MS);
    allowed[day] = (allowed[day] ?? 0) + Number(quota.allowed);
    await store.clock.advance(HOUR_MS);
  }
  assert.deepEqual([allowed, warnings()], [Array(6).fill(10), []]);
  await store.clock.advance(3 * MINUTE_MS);
  assert.equal((await store.kv.range()).count, 0);
});

test('rateLimit() counts a call toward the previous window if resetAt has only just passed', async () => {
  await using store = testStore({ startDate: new Date(MIDNIGHT_MS - HOUR_MS) });
  const check = (own: Store) => own.rateLimit('shop', { count: 1, resetAt: MIDNIGHT_MS });
  await check(store);
  await store.clock.advance(HOUR_MS + MINUTE_MS);
  assert.deepEqual(await check(store.another()), { allowed: false, remaining: 0, retryAfterMs: 1 });
  await store.clock.advance(1);
  await assert.rejects(check(store), {
    kind: 'invalid',
    message: /resetAt is 2030-01-02T00:00:00.000Z, which is in the past \(now: /,
  });
});

test('concurrent rateLimit() calls with resetAt keep a separate count for each name', async () => {
  await using store = testStore();
  const resetAt = store.clock.dateMs() + HOUR_MS;
  const check = (name: string, count: number) => store.rateLimit(name, { count, resetAt });
  const results = await Promise.all([1, 3, 2, 5, 3, 4, 4].flatMap((count) => [check('a', count), check('b', 100)]));
  const shown = results.map(({ allowed, remaining }) => (allowed ? remaining : '-'));
  assert.equal(shown.join(' '), '0 99 1 98 - 97 2 96 - 95 0 94 - 93');
  await store.kv.deleteRange({ prefix: 'quorate/limits/a/' });
  assert.equal((await check('a', 4)).remaining, 3);
});

test('the error for an invalid resetAt lists the allowed values', async () => {
  await using store = testStore();
  const nowMs = store.clock.dateMs();
  for (const resetAt of ['2040-01-01', new Date(Number.NaN), Infinity, null, nowMs * 1_000, nowMs / 1_000, HOUR_MS]) {
    await assert.rejects(store.rateLimit('a', { count: 1, resetAt: resetAt as never }), {
      kind: 'invalid',
      message: /^resetAt is .*expected .*since 1970/,
    });
  }
  for (const other of [{ perMs: 1 }, { algorithm: 'token-bucket' }]) {
    await assert.rejects(
      store.rateLimit('a', { count: 1, resetAt: nowMs, ...other } as never),
      /cannot combine "resetAt" with "perMs"/,
    );
  }
});

test('a transaction that reads several keys sequentially commits even if one is a hot key', async () => {
  await using store = testStore();
  const [writer, reader] = [store.another({ delayMs: 10 }), store.another({ delayMs: 10 })];
  const writing = offer(writer, 300, 15_000, () => writer.kv.increment('event'));
  const paying = offer(reader, 10, 3_000, (at) =>
    reader.transact(async (tx) => {
      for (const key of [`payments/${at}`, 'prices', 'event', 'account', 'tax']) await tx.get(key);
      tx.put(`payments/${at}`, 'paid');
    }),
  );
  const [payments] = await settled(store, Promise.all([paying, writing]));
  assert.equal(countOf(payments, 'ok'), 10);
});

test('a retried transaction can read keys that its first attempt did not read', async (t) => {
  warningsOf(t);
  await using store = testStore();
  await store.txn().do(op.put('a', 'a'), op.put('b', 'b'), op.put('c', 'c')).commit();
  const { kv } = store.another();
  let runs = 0;
  const seen = await store.transact(async (tx) => {
    tx.put('result', '');
    if (++runs === 1) return void (await tx.getMany(['a', 'b']).then(() => kv.put('a', 'A')));
    const found = await tx.getMany(['c', 'a', 'missing', 'a']);
    found[1]?.value.fill('!');
    await kv.put('b', 'unread, so no conflict');
    return [...found, await tx.get('a')].map((one) => String(one?.value ?? '-')).join('');
  });
  assert.deepEqual([runs, seen], [2, 'c!-AA']);
});

test('a burst of update() calls without a deadline succeeds and does not starve transactions', async () => {
  await using store = testStore({ delayMs: 80 });
  const stock = store.value('stock').json({ initial: 0 });
  const rush = offer(store, 150, 5_000, () => stock.update((old) => old + 1));
  await store.clock.advance(6_000);
  const later = offer(store, 5, 5_000, () => store.transact((tx) => tx.update(stock, (old) => old + 1)));
  const [updates, transactions] = await settled(store, Promise.all([rush, later]));
  assert.deepEqual([countOf(updates, 'ok'), countOf(transactions, 'ok')], [150, 5]);
});

test('a burst of update() calls does not cause transactions that are already waiting to time out', async () => {
  await using store = testStore({ delayMs: 80 });
  const stock = store.value('stock').json({ initial: 0 });
  const burst = offer(store, 45, 1, () => store.transact((tx) => tx.update(stock, (old) => old + 1)));
  const hasty = store.transact((tx) => tx.update(stock, (old) => old), { deadlineMs: 400 });
  await Promise.all([assert.rejects(hasty), store.clock.advance(500)]);
  const later = offer(store, 45, 1, () => stock.update((old) => old + 1));
  assert.equal(countOf((await settled(store, Promise.all([burst, later]))).flat(), 'ok'), 90);
});

test('op.increment() accepts its amount as an argument or an option, but not both', () => {
  assert.deepEqual(op.increment('n', { by: -2, min: 0, ttlMs: 5 }), op.increment('n', -2, { min: 0, ttlMs: 5 }));
  assert.deepEqual(op.increment('n', { max: 3 }), op.increment('n', undefined, { max: 3 }));
  assert.throws(() => op.increment('n', { min: 0 }), /"by" is missing/);
  for (const wrong of [
    { by: 0.5 },
    { amount: 2 },
    null,
    [],
    '2',
    Promise.resolve(2),
    new Date(),
    Buffer.from('2'),
    Object.create({ valueOf: () => 2 }),
  ]) {
    assert.throws(() => op.increment('n', wrong as never), { kind: 'invalid' });
  }
  assert.throws(() => op.increment('n', 1, { by: 2 } as never), { kind: 'invalid' });
  assert.throws(() => op.increment('n', { by: 2 } as never, { max: 3 }), { kind: 'invalid' });
});
