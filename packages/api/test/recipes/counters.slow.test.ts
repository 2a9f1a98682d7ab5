/** Counters that several clients contend for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { countOf, offer, settled } from './counter-setup.js';

test('a high-latency client is not starved when several clients decrement the same counter', async () => {
  await using store = testStore();
  await store.kv.put('stock', '300');
  const sales = [10, 10, 10, 50].map((delayMs, process) => {
    const own = store.another({ delayMs });
    return offer(own, 150, 2_000, (at) =>
      own.transact(async (tx) => {
        if (await tx.get(`orders/${process}-${at}`)) return;
        tx.put(`orders/${process}-${at}`, '');
        tx.do(op.increment('stock', -1, { min: 0 }));
      }),
    );
  });
  const endings = await settled(store, Promise.all(sales));
  assert.deepEqual([countOf(endings.flat(), 'ok'), countOf(endings.flat(), 'out-of-bounds')], [300, 300]);
  assert.ok(countOf(endings[3] ?? [], 'ok') >= 60, `the far process has sold ${countOf(endings[3] ?? [], 'ok')}`);
  assert.equal((await store.kv.range({ prefix: 'orders/' })).count, 300);
});
