/** Tests how a process returns to a barrier that it has not released. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';

test('a process that has lost its arrival passes again while the others are still there', async () => {
  await using store = testStore();
  const [lost] = await Promise.all([store, store.another()].map((one) => one.barrier('start', { count: 2 })));
  assert.ok(lost !== undefined);
  const { signal } = lost;
  await store.kv.delete(lost.key);
  await store.clock.advance(2_000);
  assert.ok(signal.aborted);

  await store.barrier('start', { count: 2, waitMs: 0 });
});
