/** Tests that a call which fails after its write does not claim to have written nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const away = (): Promise<never> => Promise.reject(new StoreError('unavailable', 'rejected', 'no endpoint'));

test('update() with a `once` id returns the written value even if rereading the key fails', async (t) => {
  const store = testStore();
  const stock = store.value('stock').json({ initial: 5 });
  const sell = (count: number): number => {
    t.mock.method(store.kv, 'get', away, { times: 1 });
    return count - 1;
  };
  assert.deepEqual([await stock.update(sell, { once: 'sale' }), await stock.get()], [4, 4]);
});

test('destroy() has an unknown outcome if it fails after deleting the jobs', async (t) => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.add(1);
  t.mock.method(Store.backendOf(store), 'txn').mock.mockImplementationOnce(away, 2);
  await assert.rejects(queue.destroy(), { kind: 'outcome-unknown', message: /the jobs were deleted/ });
  assert.equal((await queue.counts()).waiting, 0);
});
