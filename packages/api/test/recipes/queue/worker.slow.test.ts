/** Tests the order, the retries, the crashes and the stop of a queue's workers, under a virtual clock. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type FailedAttempt, op, Store, StoreError } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';

function sleep(store: Store, delayMs: number): Promise<void> {
  return new Promise((resolve) => void store.clock.after(delayMs, resolve));
}

function warningsOf(t: TestContext): () => readonly string[] {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  return () => mock.calls.map((call) => String(call.arguments[0]));
}

async function keysOf(store: Store, prefix: string): Promise<readonly string[]> {
  return (await store.kv.range({ prefix })).keyValues.map(({ key }) => key.toString());
}

test('jobs start by priority, and then in the order in which they were added', async () => {
  const store = testStore();
  const queue = store.queue<number>('q');
  const jobs = Array.from({ length: 200 }, (_, index) => ({ index, priority: Math.floor(store.random() * 7) - 3 }));
  for (const { index, priority } of jobs) await queue.add(index, { priority, id: String(index) });
  const started: number[] = [];
  await queue.pause();
  void queue.work(({ value }) => void started.push(value));
  await store.clock.advance(10);
  const deletions = jobs.filter(({ index }) => index % 3 === 0).map(({ index }) => op.delete(`q/jobs/${index}`));
  await store
    .txn()
    .do(...deletions)
    .commit();
  await queue.resume();
  await store.clock.advance(10);
  const expected = jobs.filter(({ index }) => index % 3 !== 0).toSorted((one, other) => other.priority - one.priority);
  assert.deepEqual(
    started,
    expected.map(({ index }) => index),
  );
  await store.close();
  assert.deepEqual(await keysOf(store.another(), 'q/.queue/priority/'), []);
});

test('a failing job is retried with exponential backoff, and each failure is passed to onFailure', async () => {
  const store = testStore();
  const queue = store.queue<number[]>('q', {
    retryAfterMs: 1_000,
    retryAfterMaxMs: 5_000,
    attempts: 2,
    keepFailedMs: 60_000,
  });
  await queue.add([1], { id: 'a', attempts: 5 });
  const [begunMs, startsMs] = [store.clock.nowMs(), [] as number[]];
  const failures: [string, FailedAttempt<number[]>][] = [];
  void queue.work(
    ({ attempt, value }) => {
      startsMs.push(store.clock.nowMs() - begunMs);
      value.push(attempt);
      throw new Error(`try ${attempt}`);
    },
    { onFailure: (error, failure) => failures.push([(error as Error).message, failure]) },
  );
  await store.clock.advance(20_000);
  assert.deepEqual(
    startsMs.map((ms) => Math.floor(ms / 1_000)),
    [0, 1, 3, 7, 12],
  );
  assert.deepEqual(
    failures,
    [1_000, 2_000, 4_000, 5_000, undefined].map((retryAfterMs, index) => [
      `try ${index + 1}`,
      { id: 'a', value: [1], attempt: index + 1, retryAfterMs },
    ]),
  );
  await store.clock.advance(50_000);
  assert.deepEqual(await queue.failed(), [{ id: 'a', value: [1], error: 'try 5' }]);
  await store.clock.advance(4_000);
  assert.deepEqual(await queue.failed(), []);
  await store.close();
});

test('a worker keeps running when its onFailure hook throws', async (t) => {
  const warnings = warningsOf(t);
  const store = testStore();
  const queue = store.queue('q', { attempts: 1 });
  for (const id of ['a', 'b']) await queue.add(1, { id });
  void queue.work(() => Promise.reject(Object.create(null) as Error), { onFailure: () => assert.fail('in the hook') });
  await store.clock.advance(10);
  assert.equal((await queue.counts()).failed, 2);
  assert.equal(warnings().filter((text) => text.includes('in the hook')).length, 2);
  await store.close();
});

/**
 * Starts a process again and again. The job `poison` kills it. Returns the attempts at which the other jobs were done.
 */
async function crashLoop(
  store: TestStore,
  names: readonly string[],
  attempts: number,
  parallel: number,
): Promise<string[]> {
  const done: string[] = [];
  for (let restart = 0; restart < 10; restart += 1) {
    const process = store.another();
    const handler = async ({ id }: { readonly id: string }): Promise<void> => {
      await sleep(process, id === 'poison' ? 10 : 1_000);
      if (id !== 'poison') return void done.push(id);
      process.crash();
      await new Promise(() => {});
    };
    for (const name of names) void process.queue(name, { attempts }).work(handler, { parallel });
    await store.clock.advance(15_000);
    process.crash();
  }
  return done.toSorted();
}

for (const attempts of [2, 3, 5]) {
  test(`a job that crashes its process does not fail other jobs (attempts: ${attempts})`, async () => {
    const store = testStore();
    const queue = store.queue('q');
    for (const id of ['a', 'b', 'poison', 'c']) await queue.add(id, { id });
    assert.deepEqual(await crashLoop(store, ['q'], attempts, 4), ['a', 'b', 'c']);
    assert.deepEqual(await queue.failed(), [
      { id: 'poison', value: 'poison', error: 'the process ended before the job did, or lost contact with the store' },
    ]);
  });
}

test('a job that crashes its process fails for good, also if it has more attempts than its worker', async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 5 });
  for (const id of ['a', 'poison']) await queue.add(id, { id });
  assert.deepEqual(await crashLoop(store, ['q'], 1, 4), ['a']);
  assert.equal((await queue.get('poison'))?.state, 'failed');
});

test('a job that crashes its process does not fail jobs from another queue in that process', async () => {
  const store = testStore();
  await store.queue('good').add(1, { id: 'a' });
  await store.queue('bad').add(1, { id: 'poison' });
  assert.deepEqual(await crashLoop(store, ['good', 'bad'], 3, 1), ['a']);
  assert.deepEqual([(await store.queue('good').counts()).failed, (await store.queue('bad').counts()).failed], [0, 1]);
});

test("a crash does not count against a job's attempt limit if the worker runs jobs in parallel", async () => {
  const store = testStore();
  const options = { attempts: 3, retryAfterMs: 0 };
  await store.queue('q').add(1, { id: 'parent' });
  for (let crash = 0; crash < 2; crash += 1) {
    const process = store.another();
    void process.queue('q', options).work(() => new Promise(() => {}), { parallel: 2 });
    await store.clock.advance(10);
    process.crash();
    await store.clock.advance(11_000);
  }
  const queue = store.queue('q', options);
  const started: string[] = [];
  const handler = async ({ id, attempt }: { readonly id: string; readonly attempt: number }): Promise<void> => {
    started.push(`${id} ${attempt}`);
    if (id === 'child') return;
    await queue.add(1, { id: 'child' });
    while (!started.includes('child 1')) await sleep(store, 10_000);
    throw new Error('wrong');
  };
  void queue.work(handler, { parallel: 2, ttlMs: 600_000 });
  await store.clock.advance(290_000);
  assert.deepEqual(started, ['parent 3']);
  await store.clock.advance(30_000);
  assert.deepEqual(started, ['parent 3', 'child 1', 'parent 4', 'parent 5']);
  await store.close();
});

test("a worker does not touch application keys under the queue's prefix", async (t) => {
  const warnings = warningsOf(t);
  const store = testStore();
  const queue = store.queue('q');
  const foreign = ['q/jobs/text', 'q/jobs/object', 'q/jobs/null', 'q/failed/text', 'q/paused', 'q/workers/1'];
  const values = ['plain', '{"a":1}', 'null', 'plain', '', ''];
  for (const [index, key] of foreign.entries()) await store.kv.put(key, values[index] as string);
  await store.kv.put(Buffer.from([...Buffer.from('q/jobs/'), 0xff]), 'bytes');
  await queue.add(1, { id: 'real' });
  const done: string[] = [];
  void queue.work(({ id }) => void done.push(id));
  await store.clock.advance(100);
  const { revision } = await store.kv.range({ countOnly: true });
  await store.clock.advance(60_000);
  assert.deepEqual([done, await queue.failed(), warnings().length], [['real'], [], 3]);
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
  assert.deepEqual(await Promise.all(foreign.map(async (key) => (await store.kv.get(key))?.value.toString())), values);
  await store.close();
});

test('close() lets a running job finish and acquire locks, but starts no new job', async () => {
  const store = testStore();
  const queue = store.queue('q');
  for (const id of ['a', 'b']) await queue.add(1, { id });
  const done: string[] = [];
  const handler = async (
    { id }: { readonly id: string },
    { signal }: { readonly signal: AbortSignal },
  ): Promise<void> => {
    await sleep(store, 8_000);
    signal.throwIfAborted();
    await store.lock('lock', () => done.push(id));
  };
  const working = queue.work(handler, { ttlMs: 2_000, graceMs: 10_000 });
  await store.clock.advance(10);
  const other = store.another();
  const closed = [store.close({ timeoutMs: 20_000 }), store.close()];
  await other.clock.advance(8_100);
  await Promise.all([working, ...closed]);
  assert.deepEqual([done, await keysOf(other, 'q/jobs/'), await keysOf(other, 'q/claims/')], [['a'], ['q/jobs/b'], []]);
});

test('close() stops waiting for a hung job after timeoutMs', async () => {
  const store = testStore();
  await store.queue('q').add(1);
  void store.queue('q').work(() => new Promise(() => {}));
  await store.clock.advance(10);
  await assert.rejects(store.close({ timeoutMs: -1 }), { kind: 'invalid', message: /timeoutMs is -1/ });
  await Promise.all([store.close({ timeoutMs: 5_000 }), store.another().clock.advance(5_001)]);
});

test("a handler's signal is aborted after graceMs, and the attempt does not count", async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.add(1, { id: 'a' });
  const stopping = new AbortController();
  const working = queue.work(
    (_, { signal }) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(new Error('stop')))),
    { signal: stopping.signal, graceMs: 3_000 },
  );
  await store.clock.advance(10);
  stopping.abort();
  await store.clock.advance(2_900);
  assert.equal((await queue.get('a'))?.state, 'running');
  await store.clock.advance(200);
  await working;
  const { state, failures } = (await queue.get('a')) ?? assert.fail();
  assert.deepEqual([state, failures, await keysOf(store, 'q/.queue/')], ['waiting', 0, []]);
});

test('each job runs once, on its first attempt, despite lost responses', async () => {
  const store = testStore({ seed: 7 });
  const queue = store.queue<number>('q');
  for (let job = 0; job < 100; job += 1) await queue.add(job);
  const runs: string[] = [];
  for (let worker = 0; worker < 3; worker += 1) {
    const lossy = store.another({ losses: 0.1, delayMs: 5 }).queue<number>('q');
    void lossy.work(({ value, attempt }) => void runs.push(`${value} ${attempt}`), { parallel: 4, ttlMs: 3_600_000 });
  }
  while ((await queue.counts()).waiting + (await queue.counts()).running > 0) await store.clock.advance(10_000);
  assert.deepEqual(runs.toSorted(), Array.from({ length: 100 }, (_, job) => `${job} 1`).toSorted());
});

for (const owner of ['queue', 'job']) {
  test(`a job is not retried after its worker crashes if the ${owner} is limited to one attempt`, async () => {
    const store = testStore();
    const options = { attempts: owner === 'queue' ? 1 : 5 };
    await store.queue('q').add(1, { id: 'charge', ...(owner === 'job' && { attempts: 1 }) });
    let starts = 0;
    for (let restart = 0; restart < 2; restart += 1) {
      const process = store.another();
      void process.queue('q', options).work(() => new Promise(() => (starts += 1)), { parallel: 2 });
      await store.clock.advance(10);
      process.crash();
      await store.clock.advance(11_000);
    }
    const { state, failures, error } = (await store.queue('q').get('charge')) ?? assert.fail();
    assert.deepEqual(
      [starts, state, failures, error],
      [1, 'failed', 1, 'the process ended before the job did, or lost contact with the store'],
    );
  });
}

test("a graceful worker shutdown does not overwrite the error from a job's previous attempt", async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.add(1, { id: 'a' });
  const errors: unknown[] = [];
  for (const end of ['crash', 'close'] as const) {
    const process = store.another();
    void process
      .queue('q')
      .work((_, { signal }) => new Promise((_resolve, reject) => signal.addEventListener('abort', reject)));
    await store.clock.advance(10);
    await Promise.all([process[end](), store.clock.advance(11_000)]);
    errors.push((await queue.get('a'))?.error);
  }
  assert.deepEqual(errors, [
    'the process ended before the job did, or lost contact with the store',
    'the process ended before the job did, or lost contact with the store',
  ]);
});

for (const caller of ['the handler', "a listener of the handler's signal"]) {
  test(`close() lets a job finish when ${caller} calls it`, async () => {
    const store = testStore();
    const other = store.another();
    await store.queue('q').add(1);
    const close = (): void => void store.close({ timeoutMs: 20_000 });
    void store.queue('q').work(async (_, { signal }) => {
      if (caller === 'the handler') close();
      else signal.addEventListener('abort', close);
      await sleep(store, 5_000);
      await store.lock('lock', () => store.kv.put('result', ''));
    });
    await other.clock.advance(10);
    close();
    await other.clock.advance(6_000);
    assert.deepEqual([await keysOf(other, 'result'), await keysOf(other, 'q/jobs/')], [['result'], []]);
  });
}

test('destroy() refuses to delete the jobs of a nested queue', async () => {
  const store = testStore();
  const names = ['mail', 'mail/failed', 'mail/jobs/urgent', 'mail/jobsite'];
  for (const name of names) await store.queue(name).add(1, { id: 'a' });
  for (const nested of ['mail/failed', 'mail/jobs/urgent']) {
    await assert.rejects(store.queue('mail').destroy(), { kind: 'invalid', message: new RegExp(`queue '${nested}'`) });
    assert.equal((await store.queue(nested).counts()).waiting, 1);
    await store.queue(nested).destroy();
  }
  await store.queue('mail').destroy();
  assert.deepEqual(await keysOf(store, 'mail'), ['mail/jobsite/jobs/a']);
});

test("control characters in a job's key are escaped in warnings", async (t) => {
  const warnings = warningsOf(t);
  const store = testStore();
  await store.kv.put('q/jobs/\x1b[2J\x9b', 'plain');
  void store.queue('q').work(() => {});
  await store.clock.advance(10);
  assert.deepEqual(warnings(), [
    "a worker skipped the key '\\x1B[2J\\x9B' under q/jobs/: " +
      'its value is not a job: expected JSON such as {"value":"hello","failures":0}. ' +
      'To delete the key, run: quorate queue remove QUEUE ID',
  ]);
  await store.close();
});

test('a job does not lose an attempt if its worker stops before learning that the claim succeeded', async (t) => {
  const store = testStore();
  const [queue, lossy, stopping] = [store.queue('q'), store.another(), new AbortController()];
  const working = lossy.queue('q').work(() => assert.fail('the job has started'), { signal: stopping.signal });
  await store.clock.advance(10);
  const backend = Store.backendOf(lossy);
  const txn = backend.txn.bind(backend);
  const losing: typeof txn = async (...given) => {
    await txn(...given);
    stopping.abort();
    throw new StoreError('unavailable', 'unknown', 'the connection was lost');
  };
  t.mock.method(backend, 'txn', losing, { times: 1 });
  await queue.add(1, { id: 'a' });
  await store.clock.advance(10);
  await working;
  const { state, failures } = (await queue.get('a')) ?? assert.fail();
  assert.deepEqual([state, failures], ['waiting', 0]);
});

test('an idle worker stops promptly while the store is unavailable', async (t) => {
  const store = testStore();
  const [cutOff, stopping] = [store.another(), new AbortController()];
  const working = cutOff.queue('q').work(() => {}, { signal: stopping.signal });
  await store.clock.advance(10);
  const refusal = new StoreError('unavailable', 'rejected', 'no leader');
  for (const call of ['txn', 'range'] as const) {
    t.mock.method(Store.backendOf(cutOff), call, () => Promise.reject(refusal));
  }
  await store.queue('q').add(1);
  await store.clock.advance(10);
  stopping.abort();
  assert.equal(await Promise.race([working, store.clock.advance(1_000).then(() => 'still working')]), undefined);
});

test('errors for invalid options list the allowed values', async () => {
  const store = testStore();
  assert.throws(() => store.queue('q', { retryAfterMaxMs: 5 }), /expected at least retryAfterMs, which is 10000/);
  await assert.rejects(store.queue('q').add(1, { priority: 0.5 }), /expected an integer from -2097152 to 2097152/);
  assert.throws(() => store.queue('q').jobs({ state: 'over' as never }), /waiting/);
});
