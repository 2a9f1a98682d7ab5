/** Tests groups that may run several jobs at a time. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { JobState } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { meter } from './random-queues.js';

const group = 'a/b';

/** Starts a worker on one job for each letter. A handler ignores its signal, and ends only when the test says so. */
async function started(limit: number, ids: string, attempts = 5) {
  const store = testStore();
  const queue = store.queue('q', { attempts });
  await queue.setGroupParallel(limit, { group });
  await queue.addMany(Array.from(ids, (id) => ({ value: 0, id, group })));

  const handlers = new Map<string, { resolve(value: unknown): void; reject(error: Error): void }>();
  const worker = store.another();
  void worker
    .queue('q', { retryAfterMs: 60_000 })
    .work(
      ({ id }) =>
        new Promise((resolve, reject) => void handlers.set(id, { resolve, reject })).finally(() => handlers.delete(id)),
      { parallel: 16, onFailure() {} },
    );
  const running = async (): Promise<string> => {
    await store.clock.advance(100);
    return [...handlers.keys()].join('');
  };
  const end = (id: string, error?: Error): Promise<string> => {
    if (error === undefined) handlers.get(id)?.resolve(undefined);
    else handlers.get(id)?.reject(error);
    return running();
  };
  const listed = async (state: JobState): Promise<string> =>
    (await Readable.from(queue.jobs({ group, state })).toArray()).map(({ id }) => id).join('');
  await running();
  return { store, queue, worker, running, end, listed };
}

test("a group's own limit comes before the default, and null removes either", async () => {
  await using store = testStore();
  const queue = store.queue('q');
  const limits = () => Promise.all([{ group }, { group: 'a' }, {}].map((options) => queue.getGroupParallel(options)));
  assert.deepEqual(await limits(), [1, 1, 1]);
  await queue.setGroupParallel(5, { group });
  await queue.setGroupParallel(3);
  assert.deepEqual([await limits(), await store.queues()], [[5, 3, 3], ['q']]);
  await queue.setGroupParallel(null, { group });
  assert.deepEqual(await limits(), [3, 3, 3]);
  await queue.destroy();
  assert.deepEqual(await limits(), [1, 1, 1]);

  for (const count of [0, 1.5, 1_001, Number.POSITIVE_INFINITY, '5', undefined]) {
    await assert.rejects(queue.setGroupParallel(count as number), { kind: 'invalid', message: /count/ });
  }
  await assert.rejects(queue.setGroupParallel(2, { group: '' }), /group.*1 to 256/);
});

test('eighty jobs of a group run five at a time and in order, with at most four writes for each', async () => {
  await using store = testStore();
  const [queue, values] = [store.queue('q'), Array.from({ length: 80 }, (_, value) => value)];
  await queue.setGroupParallel(5);
  await queue.addMany(values.map((value) => ({ value, group })));
  const before = await store.kv.range({ countOnly: true });
  const starts: unknown[] = [];
  let [running, peak] = [0, 0];
  const handler = async ({ value }: { value: unknown }): Promise<void> => {
    starts.push(value);
    peak = Math.max(peak, ++running);
    await wait(store, 1_000);
    running -= 1;
  };
  void queue.work(handler, { parallel: 8 });
  await store.clock.advance(17_000);

  const { revision, keyValues } = await store.kv.range({ prefix: 'q/.queue/places/' });
  assert.deepEqual([starts, peak, running, keyValues.length], [values, 5, 0, 1]);
  assert.ok(revision - before.revision <= 4 * 80, `${revision - before.revision} writes`);
});

test('a job keeps its place while it waits for a retry, and the calls for its group still find it', async () => {
  const { queue, end, running, listed } = await started(3, 'zyxwv', 2);
  assert.equal(await end('z', new Error('down')), 'yx');
  assert.deepEqual([await listed('running'), await listed('delayed'), await listed('waiting')], ['yx', 'z', 'wv']);
  await queue.pause();
  assert.equal(await queue.promoteAll({ group }), 1);
  assert.equal(await listed('waiting'), 'zwv');
  await queue.resume();
  assert.equal(await running(), 'yxz');

  assert.equal(await end('z', new Error('still down')), 'yxw');
  await queue.retry('z');
  assert.deepEqual([await running(), await listed('waiting')], ['yxw', 'vz']);
  assert.deepEqual([await queue.removeAll('running', { group }), await listed('running')], [3, '']);
});

test('a higher limit applies at once, and a lower one holds the next job back until the group is below it', async () => {
  const { queue, end, running } = await started(1, 'abcdefg');
  await queue.setGroupParallel(null, { group });
  await queue.setGroupParallel(4);
  assert.equal(await running(), 'abcd');
  await queue.setGroupParallel(2);
  assert.deepEqual([await end('d'), await end('a'), await end('b')], ['abc', 'bc', 'ce']);
  await queue.setGroupParallel(null);
  assert.deepEqual([await end('e'), await end('c')], ['c', 'f']);
});

test('a removed job keeps its place, and only that, until its handler has ended', async () => {
  const { queue, end, running } = await started(3, 'abcdefg');
  // The last job to start holds the group lock.
  for (const id of 'ac') await queue.remove(id);
  assert.equal(await running(), 'abc');
  assert.deepEqual([await end('b'), await end('a'), await end('c')], ['acd', 'cde', 'def']);
});

test("a removed job's place is freed if its worker dies, and so is the place of a job that is deleted by hand", async () => {
  const { store, queue, worker, listed } = await started(3, 'abcde');
  await queue.remove('a');
  worker.crash();
  void queue.work(() => new Promise(() => {}), { parallel: 16 });
  await store.clock.advance(30_000);
  assert.equal(await listed('running'), 'bcd');
  await store.kv.delete('q/jobs/b');
  await store.clock.advance(100);
  assert.equal((await queue.get('e'))?.state, 'running');
});

test('a group with a limit and a backlog takes turns with a later group', async () => {
  await using store = testStore();
  const [queue, starts] = [store.queue('q'), [] as unknown[]];
  await queue.setGroupParallel(5);
  await queue.addMany(Array.from({ length: 30 }, () => ({ value: 'noisy', group })));
  await queue.add('quiet', { group: 'late' });
  void queue.work(({ value }) => (starts.push(value), wait(store, 10)));
  await store.clock.advance(1_000);
  assert.equal(starts.indexOf('quiet'), 1);
});

test('a group without a limit costs no request for places, even beside a group with one', async (t) => {
  const costs = [];
  for (const hasLimit of [false, true]) {
    await using store = testStore();
    const queue = store.queue('q');
    if (hasLimit) await queue.setGroupParallel(5, { group: 'other' });
    await queue.addMany(Array.from({ length: 20 }, (_, value) => ({ value, group: `g${value % 2}` })));
    const [before, counts] = [await store.kv.range({ countOnly: true }), meter(t, store)];
    void queue.work(() => wait(store, 10));
    await store.clock.advance(1_000);
    costs.push([counts.requests, (await store.kv.range({ countOnly: true })).revision - before.revision]);
  }
  // Each entry has the requests and the writes. A new dispatcher reads the limited group once.
  assert.deepEqual(costs, [
    [105, 41],
    [106, 41],
  ]);
});
