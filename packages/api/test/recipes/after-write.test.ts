/** Tests that a call which fails after its write does not claim to have written nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const away = (): Promise<never> => Promise.reject(new StoreError('unavailable', 'rejected', 'no endpoint'));

test('destroy() takes one read and one write, so a failure leaves the whole queue', async (t) => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.add(1);
  const { mock } = t.mock.method(Store.backendOf(store), 'txn');
  mock.mockImplementationOnce(away, 1);
  await assert.rejects(queue.destroy(), { code: 'unavailable', outcome: 'rejected' });
  assert.deepEqual([(await queue.counts()).waiting, await store.queues()], [1, ['q']]);

  mock.resetCalls();
  await queue.destroy();
  assert.deepEqual([mock.callCount(), (await queue.counts()).waiting, await store.queues()], [2, 0, []]);
});
