/** Runs examples/recipes/token-budget.mts on the virtual clock, with crashes and lost responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Operation, op, type RateLimitResult, type Store, StoreError } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { HOUR_MS, MINUTE_MS, SEED, sleep, upTo } from './support.js';
import { importedTypeScript } from './typescript.js';

const { spend, spendUntil } = await importedTypeScript<{
  spend: (store: Store, name: string, options: object) => Promise<RateLimitResult>;
  spendUntil: (store: Store, name: string, options: object) => Operation;
}>('recipes/token-budget.mts');

const SEEDS = upTo(Number(process.env['TEST_RUNS'] ?? 30)).map((run) => SEED + run);
const LIMIT = { count: 1_000, perMs: MINUTE_MS };

/** Makes 40 calls in each of four processes. A tenth of the calls end in a crash, and the process then starts again. */
async function callers(store: TestStore, call: (process: Store, cost: number) => Promise<void>): Promise<void> {
  const start = (): TestStore => store.another({ delayMs: 20, losses: 0.05 });
  const calling = upTo(4).map(async () => {
    let process = start();
    for (const _ of upTo(40)) {
      const ended = call(process, 1 + Math.floor(300 * store.random())).catch((error: unknown) => {
        if (!(error instanceof StoreError)) throw error;
      });
      if (store.random() < 0.1) {
        await sleep(store, 100 * store.random());
        process.crash();
        process = start();
      } else await ended;
      await sleep(store, 15_000 * store.random());
    }
  });
  await store.clock.advance(HOUR_MS);
  await Promise.all(calling);
}

test('spend() allows no more than its count in any period, and leaves no key', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed });
    const allowed: { cost: number; fromMs: number; toMs: number }[] = [];
    await callers(store, async (process, cost) => {
      const fromMs = store.clock.nowMs();
      const result = await spend(process, 'acme', { ...LIMIT, cost });
      if (result.allowed) allowed.push({ cost, fromMs, toMs: store.clock.nowMs() });
    });

    const totals = allowed.map((first) =>
      allowed
        .filter(({ fromMs, toMs }) => fromMs >= first.fromMs && toMs < first.fromMs + LIMIT.perMs)
        .reduce((sum, { cost }) => sum + cost, 0),
    );
    const most = Math.max(...totals);
    assert.ok(most <= LIMIT.count && most > LIMIT.count / 2, `seed ${seed}: ${most} units in one period`);
    assert.equal((await store.kv.range({ prefix: 'spent/' })).count, 0);
  }
});

test('a refused call of spend() costs nothing, and fits after retryAfterMs, but not much sooner', async () => {
  const store = testStore();
  const call = (cost: number) => spend(store, 'acme', { ...LIMIT, cost });
  for (const remaining of [700, 400, 100]) {
    assert.deepEqual(await call(300), { allowed: true, remaining, retryAfterMs: 0 });
    await store.clock.advance(10_000);
  }
  const { allowed, remaining, retryAfterMs } = await call(700);
  assert.deepEqual([allowed, remaining], [false, 100]);
  await store.clock.advance(retryAfterMs - 3_000);
  assert.equal((await call(700)).allowed, false);
  await store.clock.advance(3_000);
  assert.deepEqual(await call(700), { allowed: true, remaining: 0, retryAfterMs: 0 });
  for (const cost of [0, -1, 1.5, 1_001, Number.NaN]) await assert.rejects(call(cost), RangeError);
});

test('spendUntil() counts exactly the transactions that commit, and starts afresh at the reset', async () => {
  for (const seed of SEEDS) {
    const store = testStore({ seed });
    const [count, resetAt] = [10_000, store.clock.dateMs() + 2 * HOUR_MS];
    const buy = async (process: Store, cost: number, at = resetAt): Promise<void> => {
      const tokens = spendUntil(process, 'acme', { count, resetAt: at, cost });
      await process.txn().do(tokens, op.increment('bought', cost)).commit();
    };
    await callers(store, buy);

    const bought = Number(await store.value('bought').text().get());
    assert.ok(bought <= count && bought > count - 300, `seed ${seed}: ${bought} units`);
    await assert.rejects(buy(store, count - bought + 1), { code: 'out-of-bounds' });
    await buy(store, -500);
    await buy(store, count - bought + 500);
    await store.clock.advance(2 * HOUR_MS);
    assert.equal((await store.kv.range({ prefix: 'spent-until/' })).count, 0);
    await buy(store, count, resetAt + 2 * HOUR_MS);
    // Units that are given back after the reset do not count for the new period.
    await store.clock.advance(HOUR_MS);
    await buy(store, -500);
    await assert.rejects(buy(store, 1, resetAt + 2 * HOUR_MS), { code: 'out-of-bounds' });
  }
});
