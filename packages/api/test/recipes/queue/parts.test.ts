/** Tests jobs that wait for their parts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError, type Operation, op, type Queue, type Store, when } from '@quorate/api';
import { TestStore, testStore } from '@quorate/member/test-store';
import { userWorld } from '@quorate/testkit';
import { wait } from './fleet.js';
import { keysLeft, prepareAll } from './parts.js';

const QUIET = { onFailure() {} };
const HOUR_MS = 3_600_000;

/** Starts a worker, and returns the list to which it adds the parts of each job. */
function recordParts(queue: Queue<unknown>): unknown[] {
  const runs: unknown[] = [];
  void queue.work((job) => void runs.push(job.parts));
  return runs;
}

test('a job starts as soon as its last part has ended, and learns each end in order', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages', { attempts: 1 }), store.queue('books')];
  const parts = await Promise.all(
    [0, 1, 2, 3].map((n) => pages.prepare(n, { id: `p${n}`, delayMs: 4_000 - 1_000 * n })),
  );
  const { id } = await books.add('book', { parts });
  await pages.remove('p1');
  const runs = recordParts(books);
  void pages.work(({ value }) => (value === 2 ? Promise.reject(new Error('torn')) : { page: value }), QUIET);

  await store.clock.advance(3_900);
  assert.deepEqual(
    (await books.parts(id)).map(({ state }) => state),
    ['pending', 'removed', 'failed', 'done'],
  );
  const waiting = await books.get(id);
  assert.deepEqual(
    [waiting?.state, waiting?.parts, waiting?.waitsForParts, waiting?.dueAt],
    ['delayed', 4, true, undefined],
  );
  assert.deepEqual((await pages.get('p0'))?.parent, { queue: 'books', id });
  assert.deepEqual(runs, []);

  await store.clock.advance(200);
  assert.deepEqual(runs, [
    [
      { id: 'p0', state: 'done', result: { page: 0 } },
      { id: 'p1', state: 'removed' },
      { id: 'p2', state: 'failed', error: 'torn' },
      { id: 'p3', state: 'done', result: { page: 3 } },
    ],
  ]);
  assert.deepEqual(await keysLeft(store, 'books'), []);
});

test('parts may have parts, in a chain or a tree, also in one queue and one group', async () => {
  const store = testStore();
  const sums = store.queue<number>('sums');
  let chain = await sums.prepare(1, { group: 'g' });
  for (let link = 0; link < 300; link++) chain = await sums.prepare(1, { parts: [chain], group: 'g' });
  const branches = await Promise.all([10, 20].map(async (n) => sums.prepare(0, { parts: await prepareAll(sums, n) })));
  await store
    .txn()
    .do(await sums.prepare(0, { id: 'root', parts: [chain, ...branches] }))
    .commit();

  let total = 0;
  void sums.work<number>(
    ({ id, value, parts }) => {
      const sum = parts.reduce((others, { result = NaN }) => others + result, value);
      if (id === 'root') total = sum;
      return sum;
    },
    { parallel: 16 },
  );
  await store.clock.advance(1_000);
  assert.equal(total, 301 + 45 + 190);
  assert.deepEqual(await keysLeft(store, 'sums'), []);
});

/** Returns the number of keys that 1,000 jobs take, and the number of writes that their worker makes. */
async function costOf(asParts: boolean): Promise<[number, number]> {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books')];
  const parts = await prepareAll(pages, 1_000);
  const adding = store.txn().do(...(asParts ? [await books.prepare(0, { parts })] : parts));
  await adding.commit();
  const keys = (await store.kv.range({ countOnly: true })).count;
  const { revision } = await store.kv.put('start', '');
  void pages.work(({ value }) => 'result'.repeat(value % 100), { parallel: 16 });
  await store.clock.advance(1_000);
  assert.equal((await books.counts()).waiting, Number(asParts));
  return [keys, (await store.kv.put('end', '')).revision - revision];
}

test('a part costs no more requests than any job, and one more key', async () => {
  const [[keys, writes], [plainKeys, plainWrites]] = [await costOf(true), await costOf(false)];
  assert.ok(keys <= plainKeys + 1_000 + 4, `${keys} keys`);
  assert.ok(writes <= plainWrites, `${writes} writes, and ${plainWrites} without a parent`);
});

test('a job waits for its own delay too, and promote() does not start it before its parts', async () => {
  const store = testStore();
  const [pages, books] = [
    store.queue('pages'),
    store.queue('books', { attempts: 1, rateLimit: { count: 2, perMs: HOUR_MS } }),
  ];
  await books.add(0, { parts: [await pages.prepare(0)], delayMs: 5_000 });
  const { id } = await books.add(0, { parts: [await pages.prepare(0, { delayMs: 10_000 })], delayMs: 1_000 });
  const starts: number[] = [];
  void books.work(({ addedAt = NaN }) => starts.push(Math.round((store.clock.dateMs() - addedAt) / 1_000)));
  void pages.work(() => {});

  await store.clock.advance(2_000);
  assert.equal(await books.promote(id), true);
  await store.clock.advance(20_000);
  // The checks have taken neither an attempt nor a permit.
  assert.deepEqual(starts, [5, 10]);
});

test('a part that is retried is awaited again, and a retried job sees its new end', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages', { attempts: 1 }), store.queue('books', { keepFailedMs: 1_000 })];
  await books.add(0, { id: 'book', parts: [await pages.prepare(0, { id: 'page' })] });
  const seen: string[] = [];
  void books.work(({ parts: [part] }) => {
    seen.push(part?.state ?? '');
    if (part?.state !== 'done') throw new JobError('a page is missing', { retry: false });
  });
  let isBroken = true;
  void pages.work(() => (isBroken ? Promise.reject(new Error('torn')) : wait(store, HOUR_MS)), QUIET);

  await store.clock.advance(100);
  isBroken = false;
  assert.deepEqual([await pages.retry('page'), await books.retry('book')], [true, true]);
  await store.clock.advance(HOUR_MS + 100);
  assert.deepEqual(seen, ['failed', 'done']);
  assert.deepEqual(await keysLeft(store, 'books'), []);
});

test('a part that is retried behind its parent in a group does not block that parent', async () => {
  const store = testStore();
  const queue = store.queue<string>('q', { attempts: 1 });
  const parts = [await queue.prepare('bad', { id: 'bad', group: 'g' }), await queue.prepare('slow', { group: 'g' })];
  await queue.add('parent', { parts, group: 'g' });
  const runs: string[] = [];
  void queue.work(
    ({ value }) => (runs.push(value) === 1 ? Promise.reject(new Error('torn')) : wait(store, 1_000)),
    QUIET,
  );
  await store.clock.advance(500);
  await queue.retry('bad');
  await store.clock.advance(5_000);
  assert.deepEqual(runs, ['bad', 'slow', 'parent', 'bad']);
});

test("the keys of a failed job's parts expire with the job", async () => {
  const store = testStore();
  const queue = store.queue<number>('q', { attempts: 1, keepFailedMs: 5_000 });
  await queue.add(0, { parts: await prepareAll(queue, 40) });
  void queue.work(({ parts }) => assert.equal(parts.length, 0), QUIET);
  await store.clock.advance(100);
  assert.equal((await queue.failed()).length, 1);
  await store.clock.advance(70_000);
  assert.deepEqual(await keysLeft(store, 'q'), []);
});

test('[J12] a job with parts that is removed just as it fails leaves no key', async () => {
  const store = testStore();
  const queue = store.queue<number>('q', { attempts: 1, keepFailedMs: HOUR_MS });
  await queue.add(0, { parts: await prepareAll(queue, 1) });
  void queue.work(async ({ id, parts }) => parts.length > 0 && assert.fail(`${await queue.remove(id)}`), QUIET);
  await store.clock.advance(100);
  assert.deepEqual(await keysLeft(store, 'q'), []);
});

test('remove() also removes the parts that can still run, and theirs', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books')];
  const chapter = await pages.prepare(0, { parts: await prepareAll(pages, 30), priority: 1, group: 'g' });
  const { id } = await books.add(0, { parts: [chapter] });
  assert.equal(await books.remove(id), true);
  assert.deepEqual(await keysLeft(store, 'books', 'pages'), []);
});

test("remove() spares a job that only has a part's id, and removes the retried part of a failed job", async () => {
  const store = testStore();
  const [pages, books] = [store.queue('pages', { attempts: 1 }), store.queue('books', { attempts: 1 })];
  await books.add(0, { id: 'book', parts: [await pages.prepare('part', { id: 'page' })] });
  await pages.destroy();
  await pages.add('unrelated', { id: 'page' });
  await books.remove('book');
  assert.equal((await pages.get('page'))?.value, 'unrelated');

  await books.add(0, { id: 'book', parts: [await pages.prepare('part', { id: 'torn' })] });
  for (const queue of [pages, books]) void queue.work(() => assert.fail(), QUIET);
  await store.clock.advance(100);
  await pages.pause();
  await pages.retry('torn');
  await books.remove('book');
  assert.equal(await pages.get('torn'), undefined);
});

test('a transaction with once is applied once, although the parts of its job have random ids', async () => {
  const store = testStore();
  const queue = store.queue('q');
  for (let round = 0; round < 2; round++) {
    const adding = await queue.prepare(0, { id: 'export', parts: [await queue.prepare(1)] });
    await store.txn().do(op.increment('charged'), adding).commit({ once: 'request' });
  }
  assert.equal(String((await store.kv.get('charged'))?.value), '1');
});

test('a job says that it waits for its parts, also while its check waits for a worker', async () => {
  const store = testStore();
  const books = store.queue('books');
  const { id } = await books.add(0, { parts: [await store.queue('pages').prepare(0)] });
  await store.clock.advance(HOUR_MS - 1_000);
  assert.equal((await books.counts()).ready, 0);
  await store.clock.advance(2_000);
  assert.equal((await books.get(id))?.waitsForParts, true);
});

test('a store that is full of parts drains, although their results take more space', async () => {
  const store = testStore({ quotaBytes: 100_000 });
  const queue = store.queue<number>('q');
  let done = 0;
  await queue.pause();
  void queue.work(({ parts }) => (parts.length === 0 ? 'x'.repeat(1_000) : void done++), { parallel: 4 });
  let added = 0;
  await assert.rejects(
    async () => {
      for (; ; added++) await queue.add(0, { parts: await prepareAll(queue, 5) });
    },
    { code: 'no-space' },
  );
  await queue.resume();
  await store.clock.advance(60_000);
  assert.ok(added > 10 && done === added, `${done} of ${added}`);
});

test("a worker that may not write the parent's queue postpones a part, and does not run it", async () => {
  const store = new TestStore(userWorld([{ key: 'pages/', rangeEnd: 'pages0' }]), {});
  const pages = store.queue('pages');
  const parent = { queue: 'books', id: 'book', index: 0, count: 1 };
  await store.kv.put('pages/jobs/page', JSON.stringify({ value: 0, failures: 0, parent }));
  void pages.work(() => assert.fail(), QUIET);
  await store.clock.advance(35_000);
  const job = await pages.get('page');
  assert.deepEqual([job?.state, job?.failures], ['delayed', 0]);
  assert.match(job?.error ?? '', /needs READ and WRITE on books\//);
});

test('destroy() leaves no key, and a parent in another queue learns of it at its next check', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books')];
  await books.add(0, { parts: [await pages.prepare(0, { id: 'page' })] });
  const runs = recordParts(books);
  await store.clock.advance(5 * HOUR_MS);
  await pages.destroy();
  await store.clock.advance(HOUR_MS);
  assert.deepEqual(runs, [[{ id: 'page', state: 'removed' }]]);

  await books.add(0, { parts: await prepareAll(pages, 3) });
  await books.destroy();
  void pages.work(() => 'a result that nobody needs');
  await store.clock.advance(100);
  assert.deepEqual(await keysLeft(store, 'books', 'pages'), []);
});

test("the part of a destroyed job does not end a part of a later job with that job's id", async () => {
  const store = testStore();
  const [pages, books] = [store.queue('pages'), store.queue('books')];
  await books.add(0, { id: 'book', parts: [await pages.prepare('old')] });
  await books.destroy();
  await books.add(0, { id: 'book', parts: [await pages.prepare('new', { id: 'page', delayMs: 1_000 })] });
  const runs = recordParts(books);
  void pages.work(({ value }) => value);
  await store.clock.advance(2_000);
  assert.deepEqual(runs, [[{ id: 'page', state: 'done', result: 'new' }]]);
});

test('a result that cannot be kept does not fail its part, but throws when the parent reads it', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books', { attempts: 1 })];
  await books.add(0, { parts: await prepareAll(pages, 2) });
  void pages.work(({ value }) => (value === 0 ? new Map() : 'x'.repeat(2 ** 20)));
  const errors: string[] = [];
  void books.work(({ parts }) => {
    for (const part of parts) {
      assert.throws(
        () => part.result,
        (error) => errors.push(String(error)) > 0,
      );
    }
  });
  await store.clock.advance(100);
  assert.match(errors.join(), /is done, but has no result: .*Map.*is done, but has no result: .*too large/);
  assert.deepEqual(await keysLeft(store, 'books', 'pages'), []);
});

test('a part that a transaction has added cannot be used again, but a failed transaction leaves it unused', async () => {
  const store = testStore();
  const queue = store.queue('q');
  let runs = 0;
  void queue.work(() => void runs++);
  const parts = [await queue.prepare(0)];
  const add = (): Promise<unknown> => store.transact(async (tx) => tx.do(await queue.prepare(0, { parts })));
  const skipped = store
    .txn()
    .when(when.exists('missing'))
    .do(await queue.prepare(0, { parts }));
  assert.equal((await skipped.commit()).succeeded, false);

  await add();
  await store.clock.advance(100);
  await assert.rejects(add(), /used as a part twice/);
  await assert.rejects(queue.add(0, { parts }), /used as a part twice/);
  assert.equal(runs, 2);
});

test('wrong parts are refused, and nothing is written', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books')];
  await pages.add(0, { id: 'taken' });
  const [deep, twice] = [await pages.prepare(0), await pages.prepare(0)];
  const used = await pages.prepare(0, { parts: [deep] });
  await books.add(0, { id: 'first', parts: [used] });
  assert.equal((await books.add(0, { id: 'first', parts: [used] })).added, false);
  const taken = [...(await prepareAll(pages, 20)), await pages.prepare(0, { id: 'taken' })];

  const cases: [unknown, RegExp][] = [
    [[twice, twice], /used as a part twice/],
    [[twice, await pages.prepare(0, { parts: [twice] })], /used as a part twice/],
    [[used], /used as a part twice/],
    [[deep], /used as a part twice/],
    [taken, /id is taken.*pages has.*'taken'/],
    [await prepareAll(pages, 2_001), /has 2001 parts.*allowed: 2000/],
    [[pages.prepare(0)], /parts\[0\] must be the result of `await queue.prepare/],
    [[op.put('a', '')], /parts\[0\] must be/],
    [twice, /parts.*a list of jobs/],
  ];
  const { revision } = await store.kv.put('before', '');
  for (const [parts, message] of cases) {
    await assert.rejects(books.add(0, { parts: parts as Operation[] }), { kind: 'invalid', message });
  }
  await assert.rejects(books.addMany([0, 1].map((value) => ({ value, parts: [twice] }))), /used as a part twice/);
  const adding = store.txn().do(op.put('order', ''), await books.prepare(0, { parts: taken }));
  await assert.rejects(adding.commit(), { kind: 'invalid', message: /id is taken, so nothing was written/ });
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
});

for (const seed of [1, 2, 3, 4]) {
  test(`each job commits once and after its parts, despite crashes and lost responses (seed ${seed})`, async () => {
    const store = testStore({ seed });
    const start = (): Store & { crash(): void } => {
      const worker = store.another({ losses: 0.05, delayMs: 20 });
      const working = worker.queue<string>('q', { attempts: 1_000, retryAfterMs: 10 }).work<number>(
        async ({ value, parts }, { completion }) => {
          await wait(worker, 300 * worker.random());
          const size = parts.reduce((sum, { result = NaN }) => sum + result, 1);
          completion.do(op.append(`commits/${value}`, `${size};`));
          return size;
        },
        { parallel: 4, ttlMs: 2_000, ...QUIET },
      );
      working.catch(() => {});
      return worker;
    };

    const queue = store.queue<string>('q');
    const treeOf = async (name: string, depth: number): Promise<Operation> =>
      queue.prepare(name, {
        parts: await Promise.all([0, 1, 2].slice(0, depth && 3).map((n) => treeOf(name + n, depth - 1))),
      });
    await store
      .txn()
      .do(await treeOf('r', 3))
      .commit();
    const workers = [start(), start()];
    for (let round = 0; round < 20; round++) {
      await store.clock.advance(700);
      workers.shift()?.crash();
      workers.push(start());
    }
    await store.clock.advance(300_000);

    const { keyValues } = await store.kv.range({ prefix: 'commits/r' });
    assert.equal(keyValues.length, 40);
    for (const { key, value } of keyValues) assert.equal(String(value), ['40;', '13;', '4;', '1;'][key.length - 9]);
    assert.deepEqual(await keysLeft(store, 'q'), []);
  });
}
