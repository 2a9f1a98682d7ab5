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
