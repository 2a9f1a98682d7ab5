/** Tests what producers and workers report and record when responses are lost or the store is away. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { op, STORE_CLOSED, Store, StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const LOST = new StoreError('unavailable', 'unknown', 'the connection was lost');
const AWAY = new StoreError('unavailable', 'rejected', 'no endpoint can be reached');
const DENIED = new StoreError('permission-denied', 'rejected', 'permission denied');

/** Lets a test lose the response to the store's next transaction, and make transactions fail. */
function faultsOf(t: TestContext, store: Store): { isAway: boolean; beforeLoss: (() => unknown) | undefined } {
  const faults: ReturnType<typeof faultsOf> = { isAway: false, beforeLoss: undefined };
  const backend = Store.backendOf(store);
  const send = backend.txn.bind(backend);
  const txn: typeof send = async (request, call) => {
    if (faults.isAway) throw AWAY;
    const { beforeLoss } = faults;
    faults.beforeLoss = undefined;
    const result = await send(request, call);
    if (beforeLoss === undefined) return result;
    await beforeLoss();
    throw LOST;
  };
  t.mock.method(backend, 'txn', txn);
  return faults;
}

test('add() reports an unknown outcome and the job id if its retry cannot reach the store', async (t) => {
  const store = testStore();
  const faults = faultsOf(t, store);
  faults.beforeLoss = () => (faults.isAway = true);
  const error = await store
    .queue('q')
    .add(1)
    .catch((thrown: unknown) => thrown);
  const { value: job } = await store.another().queue('q').jobs().next();
  assert.ok(error instanceof StoreError && job !== undefined);
  assert.deepEqual([error.kind, error.message.includes(job.id)], ['outcome-unknown', true]);
});

test('add() correctly reports whether the job was new when it retries after a lost response', async (t) => {
  for (const handler of [undefined, () => assert.fail('declined'), () => {}]) {
    const store = testStore();
    const [faults, queue] = [faultsOf(t, store), store.queue('q')];
    if (handler !== undefined) void store.another().queue('q', { attempts: 1 }).work(handler);
    for (const added of [true, false]) {
      faults.beforeLoss = () => store.clock.advance(10);
      assert.deepEqual(await queue.add(1, { id: 'a' }), { id: 'a', added });
    }
    const { waiting, failed } = await queue.counts();
    assert.equal(waiting, handler === undefined ? 1 : 0, `${failed} failed`);
  }
});

test('a job with a random id runs once, even if it finishes before add() is retried', async (t) => {
  const store = testStore();
  const [faults, queue] = [faultsOf(t, store), store.queue<string>('q')];
  const runs: string[] = [];
  void store
    .another()
    .queue<string>('q')
    .work(({ value }) => runs.push(value));
  for (const value of ['first', 'with a shared lease']) {
    faults.beforeLoss = () => store.clock.advance(10);
    assert.equal((await queue.add(value)).added, true);
    await queue.add('plain');
  }
  faults.beforeLoss = () => (faults.isAway = true);
  const message = await queue.add('in doubt').then(String, (error: Error) => error.message);
  faults.isAway = false;
  await queue.add('plain');
  await store.clock.advance(290_000);
  const id = /with the id '(.*)'/.exec(message)?.[1] ?? assert.fail(message);
  assert.deepEqual(await queue.add('in doubt', { id }), { id, added: false });
  assert.deepEqual(runs, ['first', 'plain', 'with a shared lease', 'plain', 'in doubt', 'plain']);
});

test('concurrent add() calls are batched without changing the order of the jobs', async (t) => {
  const store = testStore();
  const [faults, queue] = [faultsOf(t, store), store.queue<number>('q')];
  const values = Array.from({ length: 40 }, (_, value) => value);
  const before = (await store.kv.put('a', '')).revision;
  await Promise.all(values.map((value) => queue.add(value, value === 30 ? { id: 'named' } : {})));
  assert.ok((await store.kv.put('a', '')).revision - before < 10);
  const runs: number[] = [];
  void store
    .another()
    .queue<number>('q')
    .work(({ value }) => runs.push(value));
  await store.clock.advance(10);
  assert.deepEqual(runs.splice(0), values);
  const addThree = async (beforeLoss: () => unknown): Promise<string[]> => {
    const calls = [0, 1, 2].map((value) => queue.add(value).then(() => 'added', String));
    // The first call is on its way, and the others wait for each other.
    faults.beforeLoss = beforeLoss;
    return await Promise.all(calls);
  };
  assert.deepEqual(await addThree(() => store.clock.advance(10)), ['added', 'added', 'added']);
  const [, ...messages] = await addThree(() => (faults.isAway = true));
  faults.isAway = false;
  await queue.add(3);
  await store.clock.advance(10);
  for (const message of messages) {
    const id = /with the id '(.*)'/.exec(message)?.[1] ?? assert.fail(message);
    assert.deepEqual(await queue.add(-1, { id }), { id, added: false });
  }
  assert.notEqual(messages[0], messages[1]);
  assert.deepEqual(runs, [0, 1, 2, 0, 1, 2, 3]);
});

test("add() stops retrying once the job's deduplication key may have expired", async (t) => {
  const store = testStore();
  let runs = 0;
  void store
    .another()
    .queue('q')
    .work(() => void (runs += 1), { ttlMs: 3_600_000 });
  faultsOf(t, store).beforeLoss = () => store.clock.advance(660_000);
  await assert.rejects(store.queue('q').add(1, { deadlineMs: 3_600_000 }), { kind: 'outcome-unknown' });
  await store.clock.advance(10);
  assert.equal(runs, 1);
});

test('a retried add() has an unknown outcome if a worker on an earlier release finished the job', async (t) => {
  const store = testStore();
  const other = store.another();
  faultsOf(t, store).beforeLoss = () => Promise.all([other.kv.delete('q/jobs/a'), other.kv.put('q/done/a', '')]);
  await assert.rejects(store.queue('q').add(1, { id: 'a' }), { kind: 'outcome-unknown' });
});

test('addMany() does not add duplicate jobs when it retries after a lost response', async (t) => {
  const store = testStore();
  const [faults, queue] = [faultsOf(t, store), store.queue<number>('q')];
  const runs: number[] = [];
  await queue.add(0, { id: 'known' });
  void store
    .another()
    .queue<number>('q')
    .work(({ value }) => runs.push(value));
  faults.beforeLoss = () => store.clock.advance(10);
  const results = await queue.addMany([
    { value: 1 },
    { value: -1, id: 'known' },
    { value: 2, id: 'new' },
    { value: 3 },
  ]);
  await store.clock.advance(10);
  assert.deepEqual(
    [results.map(({ added }) => added), runs.toSorted((one, other) => one - other)],
    [
      [true, false, true, true],
      [0, 1, 2, 3],
    ],
  );
  faults.beforeLoss = () => (faults.isAway = true);
  await assert.rejects(queue.addMany(Array.from({ length: 150 }, (_, value) => ({ value }))), {
    kind: 'outcome-unknown',
    message: /the first 0 of 150 jobs were added, the next 100 may have been added, and the rest were not/,
  });
});

test("each job's writes commit exactly once despite lost responses, pauses and crashes", async () => {
  const store = testStore({ seed: 3 });
  const queue = store.queue('q');
  await queue.addMany(Array.from({ length: 100 }, (_, value) => ({ value })));
  let starts = 0;
  const start = (): ReturnType<typeof testStore> => {
    const process = store.another({ losses: 0.1, delayMs: 5 });
    void process.queue('q', { attempts: 100, retryAfterMs: 0 }).work(
      async ({ id }, { completion }) => {
        starts += 1;
        completion.do(op.increment(`effects/${id}`));
        await new Promise<void>((resolve) => void process.clock.after(1_000, resolve));
      },
      { parallel: 4, ttlMs: 2_000 },
    );
    return process;
  };
  start();
  for (let round = 0; round < 200 && (await store.kv.range({ prefix: 'q/jobs/' })).count > 0; round += 1) {
    const process = start();
    await store.clock.advance(500);
    process.pause();
    await store.clock.advance(4_000);
    process.resume();
    await store.clock.advance(1_000);
    process.crash();
  }
  const { keyValues } = await store.kv.range({ prefix: 'effects/' });
  assert.deepEqual(keyValues.map(({ value }) => value.toString()).join(''), '1'.repeat(100));
  assert.ok(starts > 100);
});

/** Closes like a real store. A test store waits only for a moment. */
class PatientStore extends Store {
  readonly #inner: Store;

  constructor(inner: Store) {
    super(Store.backendOf(inner));
    this.#inner = inner;
  }

  override async close(): Promise<void> {
    await this.leave(STORE_CLOSED);
    await this.#inner.close();
  }
}

test('close() waits for the result of a job to be recorded, and warns if that never happens', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  for (const [awayMs, doesThrow, state, warnings] of [
    [4_000, false, undefined, 0],
    [4_000, true, 'failed', 0],
    [60_000, false, 'waiting', 1],
  ] as const) {
    const other = testStore();
    const store = new PatientStore(other.another());
    const faults = faultsOf(t, store);
    await other.queue('q').add(1, { id: 'invoice' });
    let closed: Promise<void> | undefined;
    const handler = (): void => {
      faults.isAway = true;
      closed = store.close();
      assert.ok(!doesThrow);
    };
    void store.queue('q', { attempts: 1 }).work(handler, { graceMs: 20_000, onFailure: () => {} });
    await other.clock.advance(awayMs);
    faults.isAway = false;
    await other.clock.advance(30_000);
    await closed;
    assert.equal((await other.queue('q').get('invoice'))?.state, state);
    assert.equal(mock.calls.filter((call) => String(call.arguments[0]).includes("'invoice'")).length, warnings);
  }
});

test('a single-attempt job is not rerun after its worker stalls for longer than the lease TTL', async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 1 });
  await queue.add(1, { id: 'a' });
  let starts = 0;
  void queue.work((_, { signal }) => {
    starts += 1;
    return new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  });
  await store.clock.advance(10);
  const other = store.another();
  const { lease } = (await other.kv.get('q/claims/a')) ?? assert.fail('no claim');
  store.pause();
  // A store that restarts prolongs its leases in the same way.
  for (let step = 0; step < 3; step += 1) {
    await other.clock.advance(5_000);
    await other.leases.keepAliveOnce(lease);
  }
  store.resume();
  await store.clock.advance(30_000);
  assert.deepEqual([starts, (await queue.get('a'))?.state], [1, 'failed']);
});

test('retrying a batch of add() calls creates no duplicates, even if the first job has been removed', async (t) => {
  const store = testStore();
  const [faults, queue, other] = [faultsOf(t, store), store.queue<number>('q'), store.another().queue<number>('q')];
  const runs: number[] = [];
  await queue.add(-1);
  const calls = [0, 1, 2].map((value) => queue.add(value));
  faults.beforeLoss = async () => {
    for await (const { id, value } of other.jobs({ state: 'waiting' })) if (value === 1) await other.remove(id);
    void other.work(({ value }) => runs.push(value));
    await store.clock.advance(10);
  };
  await Promise.all(calls);
  await store.clock.advance(1_000);
  assert.deepEqual(runs, [-1, 0, 2]);
});

test('an automatic retry of addMany() does not bring back a job that has since been removed', async (t) => {
  const store = testStore();
  const [faults, queue, other] = [faultsOf(t, store), store.queue<string>('q'), store.another().queue<string>('q')];
  const runs: string[] = [];
  void other.work(({ value }) => runs.push(value));
  for (const values of [['a', 'b', 'c'], ['alone']]) {
    await other.pause();
    faults.beforeLoss = async () => {
      const { value: first } = await other.jobs().next();
      assert.equal(await other.remove(first?.id ?? ''), true);
      await other.resume();
      await store.clock.advance(10);
    };
    const [removed] = await queue.addMany(values.map((value) => ({ value })));
    assert.equal((await queue.add('again', { id: removed?.id ?? '' })).added, true);
    await store.clock.advance(10);
  }
  assert.deepEqual(runs, ['b', 'c', 'again', 'again']);
  await store.clock.advance(601_000);
  assert.equal((await store.kv.range({ prefix: 'q/.queue/added/' })).count, 0);
});

for (const isDenied of [false, true]) {
  test(`a handler's fenced writes fail after its job times out (the timeout ${isDenied ? 'cannot be' : 'is not yet'} recorded)`, async (t) => {
    const store = testStore();
    const [faults, queue] = [faultsOf(t, store), store.queue('q', { timeoutMs: 200, attempts: 1 })];
    t.mock.method(process, 'emitWarning', () => {});
    await queue.add(1);
    let write: unknown;
    void queue.work(async ({ key, revision }) => {
      faults.isAway = true;
      if (isDenied) t.mock.method(Store.backendOf(store), 'txn', () => Promise.reject(DENIED), { times: 1 });
      await new Promise<void>((resolve) => void store.clock.after(1_500, resolve));
      faults.isAway = false;
      write = await store.kv.put('late', '', { fence: { key, revision } }).catch((error: StoreError) => error.code);
    });
    await store.clock.advance(9_000);
    assert.deepEqual([write, (await queue.counts()).failed], ['lock-lost', isDenied ? 0 : 1]);
  });
}
