/** Tests rate limits in a store that is full, and with a count that changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/replica/test-store';
import { openMember } from '../stores.js';

test('a full store still refuses a call beyond the limit, and fails only a call that needs a slot', async (t) => {
  const opened = await openMember('plain', { quotaBytes: 1024 * 1024 });
  t.after(() => opened.close());
  const { store } = opened;
  const limit = { count: 1, perMs: 600_000 };
  await store.rateLimit('reached', limit);
  const fill = async (): Promise<void> => {
    for (let key = 0; key < 100; key++) await store.kv.put(`key/${key}`, 'x'.repeat(50_000));
  };
  await assert.rejects(fill, { kind: 'no-space' });
  assert.equal((await store.rateLimit('reached', limit)).allowed, false);
  await assert.rejects(store.rateLimit('free', limit), { kind: 'no-space' });
});

test('limits are refused with advice while other writes still have room', async (t) => {
  const opened = await openMember('plain', { quotaBytes: 1024 * 1024 });
  t.after(() => opened.close());
  const { store } = opened;
  const reached = { count: 1, perMs: 600_000 };
  await store.rateLimit('reached', reached);
  const call = (_: unknown, name: number) => store.rateLimit(`caller-${name % 20}`, { count: 5_000, perMs: 600_000 });
  let failures: unknown[] = [];
  for (let round = 0; round < 100 && failures.length === 0; round++) {
    const results = await Promise.allSettled(Array.from({ length: 100 }, call));
    failures = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  }
  await assert.rejects(Promise.reject(failures[0]), { kind: 'no-space', message: /lower count and perMs together/ });
  assert.ok((await store.kv.range({ prefix: 'quorate/limits/', limit: 1 })).count > 2_000);
  assert.equal((await store.rateLimit('reached', reached)).allowed, false);
  await store.kv.put('order', 'x'.repeat(400_000));
  assert.equal(await store.lock('a', () => 'held'), 'held');
});

test('a limit with a long name is not refused while most of the quota is free', async (t) => {
  const opened = await openMember('plain', { quotaBytes: 1024 * 1024 });
  t.after(() => opened.close());
  const limit = { count: 5_000, perMs: 600_000 };
  await Promise.all(Array.from({ length: 900 }, () => opened.store.rateLimit('a', limit)));
  assert.equal((await opened.store.rateLimit('x'.repeat(900), limit)).allowed, true);
});

test('earlier calls count against a count that was lowered or raised', async () => {
  const store = testStore();
  const call = (count: number): ReturnType<typeof store.rateLimit> => store.rateLimit('a', { count, perMs: 1_000 });
  await call(3);
  await store.clock.advance(500);
  await Promise.all([call(3), call(3)]);
  await store.clock.advance(500);
  assert.deepEqual(await call(2), { allowed: false, remaining: 0, retryAfterMs: 500 });
  assert.deepEqual(await call(5), { allowed: true, remaining: 2, retryAfterMs: 0 });
});
