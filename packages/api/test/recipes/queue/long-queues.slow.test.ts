/** Tests workers on queues that are longer than what a worker keeps of them. A page has few jobs here. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { JobError, op, Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { Backlog } from '@quorate/queue/dispatch/backlog';
import { PAGE_JOBS, shortenPages } from './short-pages.js';

shortenPages();

const JOB = JSON.stringify({ value: 0, failures: 0 });

/** Counts the keys that a store receives in responses to its reads. */
function keysReadBy(t: TestContext, store: Store): () => number {
  const backend = Store.backendOf(store);
  const [range, txn] = [backend.range.bind(backend), backend.txn.bind(backend)];
  let keys = 0;
  t.mock.method(backend, 'range', async (...given: Parameters<typeof range>) => {
    const result = await range(...given);
    keys += result.keyValues.length;
    return result;
  });
  t.mock.method(backend, 'txn', async (...given: Parameters<typeof txn>) => {
    const result = await txn(...given);
    keys += result.results.filter(({ kind }) => kind === 'range').length;
    return result;
  });
  return () => keys;
}

const BACKLOGS: Readonly<Record<string, (job: number, jobs: number) => { priority?: number; delayMs: number }>> = {
  'mixed jobs': (job) => ({ priority: (job % 3) - 1, delayMs: job % 5 === 0 ? 3_600_000 : 0 }),
  'older delayed jobs': (job, jobs) => ({ delayMs: job < jobs / 2 ? 3_600_000 : 0 }),
  'older jobs with a negative priority': (job, jobs) => ({ priority: job < jobs - 1 ? -1 - (job % 2) : 0, delayMs: 0 }),
  'jobs that all have a negative priority': () => ({ priority: -1, delayMs: 0 }),
  'delayed jobs with a higher priority': (job, jobs) =>
    job < jobs - 1 ? { priority: 5, delayMs: 3_600_000 } : { delayMs: 0 },
};

for (const [shape, optionsOf] of Object.entries(BACKLOGS)) {
  test(`a worker reads the same number of keys at startup regardless of the number of ${shape}`, async (t) => {
    const counts: number[] = [];
    for (const jobs of [300, 1_500]) {
      const store = testStore();
      for (let job = 0; job < jobs; job += 1) await store.queue('q').add(job, optionsOf(job, jobs));
      const worker = store.another();
      const keysRead = keysReadBy(t, worker);
      void worker.queue('q').work(() => new Promise(() => counts.push(keysRead())));
      await store.clock.advance(10);
    }
    assert.ok(counts.length === 2 && counts[0] === counts[1] && (counts[0] ?? 0) < 100, counts.join());
  });
}

/** Makes a store ignore the filter for delayed jobs, as etcd does. */
function withoutFilter(t: TestContext, store: Store): Store {
  const backend = Store.backendOf(store);
  const range = backend.range.bind(backend);
  t.mock.method(backend, 'range', (...[request, call]: Parameters<typeof range>) =>
    range({ ...request, unlessUnder: undefined }, call),
  );
  return store;
}

test('a busy worker keeps only a few newly added jobs in memory', async (t) => {
  const { mock } = t.mock.method(Backlog.prototype, 'prune');
  const store = testStore();
  void store.queue('q').work(() => new Promise(() => {}));
  await store.clock.advance(10);
  for (let job = 0; job < 500; job += 1) await store.queue('q').add(job, { priority: job });
  await store.clock.advance(10);
  const { size } = ((mock.calls[0] ?? assert.fail()).this as Backlog).ready;
  assert.ok(size > 0 && size <= 3 * PAGE_JOBS, String(size));
});

const SHAPES: Readonly<Record<string, (job: number, random: number) => { priority?: number; delayMs?: number }>> = {
  'few priorities': (_, random) => ({ priority: [-10, -1, 0, 0, 9, 10][Math.floor(random * 6)] ?? 0 }),
  'a priority for each job': (_, random) => ({ priority: Math.floor(random * 2_000) - 1_000 }),
  'many delayed jobs': (job) => ({ delayMs: job < 150 || job % 7 === 0 ? 60_000 : 0 }),
  'many delayed high-priority jobs': (job) => ({ priority: job < 180 ? 5 : 0, delayMs: job < 150 ? 60_000 : 0 }),
  'many old jobs with low priorities': (job) => ({ priority: job < 150 ? -1 - (job % 2) : 0 }),
};

for (const [shape, optionsOf] of Object.entries(SHAPES)) {
  for (const start of ['first', 'last', 'last, without server-side filtering']) {
    test(`jobs run in order in a queue with ${shape} (worker started ${start})`, async (t) => {
      const store = testStore();
      const queue = store.queue<number>('q');
      const started: number[] = [];
      const worker = start === 'last, without server-side filtering' ? withoutFilter(t, store.another()) : store;
      const work = (): void => void worker.queue<number>('q').work(({ value }) => started.push(value));
      await queue.pause();
      if (start === 'first') work();
      const jobs = Array.from({ length: 200 }, (_, job) => ({ job, ...optionsOf(job, store.random()) }));
      for (const { job, ...options } of jobs) await queue.add(job, options);
      if (start !== 'first') work();
      await queue.resume();
      await store.clock.advance(1_000);
      const ranked = jobs.toSorted((one, other) => (other.priority ?? 0) - (one.priority ?? 0));
      const idsOf = (isDelayed: boolean): number[] =>
        ranked.filter(({ delayMs = 0 }) => delayMs > 0 === isDelayed).map(({ job }) => job);
      assert.deepEqual(started.splice(0), idsOf(false));
      await store.clock.advance(61_000);
      assert.deepEqual(started.map(String).toSorted(), idsOf(true).map(String).toSorted());
      await store.close();
    });
  }
}

test('a worker skips a large blocked group without reading its jobs, and still finds other groups', async (t) => {
  const store = testStore();
  await store.queue('q').addMany(Array.from({ length: 1_500 }, (_, value) => ({ value, group: 'a' })));
  await store.queue('q').addMany([{ value: 'other', group: 'b' }, { value: 'plain' }]);
  const [worker, started] = [store.another(), new Set<unknown>()];
  const keysRead = keysReadBy(t, worker);
  void worker.queue('q').work(({ value }) => new Promise(() => started.add(value)), { parallel: 8 });
  await store.clock.advance(10);
  assert.deepEqual([started, keysRead() < 300], [new Set([0, 'other', 'plain']), true]);
});

test('a worker drains a long queue with only a small number of sorted range reads', async (t) => {
  const store = testStore();
  for (let job = 0; job < 800; job += 1) await store.kv.put(`q/jobs/${job}`, JOB);
  const ranges = t.mock.method(Store.backendOf(store), 'range').mock;
  let done = 0;
  void store.queue('q').work(() => (done += 1), { parallel: 8 });
  await store.clock.advance(10);
  assert.equal(done, 800);
  assert.ok(ranges.calls.filter(({ arguments: [request] }) => request.sortTarget === 'CREATE').length < 40);
});

test('in a long queue, a job whose delay ends goes to the back of its priority level', async () => {
  const store = testStore();
  const queue = store.queue<string>('q');
  await queue.add('old', { delayMs: 10_500 });
  for (let job = 0; job < 100; job += 1) await queue.add('plain');
  await queue.add('urgent', { delayMs: 20_500, priority: 1 });
  await queue.add('new', { delayMs: 500 });
  const started: string[] = [];
  void queue.work(
    ({ value }) => new Promise((resolve) => store.clock.after(1_000, () => resolve(started.push(value)))),
  );
  await store.clock.advance(110_000);
  assert.deepEqual(
    ['old', 'urgent', 'new'].map((value) => started.indexOf(value)),
    [102, 21, 101],
  );
  await store.close();
});

test('a job keeps its priority if its delay ends while a worker is reading a page of jobs', async (t) => {
  const store = testStore();
  const queue = store.queue<string>('q');
  for (let job = 0; job < 30; job += 1) {
    if (job === 5) await queue.add('urgent', { id: 'urgent', priority: 1, delayMs: 3_600_000 });
    else await queue.add('plain');
  }
  const worker = store.another();
  const backend = Store.backendOf(worker);
  const range = backend.range.bind(backend);
  t.mock.method(backend, 'range', async (...given: Parameters<typeof range>) => {
    if (given[0].sortTarget === 'CREATE') await queue.promote('urgent');
    return await range(...given);
  });
  const started: string[] = [];
  void worker
    .queue<string>('q')
    .work(({ value }) => new Promise((resolve) => store.clock.after(100, () => resolve(started.push(value)))));
  await store.clock.advance(250);
  assert.deepEqual(started.toSorted(), ['plain', 'urgent']);
});

test('a worker runs every job when a single transaction adds several pages of jobs', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const store = testStore();
  const ids = Array.from({ length: 5 * PAGE_JOBS }, (_, job) => String(job).padStart(3, '0'));
  await store
    .txn()
    .do(...ids.map((id) => op.put(`q/jobs/foreign-${id}`, 'text')))
    .commit();
  await store
    .txn()
    .do(...ids.map((id) => op.put(`q/jobs/${id}`, JOB)))
    .commit();
  await store.kv.put('q/.queue/priority/3/gone', '');
  const started: string[] = [];
  void store.queue('q').work(({ id }) => started.push(id));
  await store.clock.advance(1_000);
  assert.deepEqual([started, await store.kv.get('q/.queue/priority/3/gone')], [ids, undefined]);
  await store.close();
});

test('frequent compactions do not prevent a worker from finding ready jobs behind many delayed jobs', async (t) => {
  const store = testStore();
  const queue = store.queue<number>('q');
  for (let job = 0; job < 190; job += 1) await queue.add(job, { delayMs: job < 150 ? 3_600_000 : 0 });
  const started: number[] = [];
  void withoutFilter(t, store.another({ delayMs: 10 }))
    .queue<number>('q')
    .work(({ value }) => started.push(value));
  for (let step = 0; step < 50; step += 1) {
    await store.clock.advance(100);
    await store.kv.put('other', '');
    await store.kv.compact((await store.kv.put('other', '')).revision);
  }
  assert.equal(started.length, 40);
});

test('every job in a long queue finishes despite worker crashes and lost responses', async () => {
  for (let seed = 1; seed <= 3; seed += 1) {
    const store = testStore({ seed });
    const options = { attempts: 100, retryAfterMs: 300 };
    const done = new Set<number>();
    const start = (): ReturnType<typeof testStore> => {
      const process = store.another({ losses: 0.02, delayMs: 5 });
      const handler = ({ value }: { readonly value: number }): void => {
        assert.ok(store.random() > 0.2);
        done.add(value);
      };
      void process.queue<number>('q', options).work(handler, { parallel: 3, ttlMs: 2_000 });
      return process;
    };
    const processes = [start(), start()];
    for (let job = 0; job < 300; job += 1) {
      await store.queue('q').add(job, { priority: (job % 4) - 1, delayMs: job % 3 === 0 ? 500 : 0 });
      if (job % 60 !== 59) continue;
      await store.clock.advance(150);
      await store.kv.compact((await store.kv.range({ countOnly: true })).revision);
      processes.shift()?.crash();
      processes.push(start());
    }
    const left = async (): Promise<number> => (await store.kv.range({ prefix: 'q/jobs/', countOnly: true })).count;
    for (let step = 0; step < 100 && (await left()) > 0; step += 1) await store.clock.advance(2_000);
    assert.deepEqual([done.size, await left()], [300, 0], `seed ${seed}`);
  }
});

test('a high-priority job starts promptly even when many delayed jobs become due at once', async () => {
  const store = testStore();
  const [queue, started] = [store.queue('q'), [] as unknown[]];
  await queue.addMany(Array.from({ length: 1_000 }, (_, value) => ({ value, delayMs: 5_000 })));

  // The first job adds the urgent one. A test that polled for that moment would miss it, because the network's short
  // timers move the clock meanwhile.
  await using worker = store.another({ delayMs: 10 });
  void worker.queue('q').work(async ({ value }) => {
    if (started.push(value) === 1) await queue.add('urgent', { priority: 1 });
  });

  await store.clock.advance(5_200);
  assert.ok(started.slice(0, 5).includes('urgent'), started.join());
});

test('groups with many jobs do not starve the ungrouped jobs in a long queue', async () => {
  const store = testStore();
  const [queue, started] = [store.queue<string>('q'), [] as string[]];
  for (const group of 'abcdefghijkl') await queue.addMany(Array.from({ length: 10 }, () => ({ value: group, group })));
  for (let job = 0; job < 40; job += 1) await queue.add('.');
  void queue.work(({ value }) => new Promise((resolve) => store.clock.after(100, () => resolve(started.push(value)))));
  await store.clock.advance(6_400);
  const round = (from: number, to: number): string => started.slice(from, to).toSorted().join('');
  assert.deepEqual([round(0, 52), round(52, 64)], [`${'.'.repeat(40)}abcdefghijkl`, 'abcdefghijkl']);
});

test('a postponed job stays at the back of a long queue after the worker restarts', async () => {
  await using store = testStore();
  const [queue, runs] = [store.queue<number>('q'), [] as number[]];
  for (let job = 0; job < 2 * PAGE_JOBS; job += 1) await queue.add(job);
  for (const stop of [new AbortController(), new AbortController()]) {
    const postpone = ({ value }: { value: number }): never => {
      stop.abort(runs.push(value));
      throw new JobError('busy', { postponeMs: 0 });
    };
    void queue.work(postpone, { signal: stop.signal });
    await store.clock.advance(60_000);
  }
  assert.deepEqual(runs, [0, 1]);
});
