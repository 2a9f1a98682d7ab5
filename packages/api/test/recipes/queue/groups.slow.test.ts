/** Tests groups, the rate limit, and putting a job off, under a virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { PLACES, wait } from './fleet.js';

for (const [place, processOf] of Object.entries(PLACES)) {
  test(`the jobs in a group run one at a time without delaying other groups (dispatcher ${place})`, async () => {
    const store = testStore();
    const queue = store.queue<number>('q');
    const values = Array.from({ length: 50 }, (_, value) => value);
    // Neither the ids nor the priorities give the order.
    await queue.addMany(values.map((value) => ({ value, group: 'a', id: String(99 - value), priority: value % 3 })));
    await queue.add(-1, { group: 'a/b' });
    const events: number[] = [];
    for (const process of [processOf(store), processOf(store)]) {
      const handler = ({ value }: { value: number }) =>
        events.push(value) && wait(process, 100).then(() => events.push(value));
      void process.queue<number>('q').work(handler, { parallel: 3 });
    }
    await store.clock.advance(50);
    assert.deepEqual(new Set(events), new Set([0, -1]));
    await store.clock.advance(6_000);
    assert.deepEqual(
      events.filter((value) => value >= 0),
      values.flatMap((value) => [value, value]),
    );
    assert.equal((await store.kv.range({ from: 'q/.queue/behind', to: 'q/.queue/q' })).count, 0);
  });

  test(`a queue's rate limit is shared by all workers (dispatcher ${place})`, async () => {
    const store = testStore();
    await store.queue('q').addMany(Array.from({ length: 50 }, (_, value) => ({ value })));
    const [begunMs, minutes] = [store.clock.nowMs(), [] as number[]];
    const options = { attempts: 1, rateLimit: { count: 10, perMs: 60_000 } };
    const handler = () => minutes.push(Math.floor((store.clock.nowMs() - begunMs) / 60_000));
    for (const _ of [1, 2, 3]) void processOf(store).queue('q', options).work(handler, { parallel: 8, ttlMs: 600_000 });
    await store.clock.advance(245_000);
    assert.deepEqual(
      minutes,
      Array.from({ length: 50 }, (_, at) => Math.floor(at / 10)),
    );
    assert.deepEqual((await store.queue('q').workers())[0]?.rateLimit, options.rateLimit);
  });
}

test('a delayed or retrying job blocks its group, but a permanently failed job does not', async () => {
  await using store = testStore();
  const [queue, runs] = [store.queue('q', { attempts: 2, retryAfterMs: 1_000 }), [] as string[]];
  for (const id of ['bad', 'removed', 'late', 'last']) {
    await queue.add(1, { id, group: 'g', delayMs: id === 'late' ? 5_000 : 0 });
  }
  await queue.remove('removed');
  void queue.work((job) => assert.ok(job.group === 'g' && runs.push(job.id) > 2), { parallel: 4 });
  await store.clock.advance(3_000);
  const { state, group, failures } = (await queue.get('bad')) ?? assert.fail();
  assert.deepEqual([state, group, failures, await queue.retry('bad')], ['failed', 'g', 2, true]);
  await store.clock.advance(3_000);
  assert.deepEqual(runs, ['bad', 'bad', 'late', 'last', 'bad']);
});

test("the remaining jobs in a group run after the group's first job is removed", async () => {
  await using store = testStore();
  const [queue, runs] = [store.queue('q'), [] as string[]];
  for (const id of ['a', 'b']) {
    await queue.add(1, { id, group: id, delayMs: 3_600_000 });
    await store
      .txn()
      .do(await queue.prepare(1, { id: `${id}2`, group: id }), await queue.prepare(1, { id: `${id}1`, group: id }))
      .commit();
  }
  void queue.work(({ id }) => runs.push(id));
  await store.clock.advance(100);
  await queue.remove('a');
  for (const key of ['q/jobs/b', 'q/delays/b', 'q/jobs/b2']) await store.kv.delete(key);
  await store.clock.advance(100);
  assert.deepEqual(runs, ['a2', 'a1']);
  await store.clock.advance(61_000);
  assert.deepEqual(runs, ['a2', 'a1', 'b1']);
});

test('postponing a job neither consumes an attempt nor counts as a failure', async () => {
  await using store = testStore();
  const [queue, attempts] = [store.queue('q', { attempts: 1 }), [] as number[]];
  await queue.add(1, { id: 'a' });
  void queue.work(({ attempt }) => assert.ok(attempts.push(attempt) > 2, new JobError('busy', { postponeMs: 1_000 })), {
    onFailure: () => attempts.push(-1),
  });
  await store.clock.advance(900);
  const { state, failures, error } = (await queue.get('a')) ?? assert.fail();
  assert.deepEqual([attempts.length, state, failures, error], [1, 'delayed', 0, 'busy']);
  await store.clock.advance(2_000);
  assert.deepEqual([attempts, await queue.get('a')], [[1, 1, 1], undefined]);
});

test('the reason for postponing a job is kept until the job fails or is deleted', async () => {
  await using store = testStore();
  const queue = store.queue('q');
  const errors = new Map(
    ['done', 'failed', 'removed', 'old'].map((id) => [id, [new JobError('busy', { postponeMs: 1_000 })]]),
  );
  errors.get('failed')?.push(new JobError('broken', { retryAfterMs: 1_000 }), new JobError('broken', { retry: false }));
  for (const id of errors.keys()) await queue.add(1, { id });
  void queue.work(
    ({ id }) => {
      const error = errors.get(id)?.shift();
      if (error) throw error;
    },
    { onFailure: () => {} },
  );
  await store.clock.advance(500);
  assert.equal((await store.kv.get('q/jobs/done'))?.version, 1);
  for await (const { key, value } of store.kv.scan({ prefix: 'q/' })) await store.kv.put(`copy-${String(key)}`, value);
  void store.queue('copy-q').work(() => {});
  await store.clock.advance(10);
  assert.equal((await store.queue('copy-q').get('done'))?.error, 'busy');
  await queue.remove('removed');
  // An operator who deletes a job by hand leaves its marker.
  for (const kind of ['jobs', 'delays']) await store.kv.delete(`q/${kind}/old`);
  assert.equal((await queue.get('failed'))?.error, 'busy');
  await store.clock.advance(1_000);
  assert.equal((await queue.get('failed'))?.error, 'broken');
  await store.clock.advance(2_000);
  assert.equal((await store.kv.range({ prefix: 'q/.queue/postponed/' })).count, 0);
});

test('finishing a job that another worker postponed deletes the record of the postponement', async () => {
  for (const others of [0, 3]) {
    await using store = testStore();
    const [queue, first, second] = [store.queue('q'), new AbortController(), new AbortController()];
    await queue.add('postponed', { id: 'a' });
    void queue.work(() => Promise.reject(new JobError('busy', { postponeMs: 100 })), { signal: first.signal });
    await store.clock.advance(50);
    first.abort();
    await store.clock.advance(100);
    await queue.addMany(Array.from({ length: others }, () => ({ value: 'plain' })));
    const marks: unknown[] = [];
    const handler = async (): Promise<void> => {
      if (others === 0) second.abort();
      marks.push((await store.kv.get('q/.queue/postponed/a')) !== undefined);
    };
    void queue.work(handler, { signal: second.signal });
    await store.clock.advance(100);
    assert.deepEqual(marks, [true, ...Array.from({ length: others }, () => false)]);
    assert.equal(await store.kv.get('q/.queue/postponed/a'), undefined);
  }
});

test('errors for invalid groups, limits and delays list the allowed values', async () => {
  await using store = testStore();
  await assert.rejects(store.queue('q').add(1, { group: 7 as never }), /group is 7.*1 to 256/);
  assert.throws(() => store.queue('q', { rateLimit: { count: 5 } as never }), /rateLimit.perMs/);
  assert.throws(() => new JobError('busy', { postponeMs: 1, retry: false }), /cannot combine/);
});

test("shortening a queue's rate limit period takes effect immediately, even if the limit was reached", async () => {
  await using store = testStore();
  await store.queue('q').addMany([1, 2, 3].map((value) => ({ value })));
  const periods: number[] = [];
  for (const perMs of [86_400_000, 1_000]) {
    void store.queue('q', { rateLimit: { count: 2, perMs } }).work(() => periods.push(perMs));
    await store.clock.advance(100);
  }
  assert.deepEqual(periods, [86_400_000, 86_400_000, 1_000]);
});
