/** Tests jobs whose parts fail, are retried, or are removed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { keysLeft, prepareAll } from './parts.js';
import { QUIET } from './parts-setup.js';

test('a job fails without running if a part has failed or was removed, and so does the rest of a chain', async () => {
  const store = testStore();
  const steps = store.queue<string>('steps');
  const download = await steps.prepare('download', { id: 'download', attempts: 1 });
  await steps.add('publish', {
    id: 'publish',
    parts: [await steps.prepare('convert', { id: 'convert', parts: [download] })],
  });
  await steps.add('book', { id: 'book', parts: [await steps.prepare('page', { id: 'page' })] });
  await steps.remove('page');
  const runs: string[] = [];
  void steps.work(({ value }) => assert.ok(runs.push(value) > 1, '404'), QUIET);
  await store.clock.advance(60_000);
  const errors = await Promise.all(['publish', 'book'].map(async (id) => (await steps.get(id))?.error));
  assert.deepEqual(errors, [
    "the part 'convert' has failed: the part 'download' has failed: 404",
    "the part 'page' was removed",
  ]);

  await steps.remove('book');
  await steps.retryAll();
  await store.clock.advance(1_000);
  assert.deepEqual([runs, await keysLeft(store, 'steps')], [['download', 'download', 'convert', 'publish'], []]);
});

for (const [pagesName, bookGroup] of [['pages'], ['pages', 'g'], ['books'], ['books', 'g']] as const) {
  test(`a retried part in ${pagesName} keeps its result for a job ${bookGroup ? 'in' : 'outside'} its group`, async () => {
    const store = testStore();
    const [pages, books] = [store.queue<number>(pagesName, { attempts: 1 }), store.queue<number>('books')];
    const parts = [
      await pages.prepare(1, { id: 'torn', group: 'g' }),
      await pages.prepare(2, { group: 'g', delayMs: 5_000 }),
    ];
    await books.add(0, { id: 'book', parts, group: bookGroup });
    let [isBroken, text] = [true, ''];
    for (const name of new Set([pagesName, 'books'])) {
      void store.queue<number>(name).work(({ value, parts: ended }) => {
        assert.ok(value !== 1 || !isBroken);
        if (value === 0) text = ended.map(({ result }) => result).join();
        return value;
      }, QUIET);
    }
    await store.clock.advance(1_000);
    isBroken = false;
    await pages.retry('torn');
    await store.clock.advance(10_000);
    assert.equal(text, '1,2');
  });
}

for (const parallel of [1, 3]) {
  test(`the jobs above retried parts follow them to the end of a group of ${parallel} at a time`, async () => {
    const store = testStore();
    const queue = store.queue<string>('q', { attempts: 1 });
    if (parallel > 1) await queue.setGroupParallel(parallel);
    const prepare = (id: string, options = {}) => queue.prepare(id, { id, group: 'g', ...options });
    const slow = await prepare('slow', { group: undefined });
    const chapter = await prepare('chapter', { parts: [await prepare('bad1'), await prepare('bad2'), slow] });
    await queue.add('book', { id: 'book', group: 'g', parts: [chapter] });
    const done: string[] = [];
    let isBroken = true;
    const handler = async ({ id }: { id: string }) => {
      assert.ok(!isBroken || id === 'slow');
      await wait(store, 1_000);
      done.push(id);
    };
    void queue.work(handler, { ...QUIET, parallel: 4 });

    // The chapter has had its turn by now, and waits for the slow part.
    await store.clock.advance(500);
    isBroken = false;
    assert.equal(await queue.retryAll(), 2);
    assert.deepEqual(
      (await queue.parts('chapter')).map(({ state }) => state),
      ['pending', 'pending', 'pending'],
    );
    await store.clock.advance(10_000);
    assert.deepEqual(done, ['slow', 'bad1', 'bad2', 'chapter', 'book']);
    assert.deepEqual(await keysLeft(store, 'q'), parallel === 1 ? [] : ['q/.queue/places/']);
  });
}

test('a job does not block the retried part of its failed part, which is in its group', async () => {
  const store = testStore();
  const queue = store.queue<string>('q', { attempts: 1 });
  const chapter = await queue.prepare('chapter', { parts: [await queue.prepare('page', { group: 'g' })] });
  await queue.add('book', { group: 'g', parts: [chapter, await queue.prepare('cover', { delayMs: 5_000 })] });
  const runs: string[] = [];
  void queue.work(({ value }) => assert.ok(runs.push(value) > 1), QUIET);
  await store.clock.advance(1_000);
  assert.equal(await queue.retryAll(), 2);
  await store.clock.advance(10_000);
  assert.deepEqual(runs, ['page', 'page', 'chapter', 'cover', 'book']);
});

test('the repetition of an interrupted remove() removes the remaining parts', async () => {
  const store = testStore();
  const [pages, books] = [store.queue<number>('pages'), store.queue('books')];
  await books.add(0, { id: 'book', parts: await prepareAll(pages, 60) });
  const stopping = new AbortController();
  const first = store.another({ delayMs: 20 }).queue('books').remove('book', { signal: stopping.signal });
  const interrupted = assert.rejects(first, { kind: 'outcome-unknown' });
  while ((await pages.counts()).waiting > 50) await store.clock.advance(5);
  stopping.abort();
  await store.clock.advance(1_000);
  await interrupted;
  assert.ok((await pages.counts()).waiting > 0);
  assert.deepEqual([await books.remove('book'), await keysLeft(store, 'books', 'pages')], [true, []]);
});

test('the refusal of parts that exceed one write names them', async () => {
  const queue = testStore().queue('q');
  const parts = await Promise.all([1, 2].map(() => queue.prepare('x'.repeat(900_000))));
  await assert.rejects(queue.add(0, { parts }), { kind: 'invalid', message: /all its parts must fit into one write/ });
});

test('a job does not block a retried part of its group, although the job between them is in another queue', async () => {
  const store = testStore();
  const [books, chapters] = [
    store.queue<string>('books', { attempts: 1 }),
    store.queue<string>('chapters', { attempts: 1 }),
  ];
  const page = await books.prepare('page', { group: 'g' });
  const parts = [
    await chapters.prepare('chapter', { parts: [page] }),
    await chapters.prepare('cover', { delayMs: 5_000 }),
  ];
  await books.add('book', { group: 'g', parts });
  const runs: string[] = [];
  for (const queue of [books, chapters]) void queue.work(({ value }) => assert.ok(runs.push(value) > 1), QUIET);
  await store.clock.advance(1_000);
  assert.deepEqual([await books.retryAll(), await chapters.retryAll()], [1, 1]);
  await store.clock.advance(10_000);
  assert.deepEqual(runs, ['page', 'page', 'chapter', 'cover', 'book']);
});

test('a job that is done still counts its crashes', async () => {
  const store = testStore();
  const queue = store.queue('q', { keepDoneMs: 600_000 });
  const { id } = await queue.add('');
  const doomed = store.another();
  void doomed.queue('q').work(() => new Promise(() => doomed.crash()), QUIET);
  await store.clock.advance(60_000);
  void queue.work(() => {}, QUIET);
  await store.clock.advance(60_000);
  const { state, failures } = (await queue.get(id)) ?? assert.fail();
  assert.deepEqual([state, failures], ['done', 1]);
});

test('a retry never blocks a group, although a job above the part has another group', async () => {
  const store = testStore();
  const queue = store.queue<string>('q', { attempts: 1 });
  const chapter = await queue.prepare('chapter', { parts: [await queue.prepare('page', { group: 'g' })] });
  const parts = [chapter, await queue.prepare('cover', { delayMs: 5_000 })];
  await queue.add('ship', { group: 'h', parts: [await queue.prepare('book', { group: 'g', parts })] });
  const runs: string[] = [];
  void queue.work(({ value }) => assert.ok(runs.push(value) > 1), QUIET);
  await store.clock.advance(1_000);
  await queue.retryAll();
  await queue.add('later', { group: 'g' });
  await store.clock.advance(60_000);
  assert.deepEqual(runs, ['page', 'cover', 'page', 'later']);
});
