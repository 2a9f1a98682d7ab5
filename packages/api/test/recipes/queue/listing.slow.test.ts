/** Tests that the first jobs of a listing are those of the whole listing, and that they cost little. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { type JobState, type NewJob, Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { QueueKeys } from '@quorate/queue/common/keys';
import { frontOf, idsOf } from '@quorate/queue/inspect/listing';
import { fillQueue, meter } from './random-queues.js';

const KEYS = new QueueKeys('q');

test('the first page of a listing has the order of the whole listing', async (t) => {
  let compared = 0;
  for (let seed = 1; seed <= 80; seed++) {
    await using store = testStore({ seed });
    await fillQueue(store);
    if (seed % 4 === 0) {
      // etcd ignores the filter.
      const backend = Store.backendOf(store);
      const range = backend.range.bind(backend);
      t.mock.method(backend, 'range', (...[request, call]: Parameters<typeof range>) =>
        range({ ...request, unlessUnder: undefined }, call),
      );
    }

    for (const state of ['running', 'waiting', 'delayed', 'failed', 'done'] as const) {
      const whole = (await frontOf(store, KEYS, state, Infinity, {})).jobs.map(({ id }) => id);
      for (const limit of [1, 2, 5, 8, 14]) {
        const { jobs, count } = await frontOf(store, KEYS, state, limit, {});
        const expected = count === 0 ? whole : whole.slice(0, jobs.length);
        assert.deepEqual(
          jobs.map(({ id }) => id),
          expected,
          `seed ${seed}, ${state}, limit ${limit}`,
        );
        if (state === 'waiting' && count > 0) compared += jobs.length;
      }
    }
  }
  assert.ok(compared > 800, String(compared));
});

type Shape = readonly [JobState, (at: number, length: number) => Omit<NewJob<number>, 'value'>, group?: string];

const SHAPES: Record<string, Shape> = {
  'plain jobs': ['waiting', () => ({})],
  'jobs with ids': ['waiting', (at) => ({ id: String(9_999_999 - at) })],
  priorities: ['waiting', (at) => ({ priority: (at % 3) - 1 })],
  'jobs after many of a lower priority': ['waiting', (at, length) => ({ priority: at < length - 300 ? -1 : 0 })],
  'jobs after many delayed ones': ['waiting', (at, length) => ({ delayMs: at < length - 30 ? 60_000 : 0 })],
  'a few long groups': ['waiting', (at, length) => ({ group: `g${Math.floor((5 * at) / length)}` })],
  'many short groups': ['waiting', (at) => ({ group: `g${at >> 1}` })],
  'one group': ['waiting', () => ({ group: 'g' }), 'g'],
  'delayed jobs': ['delayed', (at) => ({ delayMs: 9_999_999 - at })],
  'jobs with equal delays': ['delayed', () => ({ delayMs: 60_000 })],
};

for (const [name, [state, optionsOf, group]] of Object.entries(SHAPES)) {
  test(`the keys that are read for the first 20 jobs do not grow with the queue: ${name}`, async (t) => {
    const keysRead: number[] = [];
    for (const length of [2_600, 5_200]) {
      await using store = testStore();
      await store.queue('q').addMany(Array.from({ length }, (_, value) => ({ value, ...optionsOf(value, length) })));
      const expected = (await idsOf(store, KEYS, state, {})).slice(0, 20);
      const counts = meter(t, store);
      const listed: string[] = [];
      for await (const { id } of store.queue('q').jobs({ state, group })) if (listed.push(id) === 20) break;
      assert.deepEqual(listed, expected);
      keysRead.push(counts.keys);
    }
    const [few = 0, many = 0] = keysRead;
    assert.ok(many < 1.1 * few && many < 2_500, keysRead.join());
  });
}

test('a listing that goes past its first page has each job once, and none that was added meanwhile', async () => {
  await using store = testStore();
  const queue = store.queue<number>('q');
  const values = Array.from({ length: 2_600 }, (_, value) => value);
  await queue.addMany(values.map((value) => ({ value, group: 'g' })));

  for (const group of [undefined, 'g']) {
    const listing = queue.jobs({ state: 'waiting', group });
    const { value: first } = await listing.next();
    const { id } = await queue.add(-1, { group: 'g' });
    assert.deepEqual(
      [first, ...(await Readable.from(listing).toArray())].map(({ value }) => value),
      values,
    );
    await queue.remove(id);
  }
});

test('a whole listing reads many jobs with one request', async (t) => {
  await using store = testStore();
  await store.queue('q').addMany(Array.from({ length: 500 }, (_, value) => ({ value })));
  const { mock } = t.mock.method(Store.backendOf(store), 'txn');
  assert.equal((await Readable.from(store.queue('q').jobs({ state: 'waiting' })).toArray()).length, 500);
  assert.ok(mock.callCount() <= 25, `${mock.callCount()} requests`);
});
