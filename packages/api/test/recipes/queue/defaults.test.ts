/** Tests the order of addMany() in long queues, jobs with one attempt at a stop, and dates given as delays. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { hashOf } from '@quorate/queue/common/order-keys';
import { Backlog } from '@quorate/queue/dispatch/backlog';
import { PAGE_JOBS } from './short-pages.js';

test('a long queue keeps the order of addMany() within each priority, also across workers', async (t) => {
  const { pageJobs } = Backlog;
  Backlog.pageJobs = PAGE_JOBS;
  t.after(() => void (Backlog.pageJobs = pageJobs));
  await using store = testStore();
  const queue = store.queue<number>('q');
  const jobs = Array.from({ length: 300 }, (_, value) => ({ value, id: `${value * 7}`, priority: 1 - (value % 3) }));
  for (let from = 0; from < jobs.length; from += 12) await queue.addMany(jobs.slice(from, from + 12));

  const started: number[] = [];
  while (started.length < jobs.length) {
    const stopping = new AbortController();
    await queue.work(({ value }) => started.push(value) % 75 === 0 && stopping.abort(), { signal: stopping.signal });
  }
  assert.deepEqual(
    started,
    jobs.toSorted((one, other) => other.priority - one.priority).map(({ value }) => value),
  );

  void queue.work(() => {});
  await store.clock.advance(1_000);
  assert.equal((await store.kv.range({ prefix: 'q/.queue/order/' })).count, 0);
});

test('addMany() keeps the order of ids with one hash', async () => {
  await using store = testStore();
  const ids = ['liquid', 'z', 'costarring', '2', '10', '1'];
  assert.equal(hashOf('liquid'), hashOf('costarring'));
  const queue = store.queue('q');
  await queue.addMany(ids.map((id) => ({ value: 0, id })));
  const started: string[] = [];
  void queue.work(({ id }) => started.push(id));
  await store.clock.advance(1_000);
  assert.deepEqual(started, ids);
});

test('a job with one attempt that a stop aborts runs again only if its handler postpones it', async () => {
  await using store = testStore();
  const queue = store.queue('pay', { attempts: 1 });
  await queue.addMany(['aborted', 'postponed'].map((id) => ({ value: 0, id })));

  const stopping = new AbortController();
  const working = queue.work(
    ({ id }, { signal }) =>
      new Promise((_, reject) => {
        const postponing = new JobError('stopping', { postponeMs: 0 });
        signal.addEventListener('abort', () => reject(id === 'aborted' ? (signal.reason as Error) : postponing));
      }),
    { parallel: 2, signal: stopping.signal, onFailure() {} },
  );
  await store.clock.advance(1_000);
  stopping.abort();
  await working;
  assert.deepEqual([(await queue.get('aborted'))?.state, (await queue.get('postponed'))?.state], ['failed', 'waiting']);
});

test('a date is refused as the delay of a job, and a century is not', async () => {
  await using store = testStore();
  const [dateMs, refusal] = [Date.UTC(2030, 0), { kind: 'invalid', message: /a duration, not a date/ }];
  await assert.rejects(store.queue('q').add(0, { delayMs: dateMs }), refusal);
  assert.throws(() => new JobError('later', { postponeMs: dateMs }), refusal);
  assert.throws(() => new JobError('later', { retryAfterMs: dateMs }), refusal);
  await store.queue('q').add(0, { delayMs: 100 * 365 * 86_400_000 });
});

test('addMany() leaves no key if it adds no job', async () => {
  await using store = testStore();
  const jobs = ['b', 'a'].map((id) => ({ id, value: 0 }));
  await store.queue('q').addMany(jobs);
  const { count } = await store.kv.range();
  await store.queue('q').addMany(jobs);
  assert.equal((await store.kv.range()).count, count);
});
