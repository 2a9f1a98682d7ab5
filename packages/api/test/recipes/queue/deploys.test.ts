/** Tests that an attempt counts only a job's own failures, and that no job or hook stops the others. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError, op, Store, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const wait = (store: Store, ms: number) => new Promise<void>((resolve) => void store.clock.after(ms, resolve));

test("restarting workers during a long job does not use up the job's attempts", async () => {
  await using store = testStore();
  await store.queue('q').add(1);
  const attempts: number[] = [];
  for (const takesMs of [120_000, 120_000, 120_000, 31_500]) {
    const app = store.another();
    void app.queue('q', { attempts: 2 }).work(async ({ attempt }, { completion }) => {
      attempts.push(attempt);
      await wait(app, takesMs);
      completion.do(op.increment('done'));
    });
    await store.clock.advance(500);
    await Promise.all([app.close({ timeoutMs: 33_000 }), store.clock.advance(34_000)]);
    app.crash();
    await store.clock.advance(15_000);
  }
  assert.deepEqual([attempts, await store.value('done').json().get()], [[1, 1, 1, 1], 1]);
});

for (const lost of ['the request that refunds the attempt', "the response to another job's claim"]) {
  test(`[J7] shutting down a worker does not consume a job attempt, even if ${lost} is lost`, async (t) => {
    await using store = testStore();
    const [queue, app] = [store.queue('q'), store.another()];
    await queue.add(1);
    void app.queue('q').work(() => wait(app, 120_000), { parallel: 2 });
    await store.clock.advance(500);
    const backend = Store.backendOf(app);
    const txn = backend.txn.bind(backend);
    const isClaim = lost.endsWith('claim');
    const deploy = (): void => void app.close({ timeoutMs: 10_000 }).then(() => app.crash());
    const losing: typeof txn = async (...given) => {
      if (isClaim) await txn(...given).then(deploy);
      throw new StoreError('unavailable', 'unknown', 'the connection was lost');
    };
    t.mock.method(backend, 'txn', losing, { times: 1 });
    if (!isClaim) deploy();
    await queue.add(2);
    await store.clock.advance(30_000);
    const attempts: number[] = [];
    void queue.work(({ attempt }) => attempts.push(attempt));
    await store.clock.advance(500);
    assert.deepEqual(attempts, [1, 1]);
  });
}

test('an attempt is not counted if it failed only because the worker was stopped', async () => {
  const declined = new Error('declined');
  const cases: readonly (readonly [number, (context: { signal: AbortSignal }) => unknown, number])[] = [
    [5, ({ signal }) => new JobError('final', { retry: false, cause: signal.reason }), 0],
    [5, () => declined, 0],
    [1, () => AbortSignal.abort().reason, 0],
    [5, ({ signal }) => signal.aborted && declined, 1],
    [1, ({ signal }) => signal.aborted && declined, 0],
    [5, ({ signal }) => new Error('wrapped', { cause: signal.reason }), 1],
    [1, ({ signal }) => new Error('wrapped', { cause: signal.reason }), 0],
  ];
  for (const [attempts, errorOf, waiting] of cases) {
    await using store = testStore();
    const [queue, stop] = [store.queue('q', { attempts }), new AbortController()];
    await queue.add(1);
    await queue.work(
      (_, context) => {
        stop.abort();
        throw errorOf(context);
      },
      { signal: stop.signal },
    );
    assert.equal((await queue.counts()).waiting, waiting, `${attempts}: ${String(errorOf)}`);
  }
});

function untilAborted(_job: unknown, { signal }: { signal: AbortSignal }): Promise<void> {
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
}

test('jobs still run in parallel after three long pauses of their process', async () => {
  await using store = testStore();
  const app = store.another();
  await store.queue('q').addMany([1, 2, 3, 4].map((value) => ({ value })));
  void app.queue('q').work(untilAborted, { parallel: 4, onFailure() {} });
  await store.clock.advance(1_000);
  for (const _ of [1, 2, 3]) {
    app.pause();
    await store.clock.advance(12_000);
    app.resume();
    await store.clock.advance(30_000);
    assert.equal((await store.queue('q').counts()).running, 4);
  }
});

test('jobs that run in isolation after repeated crashes do not starve other queues', async () => {
  const store = testStore();
  await store.queue('exports').addMany([1, 2, 3].map((value) => ({ value })));
  for (const app of [1, 2, 3, 4].map(() => store.another())) {
    void app.queue('exports').work(() => wait(app, 60_000), { parallel: 3 });
    await store.clock.advance(1_000);
    app.crash();
    await store.clock.advance(15_000);
  }
  const order: string[] = [];
  void store.queue('exports').work(() => wait(store, 60_000).then(() => order.push('export')), { parallel: 3 });
  void store.queue('mail').work(() => order.push('mail'));
  await store.clock.advance(1_000);
  await store.queue('mail').add(1);
  await store.clock.advance(300_000);
  assert.deepEqual(order, ['export', 'mail', 'export', 'export']);
  await store.close();
});

test('a job fails immediately if its completion transaction writes the same key twice', async () => {
  await using store = testStore();
  const queue = store.queue('q');
  await queue.addMany([{ value: 1 }, { value: 2 }]);
  void queue.work((_, { completion }) => completion.do(op.increment('tea'), op.increment('tea')), {
    onFailure: () => wait(store, 5_000),
  });
  await store.clock.advance(1_000);
  const errors = (await queue.failed()).map(({ error }) => error.includes('writes the key tea twice'));
  await store.clock.advance(60_000);
  assert.deepEqual(errors, [true, true]);
});

test('the error of a completion that adds a job under its own id names the id and the remedy', async () => {
  await using store = testStore();
  const queue = store.queue('q', { rememberMs: 0 });
  await queue.add(1, { id: 'account-7' });
  void queue.work(async ({ id }, { completion }) => completion.do(await queue.prepare(2, { id })), { onFailure() {} });
  await store.clock.advance(1_000);
  assert.match((await queue.failed())[0]?.error ?? '', /its own id 'account-7'; give the next job another id/);
});

test('a transaction that adds a job creates no duplicate when retried with the same `once` id', async () => {
  await using store = testStore();
  const queue = store.queue('q');
  for (const _ of [1, 2]) {
    await store
      .txn()
      .do(op.increment('debited', 100), await queue.prepare(1))
      .commit({ once: 'a' });
  }
  assert.deepEqual([await store.value('debited').json().get(), (await queue.counts()).waiting], [100, 1]);
});
