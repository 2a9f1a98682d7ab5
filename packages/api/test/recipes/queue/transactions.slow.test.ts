/** Tests adding many jobs, adding in a transaction, completions and time limits, at every kind of store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError, type Operation, op, type StoreError, when } from '@quorate/api';
import { QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { disablePrefetch } from '@quorate/testkit/common/dispatch-requests';
import { type Opened, openMember, type StoreKind } from '../../local-stores.js';
import { shareOfStores } from '../../store-shares.js';
import { openClients } from '../../stores.js';

async function addsMany({ store, other }: Opened): Promise<void> {
  const queue = store.queue<number | string>('app/many');
  const numbers = Array.from({ length: 230 }, (_, value) => value);
  const large = 'x'.repeat(400_000);
  const results = await queue.addMany([
    ...numbers.map((value) => ({ value })),
    ...['a', 'b', 'a'].map((id) => ({ value: id, id, priority: 1 })),
    ...numbers.slice(0, 5).map(() => ({ value: large, delayMs: 3_600_000 })),
    ...numbers.slice(0, 70).map((value) => ({ value, delayMs: 3_600_000 })),
  ]);
  assert.deepEqual(
    results.flatMap(({ added }, index) => (added ? [] : [index])),
    [232],
  );
  assert.equal((await queue.get(results[7]?.id ?? ''))?.value, 7);
  const started: unknown[] = [];
  disablePrefetch(other);
  void other.queue('app/many').work(({ value }) => started.push(value), { parallel: 1 });
  await waitUntil(() => started.length === 232, 'the waiting jobs start', { timeoutMs: 180_000 });
  assert.deepEqual([started, (await queue.counts()).delayed], [['a', 'b', ...numbers], 75]);
}

async function addsInTransaction({ store }: Opened): Promise<void> {
  const queue = store.queue<string>('app/mails');
  const order = async (id: string): Promise<readonly unknown[]> => {
    const { succeeded, results } = await store
      .txn()
      .when(when.absent(`app/orders/${id}`))
      .do(
        await queue.prepare(id, { id: 'same', delayMs: 3_600_000 }),
        await queue.prepare(id),
        op.put(`app/orders/${id}`, ''),
      )
      .commit();
    return [succeeded, results[0]?.kind === 'txn' && results[0].succeeded];
  };
  assert.deepEqual(
    [await order('1'), await order('1'), await order('2')],
    [
      [true, true],
      [false, false],
      [true, false],
    ],
  );
  const { waiting, delayed } = await queue.counts();
  assert.deepEqual([waiting, delayed, await store.queues({ prefix: 'app/mails' })], [2, 1, ['app/mails']]);
}

async function completes({ store, other }: Opened, kind: StoreKind): Promise<void> {
  const refused: Readonly<Record<string, readonly Operation[]>> = {
    twice: [op.put('app/twice', ''), op.put('app/twice', '')],
    lease: [op.put('app/leased', '', { lease: 77n })],
    large: [op.put('app/large', 'x'.repeat(1.6 * 2 ** 20))],
    ...(kind.hasServer && { many: Array.from({ length: 130 }, (_, key) => op.put(`app/key${key}`, '')) }),
    // etcd 3.4 checks no permissions in nested transactions.
    ...(kind.name.includes('of Quorate with users') && { denied: [op.put('foreign', '')] }),
  };
  const failing = [...Object.keys(refused), 'condition', 'hopeless', 'slow'];
  const ids = [...failing, ...Array.from({ length: 12 }, (_, job) => `good${job}`), 'plain'];
  const queue = store.queue('app/work');
  await queue.addMany(
    ids.map((id) => ({ value: 0, id, attempts: id === 'hopeless' ? 5 : 1, ...(id === 'slow' && { timeoutMs: 1 }) })),
  );
  const errors: Record<string, string> = {};
  void other.queue('app/work').work(
    async ({ id }, { completion, signal }) => {
      if (id === 'plain') return;
      completion.do(op.increment('app/count'), await other.queue('app/next').prepare(id), ...(refused[id] ?? []));
      if (id === 'condition') completion.when(when.exists('app/missing'));
      if (id === 'hopeless') throw new JobError('no such account', { retry: false });
      if (id === 'slow' && !signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
    },
    { parallel: 32, onFailure: (error, { id }) => (errors[id] = (error as StoreError).code) },
  );
  await waitUntil(async () => {
    if (kind.name.includes('for tests')) {
      await (store.clock as unknown as { advance(ms: number): Promise<void> }).advance(5);
    }
    return (
      Object.keys(errors).length === failing.length && (await store.kv.range({ prefix: 'app/work/jobs/' })).count === 0
    );
  }, 'all jobs end');
  assert.deepEqual((await queue.failed()).map(({ id }) => id).toSorted(), failing.toSorted());
  assert.deepEqual([errors.condition, errors.slow], ['conflict', 'timeout']);
  assert.deepEqual(
    [(await store.kv.get('app/count'))?.value.toString(), (await store.queue('app/next').counts()).waiting],
    ['12', 12],
  );
}

for (const kind of shareOfStores(2)) {
  test(`jobs are added and completed atomically with other writes on ${kind.name}`, { skip: kind.skip }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    await addsInTransaction(opened);
    await completes(opened, kind);
    await addsMany(opened);
  });
}

test('addMany() adapts its batches to a server that allows fewer operations per transaction', async (t) => {
  const opened = await openClients(QUORATE_ETCD, 'plain', { 'max-txn-ops': '16' });
  t.after(() => opened.close());
  const queue = opened.store.queue<string>('q');
  const jobs = Array.from({ length: 60 }, (_, job) => ({ value: '', ...(job % 2 === 0 && { id: String(job) }) }));
  await assert.rejects(queue.addMany([...jobs, { value: 'x'.repeat(1.6 * 2 ** 20) }, { value: '' }]), {
    code: 'request-too-large',
    outcome: 'unknown',
    message: /the first 60 of 62 jobs were added, and the rest were not/,
  });
  assert.equal((await queue.counts()).waiting, 60);
});

for (const [name, openSmall] of Object.entries({
  'a member': () => openMember('plain', { quotaBytes: 2 ** 21 }),
  'a client': () => openClients(QUORATE_ETCD, 'plain', { 'quota-backend-bytes': String(2 ** 21) }),
})) {
  test(`a worker in a full store starts few jobs, and stops when it is told to, at ${name}`, async (t) => {
    t.mock.method(process, 'emitWarning', () => {});
    const opened = await openSmall();
    t.after(() => opened.close());
    const { store } = opened;
    const queue = store.queue('q');
    await queue.addMany(Array.from({ length: 9 }, (_, value) => ({ value })));
    await assert.rejects(async () => {
      for (let key = 0; ; key += 1) await store.kv.put(`full/${key}`, 'x'.repeat(500_000));
    });

    const stopping = new AbortController();
    let runs = 0;
    const working = queue.work((_, { completion }) => void completion.do(op.put(`sent/${++runs}`, '')), {
      signal: stopping.signal,
    });
    await waitUntil(() => runs === 2, 'a second job starts');
    stopping.abort();
    await working;
    assert.equal(runs, 2);
  });

  test(`completions wait for room in a full store while a later job makes that room, at ${name}`, async (t) => {
    t.mock.method(process, 'emitWarning', () => {});
    const opened = await openSmall();
    t.after(() => opened.close());
    const { store } = opened;
    const queue = store.queue('q', { attempts: 1 });
    const mails = ['a', 'b', 'c'].map((id) => ({ value: 0, id, group: id === 'a' ? undefined : 'g' }));
    await queue.addMany([...mails, ...['plain', 'cleaning'].map((id) => ({ value: 0, id, priority: -1 }))]);
    const fill = async (): Promise<void> => {
      for (let key = 0; ; key += 1) await store.kv.put(`full/${key}`, 'x'.repeat(500_000));
    };
    await assert.rejects(fill, { kind: 'no-space' });
    await assert.rejects(store.rateLimit('api', { count: 5, perMs: 1_000 }), { message: /the store is too full/ });

    const runs: string[] = [];
    void queue.work(
      async ({ id }, { completion }) => {
        runs.push(id);
        if (id === 'cleaning') completion.do(op.delete({ prefix: 'full/' }));
        else if (id !== 'plain') completion.do(op.put(`sent/${id}`, ''));
        if (id === 'cleaning') assert.equal((await store.kv.range({ prefix: 'sent/' })).count, 0);
      },
      { parallel: 2 },
    );
    await waitUntil(async () => (await store.kv.range({ prefix: 'sent/' })).count === 3, 'all mails are recorded');
    assert.deepEqual([runs.toSorted(), await queue.failed()], [['a', 'b', 'c', 'cleaning', 'plain'], []]);
  });
}
