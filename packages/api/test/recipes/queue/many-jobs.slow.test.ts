/** Tests the calls that retry, promote or remove all jobs of a state. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { type JobState, op, type Queue, Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { testStore } from '@quorate/member/test-store';
import { QUORATE_ETCD } from '@quorate/testkit';
import { openMember } from '../../local-stores.js';
import { shareOfStores } from '../../store-shares.js';
import { addUser, openClients } from '../../stores.js';
import { keysLeft } from './parts.js';
import { fillQueue, meter } from './random-queues.js';

async function listed(queue: Queue<unknown>, state: JobState, group?: string): Promise<string[]> {
  return (await Readable.from(queue.jobs({ state, group })).toArray()).map(({ id }) => id);
}

/** Stores failed jobs, `step` in each revision, and returns their ids, oldest first. */
async function putFailed(store: Store, queue: string, length: number, fields = {}, step = 1): Promise<string[]> {
  const ids = Array.from({ length }, (_, at) => String(step === 1 ? 9_999 - at : 1_000 + at));
  const text = JSON.stringify({ value: 0, failures: 1, ...fields });
  for (let from = 0; from < length; from += step) {
    const puts = ids.slice(from, from + step).map((id) => op.put(`${queue}/failed/${id}`, text));
    await store
      .txn()
      .do(...puts)
      .commit();
  }
  return ids;
}

/** Runs `change` once, just before the store's next write. */
function beforeNextWrite(store: Store, change: () => Promise<unknown>): void {
  const backend = Store.backendOf(store);
  const txn = backend.txn.bind(backend);
  backend.txn = async (request, call) => {
    if (request.compare?.length) {
      backend.txn = txn;
      await change();
    }
    return await txn(request, call);
  };
}

test('changing all jobs leaves the keys that changing each job leaves', async (t) => {
  let uuids = 0;
  t.mock.method(crypto, 'randomUUID', () => `random-${uuids++}`);
  const changes = ['retry', 'promote', 'running', 'waiting', 'waiting', 'delayed', 'failed', 'done'] as const;

  for (let seed = 1; seed <= 64; seed++) {
    const [change, group] = [changes[seed % changes.length] ?? 'retry', seed % 3 === 0 ? 'g/0' : undefined];
    const outcomeOf = async (run: (queue: Queue<unknown>) => Promise<unknown>): Promise<unknown> => {
      uuids = 0;
      await using store = testStore({ seed });
      await fillQueue(store);
      await run(store.queue('q'));
      await store.clock.advance(10);
      const { keyValues } = await store.kv.range({ prefix: 'q/' });
      // The values of position keys are times, and their order is tested apart.
      return keyValues
        .filter(({ key }) => !key.includes('/order/'))
        .map(({ key, value, version }) => [
          String(key),
          key.includes('/added/') ? version : String(value).replace(/^\d+$/, ''),
        ]);
    };

    const each = await outcomeOf(async (queue) => {
      const state = change === 'retry' ? 'failed' : change === 'promote' ? 'delayed' : change;
      const jobs = await Readable.from(queue.jobs({ state, group })).toArray();
      const parentsFirst = jobs.toSorted(
        (one, other) => Number('waitsForParts' in other) - Number('waitsForParts' in one),
      );
      for (const { id } of parentsFirst) {
        await queue[change === 'retry' || change === 'promote' ? change : 'remove'](id);
      }
    });
    const all = await outcomeOf((queue) =>
      change === 'retry' || change === 'promote'
        ? queue[`${change}All`]({ group })
        : queue.removeAll(change, { group }),
    );
    assert.deepEqual(all, each, `seed ${seed}, ${change}`);
  }
});

for (const kind of shareOfStores(0)) {
  describe(kind.name, { skip: kind.skip }, () => {
    test('retryAll() keeps the order of jobs and of groups, and removeAll() leaves no job', async (t) => {
      const opened = await kind.open();
      t.after(() => opened.close());
      for (const [name, fields] of [
        ['app/plain', {}],
        ['app/grouped', { group: 'g', priority: 1 }],
      ] as const) {
        const queue = opened.store.queue(name);
        const ids = await putFailed(opened.store, name, 130, fields);
        assert.deepEqual([await queue.retryAll(), await listed(queue, 'waiting')], [130, ids]);
        await queue.addMany(ids.map((id) => ({ value: 0, id: `${id}-later`, delayMs: 600_000 })));
        assert.deepEqual([await queue.removeAll('waiting'), await queue.promoteAll()], [130, 130]);
        assert.deepEqual([await queue.removeAll('waiting'), await keysLeft(opened.store, name)], [130, []]);
      }
    });
  });
}

test('2,000 jobs take few requests, and their removal takes few operations', async (t) => {
  await using store = testStore();
  await putFailed(store, 'q', 2_000, {}, 100);
  const counts = meter(t, store);
  assert.equal(await store.queue('q').retryAll(), 2_000);
  assert.ok(counts.requests < 50 && counts.operations < 6_100, JSON.stringify(counts));

  Object.assign(counts, { requests: 0, operations: 0 });
  assert.equal(await store.queue('q').removeAll('waiting'), 2_000);
  assert.ok(counts.requests < 30 && counts.operations < 100, JSON.stringify(counts));

  await store.queue('q').addMany(Array.from({ length: 2_000 }, () => ({ value: 0, delayMs: 600_000 })));
  Object.assign(counts, { requests: 0, operations: 0 });
  assert.equal(await store.queue('q').promoteAll(), 2_000);
  assert.ok(counts.requests < 12 && counts.operations < 12, JSON.stringify(counts));
});

test("promoteAll() leaves a program's keys, repeats and later delays that lie between its jobs", async () => {
  const later = { delayMs: 600_000 };
  const others: Readonly<Record<string, (store: Store) => Promise<unknown>>> = {
    'without a job': (store) => store.kv.put('q/delays/b', 'mine', { ttlMs: 600_000 }),
    'without an expiry': (store) => store.txn().do(op.put('q/jobs/b', 'mine'), op.put('q/delays/b', 'mine')).commit(),
    repeat: (store) => store.queue('q').repeat('b', { pattern: '0 0 1 1 *', timeZone: 'UTC', value: 0 }),
    later: async (store) => beforeNextWrite(store, () => store.queue('q').add(0, { id: 'b', ...later })),
  };

  for (const [name, putOther] of Object.entries(others)) {
    await using store = testStore();
    const ids = ['a', name === 'repeat' ? 'ü' : 'c'];
    await store.queue('q').addMany(ids.map((id) => ({ value: 0, id, ...later })));
    await putOther(store);
    const promoted = await store.queue('q').promoteAll();
    assert.deepEqual([promoted, (await store.kv.range({ prefix: 'q/delays/' })).count], [2, 1], name);
  }
});

test('a stopped retryAll() has retried the oldest jobs, and a second call keeps the order of their group', async () => {
  await using store = testStore();
  const [queue, stopping] = [store.queue('q'), new AbortController()];
  const ids = await putFailed(store, 'q', 300, { group: 'g' });
  const events = store.watch({ prefix: 'q/jobs/' })[Symbol.asyncIterator]();
  void events.next().then(() => stopping.abort());

  const error = await queue.retryAll({ signal: stopping.signal }).then(
    () => assert.fail(),
    (cause) => cause,
  );
  const retried = await listed(queue, 'waiting');
  assert.match(error.message, new RegExp(`^${retried.length} jobs were retried`));
  assert.deepEqual([error.code, error.outcome, retried], ['cancelled', 'unknown', ids.slice(0, retried.length)]);
  assert.deepEqual([await queue.retryAll(), await listed(queue, 'waiting')], [300 - retried.length, ids]);
});

test('a job that starts, is added or is retried just before the write is left alone', async () => {
  await using store = testStore();
  const queue = store.queue('q');
  for (const change of [() => store.kv.put('q/claims/b', 'a worker'), () => queue.add(0, { id: 'b2' })]) {
    await queue.addMany(['a', 'b', 'c'].map((id) => ({ value: 0, id })));
    beforeNextWrite(store, change);
    const removed = await queue.removeAll('waiting');
    const left = (await Readable.from(queue.jobs()).toArray()).map(({ id }) => id);
    assert.deepEqual([removed, left], left[0] === 'b' ? [2, ['b']] : [3, ['b2']]);
    await queue.remove('b');
  }

  const [first = '', ...others] = await putFailed(store, 'r', 5, { group: 'g' });
  beforeNextWrite(store, () => store.queue('r').remove(first));
  assert.deepEqual([await store.queue('r').retryAll(), await listed(store.queue('r'), 'waiting')], [4, others]);
});

test('large jobs are retried and removed at a server with low limits', async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'plain', { 'max-request-bytes': '300000', 'max-txn-ops': '64' });
  t.after(() => opened.close());
  const queue = opened.store.queue('q');
  await putFailed(opened.store, 'q', 20, { value: 'x'.repeat(140_000), group: 'g' });
  assert.deepEqual([await queue.retryAll(), await queue.removeAll('waiting')], [20, 20]);
});

test('a user with permissions only on the jobs themselves can retry all', async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'with users');
  const { root, reach } = opened;
  const store = await connect({ ...reach, ...(await addUser(root, 'bert', ['q/jobs/', 'q/failed/'])) });
  t.after(() => store.close().then(() => opened.close()));
  const ids = await putFailed(root, 'q', 20);
  assert.deepEqual([await store.queue('q').retryAll(), await listed(root.queue('q'), 'waiting')], [20, ids]);
});

test('removeAll() makes room in a full store', async (t) => {
  const opened = await openMember('plain', { quotaBytes: 4 * 2 ** 20 });
  t.after(() => opened.close());
  const queue = opened.store.queue('q');
  let added = 0;
  await assert.rejects(
    async () => {
      for (; ; added += 1) await queue.add('x'.repeat(100_000));
    },
    { kind: 'no-space' },
  );
  assert.deepEqual([await queue.removeAll('waiting'), await keysLeft(opened.store, 'q')], [added, []]);
  await assert.rejects(queue.removeAll(undefined as never), /state/);
});

test('destroy() of a long queue takes two requests, and reads one job', async (t) => {
  await using store = testStore();
  await store.queue('q').addMany(Array.from({ length: 500 }, (_, value) => ({ value })));
  const counts = meter(t, store);
  await store.queue('q').destroy();
  // The other key is the queue's entry in the list of queues.
  assert.deepEqual([counts.requests, counts.keys], [2, 2]);
});

test("changing all jobs leaves a program's own keys below the queue's name", async () => {
  await using store = testStore();
  const queue = store.queue('hr');
  const own = ['hr/delays/42', 'hr/delays/train-7', 'hr/failed/logins', 'hr/jobs/42', 'hr/jobs/43'];
  for (const key of own) await store.kv.put(key, '{"title":"not a job"}');
  await queue.addMany([{ value: 1 }, { value: 2, delayMs: 60_000 }]);

  assert.deepEqual([await queue.promoteAll(), await queue.retryAll()], [1, 0]);
  const removed: number[] = [];
  for (const state of ['delayed', 'failed', 'waiting'] as const) removed.push(await queue.removeAll(state));
  assert.deepEqual(removed, [0, 0, 2]);
  assert.equal((await store.kv.getMany(own)).filter(Boolean).length, own.length);
});
