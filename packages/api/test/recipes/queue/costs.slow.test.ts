/** Tests what a queue costs, and how it behaves at the limits of a real store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, type StoreError, when } from '@quorate/api';
import { connect } from '@quorate/client';
import { testStore } from '@quorate/member/test-store';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';
import { MODES, openMember } from '../../local-stores.js';
import { openClients } from '../../stores.js';

test('a worker makes at most one write per job, regardless of queue length', async () => {
  for (const [jobs, parallel, writes] of [
    [20, 1, 22],
    [200, 1, 202],
    [320, 16, 52],
  ] as const) {
    const store = testStore();
    const queue = store.queue('q');
    for (let job = 0; job < jobs; job += 1) await queue.add(job);
    const before = await store.kv.range({ countOnly: true });
    let done = 0;
    void queue.work(() => void (done += 1), { parallel });
    await store.clock.advance(10);
    const after = await store.kv.range({ countOnly: true });
    // The count includes the worker's key, and each slot's first claim and last result, which share no write.
    assert.deepEqual([done, after.revision - before.revision], [jobs, writes]);
    await store.close();
  }
});

test('a job just below the size limit can be retried and marked as failed', async (t) => {
  const opened = await openClients(QUORATE_ETCD);
  t.after(() => opened.close());
  const { store } = opened;
  const queue = store.queue<string>('q', { attempts: 2, retryAfterMs: 1, keepFailedMs: 600_000 });
  const adding = {
    ours: (id: string, value: string) => queue.add(value, { id }),
    // The smallest record of a job has nothing but `failures` beside the value, and so takes the longest values.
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

test("a job's value is sent once, to one worker, regardless of the number of workers and jobs", async (t) => {
  const opened = await openClients(QUORATE_ETCD);
  t.after(() => opened.close());
  for (const [workers, jobs] of [
    [1, 10],
    [8, 40],
  ] as const) {
    const name = `q${workers}`;
    const queue = opened.store.queue(name);
    const values = Array.from({ length: jobs }, (_, job) => `<value ${job} of ${name}>`);
    // Half of the jobs are there before the workers start, and the other half come while they watch.
    for (const value of values.slice(0, jobs / 2)) await queue.add(value);
    const links = await Promise.all(Array.from({ length: workers }, () => Link.to(opened.endpoints[0] ?? '')));
    t.after(() => Promise.all(links.map((link) => link.close())));
    for (const link of links) link.kept = [];
    const stores = await Promise.all(links.map((link) => connect(link.endpoint)));
    let done = 0;
    for (const store of stores) void store.queue(name).work(() => void (done += 1), { parallel: 2 });
    await waitUntil(async () => (await queue.counts()).workers === workers && done === jobs / 2, 'all workers wait');
    for (const value of values.slice(jobs / 2)) await queue.add(value, { priority: 1 });
    await waitUntil(() => done === jobs, 'all jobs are done');
    await Promise.all(stores.map((store) => store.close()));
    const text = Buffer.concat(links.flatMap((link) => link.kept ?? [])).toString('latin1');
    assert.deepEqual(text.match(/<value \d+ of q\d>/g)?.toSorted(), values.toSorted());
  }
});

const QUOTA_BYTES = 4 * 2 ** 20;

for (const mode of MODES) {
  const kinds = {
    'in this process': () => openMember(mode, { quotaBytes: QUOTA_BYTES }),
    'through a client': () => openClients(QUORATE_ETCD, mode, { 'quota-backend-bytes': String(QUOTA_BYTES) }),
  };
  for (const [kind, open] of Object.entries(kinds)) {
    test(`workers can drain a queue that has used up the storage quota (${kind}, ${mode})`, async (t) => {
      const opened = await open();
      t.after(() => opened.close());
      const queue = opened.store.queue<string>('app/q', { attempts: 2, retryAfterMs: 1, keepFailedMs: 600_000 });
      let added = 0;
      await assert.rejects(
        async () => {
          for (; ; added += 1) await queue.add('x'.repeat(200_000), { id: String(added) });
        },
        { kind: 'no-space' },
      );
      await queue.pause();
      await queue.resume();
      // Every job fails once, so that the workers write more than the reserve holds.
      void queue.work(({ id, attempt }) => assert.ok(attempt > 1 && id !== '0'), { parallel: 4 });
      const done = async (): Promise<number> => (await opened.store.kv.range({ prefix: 'app/q/done/' })).count;
      await waitUntil(async () => (await done()) === added - 1 && (await queue.counts()).failed === 1, 'all jobs end');
      await waitUntil(() => queue.add('more').then(() => true), 'the store takes jobs again');
    });
  }
}
