/** Tests the deadlines of calls, counters that expire, repeated requests, and closing a store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { STORES } from '../stores.js';

for (const kind of STORES.filter(({ mode }) => mode === 'plain')) {
  const { name, skip } = kind;
  test(`increment(), append() and merge() support the ttlMs option on ${name}`, {
    skip,
  }, async () => {
    const opened = await kind.open();
    const { store } = opened;
    try {
      await store.kv.increment('n', { ttlMs: 600_000 });
      assert.equal(await store.kv.increment('n', { ttlMs: 900_000 }), 2);
      await store.kv.append('a', 'x', { ttlMs: 600_000, once: 'r' });
      await store.kv.merge('m', {}, { ttlMs: 600_000 });
      for (const key of ['n', 'a', 'm']) {
        const { lease } = (await store.kv.get(key)) ?? assert.fail();
        assert.equal((await store.leases.timeToLive(lease)).grantedSeconds, 600);
      }

      const txn = store.txn().do(op.increment('n'));
      assert.equal((await txn.commit({ once: 'r' })).repeated, undefined);
      assert.equal((await txn.commit({ once: 'r' })).repeated, true);

      const watch = store.watch({ key: 'w', deadlineMs: 60_000 });
      const batches = watch.batches();
      await batches.next();
      const waiting = batches.next();
      await watch[Symbol.asyncDispose]();
      assert.equal((await waiting).done, true);

      await store.close();
      await assert.rejects(store.kv.get('n'), { kind: 'unavailable' });
      await assert.rejects(store.kv.put('n', ''), { kind: 'unavailable' });
      await assert.rejects(store.leases.grant(5), { kind: 'unavailable' });
    } finally {
      await opened.close();
    }
  });
}

test('deadlineMs applies only to starting watch() and follow(), not to waiting for changes', async () => {
  const store = testStore();
  const starts = (from: typeof store): readonly AsyncGenerator<unknown, void>[] => [
    from.watch({ key: 'v', deadlineMs: 500 }).batches(),
    from.value('v').text({ initial: '' }).follow({ deadlineMs: 500 }),
  ];
  const late = starts(store.another({ delayMs: 1e9 })).map((loop) => assert.rejects(loop.next(), { code: 'timeout' }));
  const loops = starts(store);
  await Promise.all(loops.map((loop) => loop.next()));
  const changes = loops.map((loop) => loop.next());
  await store.clock.advance(1_000);
  await Promise.all(late);
  await store.kv.put('v', 'x');
  for (const { done } of await Promise.all(changes)) assert.equal(done, false);
});

test('a long counter key does not overflow the stack', async () => {
  const result: unknown = await testStore()
    .kv.increment('k'.repeat(300_000))
    .catch((error: unknown) => error);
  assert.ok(result === 1 || result instanceof StoreError, String(result));
});
