/** Tests that a queue's optional features ask nothing of a program, or of its user, that does not use them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Queue } from '@quorate/api';
import { TestStore, testStore } from '@quorate/member/test-store';
import { userWorld } from '@quorate/testkit';

test("a handler's context can be passed as call options", async () => {
  const store = testStore();
  await store.queue('q').add(1);
  void store.queue('q').work(async (job, context) => {
    await store.kv.get('key', context);
    await store.kv.put('key', 'written', { ...context, fence: job });
  });
  await store.clock.advance(10);
  assert.equal(String((await store.kv.get('key'))?.value), 'written');
  await store.close();
});

test('the job handler type accepts a context that contains only a signal', () => {
  const seen: number[] = [];
  const handler: Parameters<Queue<number>['work']>[0] = ({ value }) => seen.push(value);
  const job = { id: 'a', value: 7, attempt: 1, key: 'q/claims/a', revision: 1 };
  handler(job, { signal: new AbortController().signal });
  assert.deepEqual(seen, [7]);
});

test("a producer needs no permission on the queue's internal keys", async () => {
  const ranges = ['jobs', 'failed', 'done'].map((kind) => ({ key: `q/${kind}/`, rangeEnd: `q/${kind}0` }));
  const store = new TestStore(userWorld(ranges), {});
  const results = [await store.queue('q').add(1), await store.queue('q').add(2)];
  for (const producer of [store.another(), store]) results.push(await producer.queue('q').add(3, { id: 'a' }));
  assert.deepEqual(
    results.map(({ added }) => added),
    [true, true, true, false],
  );
  assert.equal((await store.kv.range({ prefix: 'q/jobs/' })).count, 3);
  await assert.rejects(store.queue('foreign').add(1), { kind: 'denied' });
});

test("a handler's context works behind a proxy that wraps its functions, as tracing does", async () => {
  await using store = testStore();
  const queue = store.queue('traced');
  const traced: ProxyHandler<{ signal: AbortSignal }> = {
    get(target, name, receiver) {
      const value = Reflect.get(target, name, receiver);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  };
  const seen: boolean[] = [];
  void queue.work((_, context) => void seen.push(new Proxy(context, traced).signal.aborted));
  await queue.add('');
  await store.clock.advance(100);
  assert.deepEqual(seen, [false]);
});
