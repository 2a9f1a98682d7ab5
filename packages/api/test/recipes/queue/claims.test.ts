/** Tests how a queue worker handles its claimed jobs when requests or watch events are delayed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const JOB = JSON.stringify({ value: 1, failures: 0 });

test('a worker runs a job only once when notified twice that the job is ready', async () => {
  const store = testStore();
  let runs = 0;
  const handler = (): Promise<void> => {
    runs += 1;
    return new Promise((resolve) => void store.clock.after(100, resolve));
  };
  void store.queue('work').work(handler, { parallel: 2 });
  await store.clock.advance(10);
  const other = store.another();
  store.pause();
  await other.kv.put('work/jobs/a', JOB);
  await other.kv.put('work/claims/a', 'another worker');
  await other.kv.delete('work/claims/a');
  store.resume();
  await store.clock.advance(1_000);
  assert.equal(runs, 1);
  await store.close();
});

test('a worker runs a job even if its claim request arrives late', async () => {
  const store = testStore();
  const queue = store.queue('work');
  const done: string[] = [];
  let lease = 0n;
  void queue.work(async ({ id, key }) => {
    lease = (await store.kv.get(key))?.lease ?? 0n;
    done.push(id);
  });
  await queue.add(1, { id: 'first' });
  await store.clock.advance(100);
  await store
    .txn()
    .do(op.put('work/jobs/late', JOB), op.put('work/claims/late', '', { lease }))
    .commit();
  await store.clock.advance(100);
  assert.deepEqual(done, ['first', 'late']);
  await store.close();
});
