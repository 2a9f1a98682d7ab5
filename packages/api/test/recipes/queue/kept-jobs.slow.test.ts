/** Tests the finished jobs that a queue keeps, and the wait for them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';
import { openMember } from '../../local-stores.js';

test('finished() waits across retries until the job succeeds or fails permanently', async () => {
  await using store = testStore();
  const queue = store.queue<number>('q', { keepDoneMs: 60_000, attempts: 2, retryAfterMs: 100 });
  const jobs = await queue.addMany([{ value: 1 }, { value: 2 }, { value: -1 }]);
  const ends = Promise.all(jobs.map(({ id }) => store.another({ losses: 0.3 }).queue('q').finished(id)));
  void queue.work(({ value, attempt }, { completion }) => {
    if (attempt === 1 || value < 0) throw new Error('no');
    if (value === 2) completion.do(op.put('written', ''));
    return { twice: 2 * value };
  });
  await store.clock.advance(50_000);
  assert.deepEqual(
    (await ends).map((job) => [job?.state, job?.value, job?.result, job?.error]),
    [
      ['done', 1, { twice: 2 }, undefined],
      ['done', 2, { twice: 4 }, undefined],
      ['failed', -1, undefined, 'no'],
    ],
  );
  assert.equal((await queue.counts()).done, 2);
  await store.clock.advance(11_000);
  assert.deepEqual([await queue.finished(jobs[0]?.id ?? ''), (await queue.counts()).done], [undefined, undefined]);
});

test('a job is not rerun if its result cannot be stored', async () => {
  await using store = testStore();
  const queue = store.queue('q', { keepDoneMs: 60_000 });
  const results: unknown[] = [1n, 'x'.repeat(2 ** 20), 'small'];
  for (const id of ['a', 'b', 'c']) await queue.add(id === 'c' ? 'x'.repeat(2 ** 20) : 0, { id });
  void queue.work(() => results.shift());
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((id) => queue.finished(id)));
  assert.match(
    `${a?.state} ${a?.error}, ${b?.state} ${b?.error}`,
    /^done .*cannot be serialized as JSON.*, done .*too large/,
  );
  assert.deepEqual([c?.value, c?.result], [null, 'small']);
});

test('finished() stops waiting if it times out or is aborted, the job is removed, or the store closes', async () => {
  await using store = testStore();
  const [queue, other, stop] = [store.queue('q'), store.another(), new AbortController()];
  await queue.add(1, { id: 'a' });
  const waits = [
    queue.finished('a', { deadlineMs: 100 }),
    queue.finished('a', { signal: stop.signal }),
    other.queue('q').finished('a'),
    queue.finished('a'),
  ].map((wait) => wait.catch(({ code }: { code: string }) => code));
  await store.clock.advance(200);
  stop.abort();
  await other.close();
  await queue.remove('a');
  assert.deepEqual(await Promise.all(waits), ['timeout', 'cancelled', 'stopped', undefined]);
});

test('a worker keeps processing jobs when their results are too large to store', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning', () => {}).mock;
  const opened = await openMember('plain', { quotaBytes: 4 * 2 ** 20 });
  t.after(() => opened.close());
  const [queue, large] = [opened.store.queue('q', { keepDoneMs: 3_600_000 }), 'x'.repeat(900_000)];
  const jobs = await queue.addMany(Array.from({ length: 15 }, (_, value) => ({ value })));
  void queue.work(({ value }, { completion }) => {
    if (value === 0) completion.do(op.put('written', large));
    return large;
  });
  assert.equal(await queue.finished(jobs[14]?.id ?? '', { deadlineMs: 60_000 }), undefined);
  assert.deepEqual([await queue.failed(), (await queue.get(jobs[1]?.id ?? ''))?.state], [[], 'done']);
  assert.match(String(warnings.calls[0]?.arguments[0]), /cannot retain a finished job/);
});

test('a failed job does not report the result of an earlier job with the same id', async () => {
  await using store = testStore();
  const queue = store.queue('q', { keepDoneMs: 60_000, keepFailedMs: 1_000, rememberMs: 1_000, attempts: 1 });
  void queue.work(({ value }) => assert.ok(value));
  for (const [value, state] of [
    [true, 'done'],
    [false, undefined],
  ]) {
    await queue.add(value, { id: 'a' });
    await store.clock.advance(3_000);
    assert.equal((await queue.get('a'))?.state, state);
  }
});

test("finished() resolves even if its watch misses the job's completion", async (t) => {
  await using store = testStore();
  const [waiter, ends] = [store.another(), [] as unknown[]];
  const backend = Store.backendOf(waiter);
  const watch = backend.watch.bind(backend);
  const silent: typeof watch = (range, settings) => watch(range, { ...settings, noDelete: true });
  t.mock.method(backend, 'watch', silent);
  await store.queue('q').add(1, { id: 'a', delayMs: 2_000 });
  void store.queue('q', { keepDoneMs: 60_000 }).work((_, { completion }) => completion.do(op.put('written', '')));
  void waiter
    .queue('q')
    .finished('a')
    .then((job) => ends.push(job?.state, job?.result));
  await store.clock.advance(4_000);
  assert.deepEqual(ends, ['done', undefined]);
});

test('concurrent finished() calls on one queue share their requests to the store', async (t) => {
  await using store = testStore();
  const jobs = await store.queue('q').addMany(Array.from({ length: 300 }, (_, value) => ({ value })));
  const waiter = store.another();
  const ends = Promise.all(jobs.map(({ id }) => waiter.queue('q').finished(id)));
  await store.clock.advance(100);
  const mocks = (['range', 'txn', 'watch'] as const).map((name) => t.mock.method(Store.backendOf(waiter), name).mock);
  const requestsInMinute = async (): Promise<number> => {
    for (const mock of mocks) mock.resetCalls();
    await store.clock.advance(60_000);
    return mocks.reduce((sum, mock) => sum + mock.callCount(), 0);
  };
  assert.ok((await requestsInMinute()) < 60);
  void store.queue('q', { keepDoneMs: 60_000 }).work(({ value }) => value);
  assert.deepEqual(
    (await ends).map((job) => job?.result),
    [...jobs.keys()],
  );
  assert.equal(await requestsInMinute(), 0);
});

test('the oldest job results are evicted when the store is nearly full', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning', () => {}).mock;
  const opened = await openMember('plain', { quotaBytes: 8 * 2 ** 20 });
  t.after(() => opened.close());
  const queue = opened.store.queue('q', { keepDoneMs: 3_600_000 });
  void queue.work(() => 'x'.repeat(40_000));
  for (let at = 0; at < 300; at += 1) {
    // The store may refuse writes until it has compacted the deleted results.
    await waitUntil(() => queue.add(0, { id: `${at}` }).then(Boolean, () => false), 'the store takes a job');
    await queue.finished(`${at}`);
    if (at === 99) assert.equal((await queue.counts()).done, 100);
  }
  assert.deepEqual([await queue.get('0'), await queue.get('9')], [undefined, undefined]);
  assert.ok(((await queue.counts()).done ?? 0) >= 16);
  assert.ok(warnings.calls.some((call) => String(call.arguments[0]).includes('is deleting its oldest results early')));
});

test('small job results are not evicted when the store is nearly full of other data', async (t) => {
  await using store = testStore();
  const quota = t.mock.fn(async () => ({ bytesUsed: 31 * 2 ** 20, bytesMax: 32 * 2 ** 20 }));
  Object.assign(Store.backendOf(store), { quota });
  const queue = store.queue('q', { keepDoneMs: 3_600_000 });
  await queue.addMany(Array.from({ length: 200 }, (_, value) => ({ value })));
  void queue.work(() => 'x'.repeat(2_000));
  await store.clock.advance(60_000);
  assert.ok(quota.mock.callCount() > 1);
  assert.equal((await queue.counts()).done, 200);
});

test('history is compacted before any job results are evicted from a nearly full store', async (t) => {
  const opened = await openMember('plain', { quotaBytes: 8 * 2 ** 20 });
  t.after(() => opened.close());
  const { store } = opened;
  const queue = store.queue('q', { keepDoneMs: 3_600_000 });
  void queue.work(() => 'x'.repeat(140_000));
  const finishJob = async (): Promise<unknown> => await queue.finished((await queue.add(0)).id);
  // The results take 70 % of the quota, and the history 22 %, which is within its own limit.
  for (let job = 0; job < 42; job += 1) await finishJob();
  const { revision } = await store.kv.put('draft', '');
  for (const bytes of [920_000, 920_000, 0]) await store.kv.put('draft', Buffer.alloc(bytes));
  await finishJob();
  await waitUntil(() => store.kv.get('draft', { revision }).then(() => false, Boolean), 'the history is compacted');
  assert.equal((await queue.counts()).done, 43);
});
