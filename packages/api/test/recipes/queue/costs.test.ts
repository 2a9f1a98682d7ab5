/** Tests what a queue costs, and how it behaves at the limits of a real store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, type StoreError, when } from '@quorate/api';
import { testStore } from '@quorate/replica/test-store';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { openClients } from '../../stores.js';

test('a worker makes one write for each job, whatever the length of the queue', async () => {
  for (const [jobs, parallel] of [
    [50, 1],
    [500, 1],
    [500, 16],
  ] as const) {
    const store = testStore();
    const queue = store.queue('q');
    for (let job = 0; job < jobs; job += 1) await queue.add(job);
    const before = await store.kv.range({ countOnly: true });
    void queue.work(() => {}, { parallel });
    await store.clock.advance(10);
    const after = await store.kv.range({ prefix: 'q/done/', countOnly: true });
    // The worker's key and the first claim of each slot come on top.
    assert.deepEqual([after.count, after.revision - before.revision], [jobs, jobs + 1 + parallel]);
    await store.close();
  }
});

test('a job just below the size limit is retried and fails like any other', async (t) => {
  const opened = await openClients(QUORATE_ETCD);
  t.after(() => opened.close());
  const { store } = opened;
  const queue = store.queue<string>('q', { attempts: 2, retryAfterMs: 1, keepFailedMs: 600_000 });
  const adding = {
    ours: (id: string, value: string) => queue.add(value, { id }),
    // Release 0.3.0 stores less beside the value, and so takes longer values.
    olds: (id: string, value: string) =>
      store
        .txn()
        .when(...['jobs', 'done', 'failed'].map((kind) => when.absent(`q/${kind}/${id}`)))
        .do(op.put(`q/jobs/${id}`, JSON.stringify({ value, failures: 0 })))
        .commit(),
  };
  const lengths = new Map<string, number>();
  for (const [id, add] of Object.entries(adding)) {
    let [fits, fitsNot] = [1.5 * 2 ** 20 - 256, 1.5 * 2 ** 20];
    while (fits + 1 < fitsNot) {
      const length = (fits + fitsNot) >> 1;
      const refusal = await add(id, 'x'.repeat(length)).then(
        () => undefined,
        (error: StoreError) => error.code,
      );
      assert.equal(refusal ?? 'request-too-large', 'request-too-large');
      [fits, fitsNot] = refusal === undefined ? [length, fitsNot] : [fits, length];
      await store.kv.delete(`q/jobs/${id}`);
    }
    await add(id, 'x'.repeat(fits));
    lengths.set(id, fits);
  }
  const attempts: string[] = [];
  void queue.work(({ id, attempt }) => assert.fail(`${attempts.push(`${id} ${attempt}`)} ${'!'.repeat(400)}`));
  await waitUntil(async () => (await queue.counts()).failed === 2, 'both jobs fail');
  assert.deepEqual(attempts.toSorted(), ['olds 1', 'olds 2', 'ours 1', 'ours 2']);
  for (const { id, value, error } of await queue.failed()) {
    assert.deepEqual([value.length, error], [lengths.get(id), 'the job is too large to be stored with its error']);
  }
  await queue.pause();
  assert.deepEqual([await queue.retry('ours'), await queue.retry('olds')], [true, true]);
});
