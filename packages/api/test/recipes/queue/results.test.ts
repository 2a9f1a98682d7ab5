/** Tests time limits, JobError and completions in detail, under a virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Completion, JobError, op, type StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

test('a handler that exceeds its time limit loses its concurrency slot and can no longer write', async () => {
  const store = testStore();
  const queue = store.queue<number>('q', { timeoutMs: 1_000, attempts: 1 });
  await queue.add(5_000, { id: 'late' });
  await queue.add(2_000, { id: 'patient', timeoutMs: 3_000 });
  const events: string[] = [];
  void queue.work(async (job, context) => {
    await new Promise<void>((resolve) => void store.clock.after(job.value, resolve));
    context.completion.do(op.put(`done/${job.id}`, ''));
    const write = await store.kv.put('fenced', '', { fence: job }).then(
      () => 'written',
      (error: StoreError) => error.code,
    );
    events.push(`${job.id} ${write} ${(context.signal.reason as StoreError | undefined)?.code}`);
  });
  await store.clock.advance(6_000);
  assert.deepEqual(events, ['patient written undefined', 'late lock-lost timeout']);
  assert.deepEqual(await queue.failed(), [
    { id: 'late', value: 5_000, error: 'the job has exceeded its time limit of 1000 ms' },
  ]);
  assert.deepEqual(
    (await store.kv.range({ prefix: 'done/' })).keyValues.map(({ key }) => key.toString()),
    ['done/patient'],
  );
  await store.close();
});

test("a stopping worker waits for a hung handler only until the job's time limit", async () => {
  const store = testStore();
  const [queue, stopping] = [store.queue('q', { timeoutMs: 1_000 }), new AbortController()];
  await queue.add(1, { id: 'a' });
  const working = queue.work(() => new Promise(() => {}), { signal: stopping.signal });
  await store.clock.advance(10);
  stopping.abort();
  await Promise.all([working, store.clock.advance(1_000)]);
  assert.equal((await queue.get('a'))?.failures, 1);
});

test("a JobError with retryAfterMs overrides the queue's retry delay and consumes an attempt", async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 3, retryAfterMs: 10 });
  await queue.add(1);
  const pauses: unknown[] = [];
  void queue.work(({ attempt }) => Promise.reject(new JobError('429', { retryAfterMs: attempt * 5_000 })), {
    onFailure: (_, { retryAfterMs }) => pauses.push(retryAfterMs),
  });
  await store.clock.advance(14_000);
  assert.deepEqual(pauses, [5_000, 10_000]);
  await store.clock.advance(2_000);
  assert.deepEqual([pauses.length, (await queue.counts()).failed], [3, 1]);
  await store.close();
});

test('a worker whose lease expired can still complete its job unless another worker has started it', async () => {
  for (const hasRival of [false, true]) {
    const store = testStore();
    const slow = store.another();
    await store.queue('q').add(1, { id: 'a' });
    const work = (process: typeof store, name: string, durationMs: number): void =>
      void process.queue('q').work(async (_, { completion }) => {
        await new Promise<void>((resolve) => void process.clock.after(durationMs, resolve));
        completion.do(op.append('log', name));
      });
    work(slow, 'slow', 100);
    await store.clock.advance(10);
    slow.pause();
    if (hasRival) work(store, 'rival', 20_000);
    await store.clock.advance(15_000);
    slow.resume();
    await store.clock.advance(30_000);
    assert.deepEqual(
      [(await store.kv.get('log'))?.value.toString(), await store.queue('q').get('a')],
      [hasRival ? 'rival' : 'slow', undefined],
    );
  }
});

test("a job's completion writes are discarded if the handler throws or the job is removed", async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 1 });
  for (const id of ['throws', 'removed']) await queue.add(1, { id });
  let late: Completion | undefined;
  void queue.work(async ({ id }, { completion }) => {
    late = completion.do(op.put('effect', id));
    assert.ok(id !== 'throws' && (await queue.remove(id)));
  });
  await store.clock.advance(10);
  assert.deepEqual([await store.kv.get('effect'), (await queue.counts()).failed], [undefined, 1]);
  assert.throws(() => late?.do(op.put('effect', '')), /after its handler has returned/);
  await store.close();
});

test('invalid jobs and JobError options are rejected before anything is written', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await assert.rejects(queue.addMany('a' as never), /a list of jobs/);
  await assert.rejects(queue.addMany([{ value: 1 }, 2 as never]), /jobs\[1\] expects an options object/);
  await assert.rejects(queue.addMany([{ value: 1 }, { data: 2 } as never]), /jobs\[1\] has no option/);
  await assert.rejects(queue.addMany([{ value: 1 }, { value: undefined }]), /the value of jobs\[1\]/);
  await assert.rejects(queue.add(1, { timeoutMs: 0 }), /timeoutMs is 0/);
  assert.throws(() => store.txn().do(queue.prepare(1) as never), /an operation/);
  assert.throws(() => new JobError('', { retry: false, retryAfterMs: 1 }), /not both/);
  assert.throws(() => new JobError('', { retryAfterMs: Number.NaN }), /retryAfterMs is NaN/);
  assert.deepEqual([await queue.addMany([]), (await queue.counts()).waiting], [[], 0]);
  await store.close();
});

test('a job keeps its addedAt through a delay, a postponement, a failure and retry()', async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 2, retryAfterMs: 100 });
  const addedAt = store.clock.dateMs();
  await queue.add('', { id: 'a', delayMs: 500 });
  const seen: unknown[] = [];
  void queue.work(async (job) => {
    await store.kv.put('fenced', '', { fence: job });
    seen.push(job.addedAt);
    if (seen.length < 4) throw new JobError('later', seen.length === 1 ? { postponeMs: 100 } : {});
  });
  await store.clock.advance(10_000);
  await queue.retry('a');
  await store.clock.advance(10_000);
  assert.deepEqual(seen, [addedAt, addedAt, addedAt, addedAt]);
  await store.close();
});

test("a queue's rate limit applies to when jobs are claimed, not to when their handlers start", async () => {
  const [perMs, delayMs, frozenMs] = [2_000, 20, 500];
  const store = testStore({ seed: 1 });
  const worker = store.another({ delayMs });
  for (const job of [1, 2]) await store.queue('q').add(job);
  const starts: number[] = [];
  void worker.queue('q', { rateLimit: { count: 1, perMs } }).work(() => void starts.push(store.clock.nowMs()));
  const freeze = async (): Promise<void> => {
    for await (const _ of store.watch({ prefix: 'q/.queue/permits/' })) {
      worker.pause();
      store.clock.after(frozenMs, () => worker.resume());
      return;
    }
  };
  await Promise.all([freeze(), store.clock.advance(2 * perMs)]);
  const [firstMs = 0, secondMs = 0] = starts;
  assert.ok(secondMs - firstMs < perMs && secondMs - firstMs >= perMs - frozenMs - delayMs, starts.join());
});

test('with rememberMs: 0, a job id can be reused as soon as the job is done', async () => {
  await using store = testStore();
  const queue = store.queue<number>('q', { rememberMs: 0 });
  await queue.add(1, { id: 'page' });
  assert.equal((await queue.add(0, { id: 'page' })).added, false);

  const runs: number[] = [];
  void queue.work(({ value }, { completion }) => {
    runs.push(value);
    if (value === 2) completion.do(op.put('indexed', ''));
  });
  for (const edit of [2, 3]) {
    await queue.finished('page');
    await queue.add(edit, { id: 'page' });
  }
  await queue.finished('page');

  assert.deepEqual(runs, [1, 2, 3]);
  assert.throws(() => store.queue('q', { rememberMs: 60 }), /rememberMs, unless 0,.*from 1000/);
});

test('add() refuses a third argument, and adds no job', async () => {
  await using store = testStore();
  // @ts-expect-error -- BullMQ takes these arguments.
  const adding = store.queue('q').add('mail', {}, { delayMs: 1_000 });
  await assert.rejects(adding, { kind: 'invalid', message: /at most 2 arguments.*add\(value, options\)/ });
  assert.equal((await store.queue('q').counts()).waiting, 0);
});
