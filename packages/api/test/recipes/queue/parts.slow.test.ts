/** Jobs with many parts, and with parts that take long on the virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError, type Operation, op, type Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { keysLeft, prepareAll } from './parts.js';
import { HOUR_MS, QUIET, recordParts } from './parts-setup.js';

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

test('a part that is retried is awaited again, and a retried job sees its new end', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages', { attempts: 1 }), store.queue('books', { keepFailedMs: 1_000 })];
  await books.add(0, { id: 'book', parts: [await pages.prepare(0, { id: 'page' })] });
  const seen: string[] = [];
  void books.work(
    ({ parts: [part] }) => {
      seen.push(part?.state ?? '');
      if (part?.state !== 'done') throw new JobError('a page is missing', { retry: false });
    },
    { allowFailedParts: true },
  );
  let isBroken = true;
  void pages.work(() => (isBroken ? Promise.reject(new Error('torn')) : wait(store, HOUR_MS)), QUIET);

  await store.clock.advance(100);
  isBroken = false;
  assert.deepEqual([await pages.retry('page'), await books.retry('book')], [true, true]);
  await store.clock.advance(HOUR_MS + 100);
  assert.deepEqual(seen, ['failed', 'done']);
  assert.deepEqual(await keysLeft(store, 'books'), []);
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
