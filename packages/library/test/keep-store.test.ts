/** Tests keepStore() with test stores. keep-store.slow.test.ts in the package api has the failures of a real disk. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import type { Store } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';
import { type KeptStore, type KeptTasks, keepStore } from '../src/index.js';

/** Keeps test stores under the test's name, and closes the last when the test ends. */
function keep(t: TestContext, tasks?: KeptTasks<TestStore>): KeptStore<TestStore> {
  const getStore = keepStore(t.name, () => testStore(), tasks);
  t.after(() => getStore.close());
  return getStore;
}

function warningsOf(t: TestContext): () => string[] {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  return () => mock.calls.map((call) => String(call.arguments[0]));
}

function setNodeEnv(t: TestContext, value: string): void {
  const { env } = process;
  process.env = { ...env, NODE_ENV: value };
  t.after(() => void (process.env = env));
}

/** Returns tasks that note the signal of each start. */
function noting(signals: AbortSignal[]): KeptTasks {
  return { note: (_, signal) => void signals.push(signal) };
}

test('the store opens at its first use, once for all calls with its name', async (t) => {
  const open = t.mock.fn(() => testStore());
  const [first, second] = [keepStore(t.name, open), keepStore(t.name, open)];
  await new Promise(setImmediate);
  assert.equal(open.mock.callCount(), 0);

  assert.equal(new Set(await Promise.all([first(), second(), first()])).size, 1);
  assert.equal(open.mock.callCount(), 1);
  assert.notEqual(await keepStore(`${t.name} 2`, open)(), await first());
});

test('the call after a failed open tries again', async (t) => {
  let failures = 1;
  const getStore = keepStore(t.name, () => (failures-- > 0 ? assert.fail('no disk') : testStore()));
  await assert.rejects(getStore(), /no disk/);
  await (await getStore()).kv.put('a', 'b');
});

test('wrong arguments are named', async (t) => {
  const loose = keepStore as (...given: unknown[]) => KeptStore;
  assert.throws(() => loose(testStore), /name/);
  assert.throws(() => loose(t.name, testStore()), /open is .*; expected a function/);
  assert.throws(() => loose(t.name, testStore, [() => {}]), /tasks must be an object of functions/);
  assert.throws(() => loose(t.name, testStore, { mail: Promise.resolve() }), /tasks\.mail is .*; expected a function/);
  await assert.rejects(loose(t.name, () => {})(), /the result of the function given to keepStore/);

  const getStore = keep(t);
  getStore.start();
  await assert.rejects(getStore.close({ timeoutMs: -1 }), /timeoutMs/);
  await (await getStore()).kv.put('still', 'open');
});

test('tasks wait for start(), which starts each once, and a task that resolves keeps its signal', async (t) => {
  const signals: AbortSignal[] = [];
  const getStore = keep(t, noting(signals));
  const store = await getStore();
  await store.clock.advance(1_000);
  assert.equal(signals.length, 0);

  getStore.start();
  await waitUntil(() => signals.length > 0);
  getStore.start();
  await store.clock.advance(600_000);
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false],
  );

  await getStore.close();
  assert.ok(signals[0]?.aborted);
});

test('a task that keeps failing pauses ever longer, warns ever less, and disturbs no other', async (t) => {
  const warnings = warningsOf(t);
  const [healthy, failed, startsMs]: [AbortSignal[], AbortSignal[], number[]] = [[], [], []];
  const getStore = keep(t, {
    ...noting(healthy),
    sms(store, signal) {
      failed.push(signal);
      startsMs.push(store.clock.nowMs());
      throw new Error('no secret');
    },
  });
  getStore.start();
  await waitUntil(() => failed.length > 0);
  await (await getStore()).clock.advance(3_600_000);

  const pauses = startsMs.slice(1, 8).map((ms, index) => Math.round((ms - (startsMs[index] ?? 0)) / 1_000));
  assert.deepEqual(pauses, [1, 2, 4, 8, 16, 30, 30]);
  assert.equal(warnings().length, 7);
  assert.match(warnings()[6] ?? '', /^the task "sms" of keepStore\(.*\) failed 64 times: no secret$/);
  assert.ok(failed.every(({ aborted }) => aborted));
  assert.deepEqual(
    healthy.map(({ aborted }) => aborted),
    [false],
  );
});

test('a task that fails after a long healthy run is reported each time', async (t) => {
  const warnings = warningsOf(t);
  let starts = 0;
  const getStore = keep(t, {
    flaky: ({ clock }) => new Promise((_, reject) => clock.after(100_000, () => reject(new Error(`run ${++starts}`)))),
  });
  getStore.start();
  await (await getStore()).clock.advance(350_000);
  assert.deepEqual(
    warnings().map((text) => text.split(') ').at(-1)),
    ['failed: run 1', 'failed: run 2', 'failed: run 3'],
  );
});

for (const [mode, expected] of [
  ['development', 'new'],
  ['production', 'old'],
] as const) {
  test(`after a second load in ${mode}, only the ${expected} code takes jobs`, async (t) => {
    setNodeEnv(t, mode);
    const runs: string[] = [];
    const load = (version: string): KeptStore =>
      keep(t, { mail: (store, signal) => store.queue('mail').work(() => void runs.push(version), { signal }) });
    const first = load('old');
    first.start();
    const queue = (await first()).queue('mail');
    await queue.add(0);
    await waitUntil(() => runs.length === 1);

    load('new');
    for (let job = 0; job < 5; job++) await queue.add(job);
    await waitUntil(() => runs.length === 6);
    assert.deepEqual(runs.slice(1), Array(5).fill(expected));
  });
}

test('close() lets a job and a scheduled run finish, and both can still get the store', async (t) => {
  const [started, finished]: [string[], string[]] = [[], []];
  const release = new AbortController();
  async function work(name: string, signal?: AbortSignal): Promise<void> {
    started.push(name);
    await once(release.signal, 'abort');
    await (await getStore()).kv.put(name, 'done', { signal });
    finished.push(name);
  }
  const getStore: KeptStore<TestStore> = keep(t, {
    mail: (store, signal) => store.queue('mail').work(() => work('job'), { signal }),
    report: (store, signal) => store.schedule('report', '0 3 * * *', (run) => work('run', run.signal), { signal }),
  });
  getStore.start();
  const store = await getStore();
  await store.queue('mail').add(1);
  await waitUntil(async () => (await store.schedules()).length > 0);
  await store.scheduled('report').trigger();
  await waitUntil(() => started.length === 2);

  const closed = getStore.close({ timeoutMs: 60_000 });
  await once(store.draining, 'abort');
  release.abort();
  await closed;
  assert.deepEqual(new Set(finished), new Set(['job', 'run']));
});

test('a handler may return a result of the kept store, without a type annotation', async (t) => {
  const count = async () => (await getStore()).kv.increment('sent');
  const getStore = keepStore(t.name, () => testStore(), {
    mail: (store, signal) => store.queue('mail').work(count, { signal }),
  });
  t.after(() => getStore.close());
  getStore.start();

  const store = await getStore();
  await store.queue('mail').add(1);
  await waitUntil(async () => String((await store.kv.get('sent'))?.value) === '1');
});

test("close() waits for a task's last write", async (t) => {
  let isRunning = false;
  const getStore = keep(t, {
    async flush(store, signal) {
      isRunning = true;
      await once(signal, 'abort');
      await store.kv.put('last', 'words');
    },
  });
  getStore.start();
  const other = (await getStore()).another();
  await waitUntil(() => isRunning);

  await getStore.close();
  assert.equal(String((await other.kv.get('last'))?.value), 'words');
});

for (const [how, close] of Object.entries<(getStore: KeptStore, store: Store) => Promise<void>>({
  'close()': (getStore) => getStore.close(),
  "the store's own close()": (getStore, store) => store.close().then(() => getStore.close()),
})) {
  test(`after ${how}, a late call rejects, and start() opens a new store`, async (t) => {
    const warnings = warningsOf(t);
    const signals: AbortSignal[] = [];
    const getStore = keep(t, noting(signals));
    getStore.start();
    const first = await getStore();
    await waitUntil(() => signals.length === 1);

    await close(getStore, first);
    await assert.rejects(getStore(), { code: 'stopped' });

    getStore.start();
    assert.notEqual(await getStore(), first);
    await waitUntil(() => signals.length === 2);
    assert.deepEqual(warnings(), []);
  });
}

test('close() during the open starts no task, and start() during close() waits for it', async (t) => {
  const signals: AbortSignal[] = [];
  const getStore = keep(t, noting(signals));
  getStore.start();
  const first = getStore();
  await getStore.close();
  assert.ok((await first).closed.aborted);
  assert.equal(signals.length, 0);

  getStore.start();
  await waitUntil(() => signals.length === 1);
  const closed = getStore.close();
  getStore.start();
  await closed;
  await waitUntil(() => signals.length === 2);
  assert.ok(!(await getStore()).closed.aborted && !signals[1]?.aborted);
});

test("a test's store replaces the application's in either order of loading, and runs its tasks", async (t) => {
  const signals: AbortSignal[] = [];
  const loadApplication = (): KeptStore => keepStore(t.name, () => assert.fail('the real store'), noting(signals));
  const beforeTest = (): Promise<TestStore> => keepStore(t.name, () => testStore())();

  const first = await beforeTest();
  const getStore = loadApplication();
  assert.equal(await getStore(), first);
  getStore.start();
  await waitUntil(() => signals.length === 1);
  await getStore.close();

  const second = await beforeTest();
  assert.notEqual(second, first);
  assert.equal(await getStore(), second);
  getStore.start();
  await waitUntil(() => signals.length === 2);
  await getStore.close();
});

test('close() does not outwait its timeout for a store that is still opening, and closes it later', async (t) => {
  let finishOpening: ((store: TestStore) => void) | undefined;
  const getStore = keepStore(t.name, () => new Promise<TestStore>((resolve) => (finishOpening = resolve)));
  getStore.start();
  await waitUntil(() => finishOpening);
  await getStore.close({ timeoutMs: 10 });

  const late = testStore();
  finishOpening?.(late);
  await waitUntil(() => late.closed.aborted, 'the late store is closed');
});

test('start() works as the hook of a framework that passes a callback to hooks with a parameter', async (t) => {
  let isStarted = false;
  const getStore = keepStore(t.name, () => testStore(), { mail: () => (isStarted = true) });
  t.after(() => getStore.close());

  Reflect.apply(getStore.start, undefined, getStore.start.length > 0 ? [() => {}] : []);
  await waitUntil(() => isStarted);
});

test('start(names) starts only those tasks, and a further start() adds others without a restart', async (t) => {
  const started: string[] = [];
  const task = (name: string) => (): void => void started.push(name);
  const load = () => keepStore(t.name, () => testStore(), { mail: task('mail'), pdf: task('pdf'), sms: task('sms') });
  const getStore = load();
  t.after(() => getStore.close());
  const startedBy = async (step: () => unknown): Promise<readonly string[]> => {
    await step();
    await (await getStore()).clock.advance(1_000);
    return started.splice(0);
  };

  // @ts-expect-error: the types know the names
  assert.throws(() => getStore.start(['pdf', 'mial']), { kind: 'invalid', message: /has no task 'mial'.*mail/ });
  // @ts-expect-error: the names are a list
  assert.throws(() => getStore.start('mail'), /expected a list of names of tasks/);
  assert.deepEqual(await startedBy(() => {}), []);

  assert.deepEqual(await startedBy(() => getStore.start([])), []);
  assert.deepEqual(await startedBy(() => getStore.start(['mail'])), ['mail']);
  assert.deepEqual(await startedBy(() => getStore.start(['mail', 'pdf'])), ['pdf']);
  assert.deepEqual(await startedBy(load), ['mail', 'pdf'], 'a reload keeps the choice');
  assert.deepEqual(await startedBy(getStore.start), ['sms']);

  await (getStore satisfies KeptStore).close();
  assert.deepEqual(await startedBy(() => getStore.start(['pdf'])), ['pdf']);
});

test('a task may use the function that keepStore() returns', async (t) => {
  const getStore = keepStore(t.name, () => testStore(), {
    count: async () => await (await getStore()).kv.increment('count'),
    mail: (store, signal) => store.queue('mail').work(async () => (await getStore()).kv.get('a'), { signal }),
  });
  t.after(() => getStore.close());
  getStore.start(['count']);
  await waitUntil(async () => (await (await getStore()).kv.get('count')) !== undefined);
});
