/** Tests the tracing channels that docs/reference/tracing.md describes. */
import assert from 'node:assert/strict';
import { tracingChannel } from 'node:diagnostics_channel';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { type Backend, op } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { instrumentBackend } from '@quorate/store/backend/instrumented-backend';
import { STORES } from './stores.js';

type Event = Readonly<Record<string, unknown>>;

/** Collects a channel's events as they end. */
function listen(t: TestContext, topic: string): Event[] {
  const ended: Event[] = [];
  const { asyncEnd } = tracingChannel(`quorate.${topic}`);
  const collect = (event: unknown): void => void ended.push(event as Event);
  asyncEnd.subscribe(collect);
  t.after(() => asyncEnd.unsubscribe(collect));
  return ended;
}

for (const kind of STORES.filter(({ mode, name }) => mode === 'plain' && !name.includes('etcd'))) {
  test(`each call on ${kind.name} is traced once, without its values`, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store } = opened;
    const calls = listen(t, 'call');
    assert.equal((await store.kv.put('a', 'secret')).created, true);
    assert.equal(String((await store.kv.get('a'))?.value), 'secret');
    await store.kv.range({ prefix: 'a' });
    await store.txn().do(op.put('b', 'secret'), op.put('c', 'secret')).commit();
    await store.kv.delete('a', { previous: true });
    const error: unknown = await store.kv.get('a', { revision: 99 }).catch((caught: unknown) => caught);

    const seen = calls.map(({ operation, key }) => [operation, key].join(' '));
    assert.deepEqual(seen, ['put a', 'get a', 'range a', 'txn ', 'delete a', 'get a']);
    assert.ok(error instanceof Error && calls.at(-1)?.['error'] instanceof Error);
    assert.doesNotMatch(inspect(calls, { depth: 20 }), /secret|Buffer|Uint8Array/);
  });
}

test('a conditional put is traced and still uses the fast path', async (t) => {
  const result = { revision: 2, succeeded: true, results: [] };
  const backend: Partial<Backend> = { putIf: () => Promise.resolve(result) };
  const calls = listen(t, 'call');
  assert.equal(await instrumentBackend(backend as Backend).putIf?.('a', 0, 'secret', {}), result);
  assert.deepEqual(calls, [{ operation: 'put', key: 'a', result: undefined }]);
});

test("a lock's trace covers only the time spent waiting, and a job's trace includes its attempt and error", async (t) => {
  const store = testStore();
  t.after(() => store.close());
  const [waits, jobs] = [listen(t, 'lock'), listen(t, 'job')];
  await store.lock('report', () => assert.deepEqual(waits, [{ kind: 'lock', name: 'report', result: undefined }]));

  const queue = store.queue('mail');
  await queue.add('secret');
  const stop = new AbortController();
  const failure = new Error('no route');
  const working = queue.work(
    ({ attempt }) => {
      if (attempt === 1) throw failure;
      stop.abort();
      return 'secret';
    },
    { signal: stop.signal },
  );
  await store.clock.advance(60_000);
  await working;
  assert.deepEqual(
    jobs.map(({ name, attempt, error }) => [name, attempt, error]),
    [
      ['mail', 1, failure],
      ['mail', 2, undefined],
    ],
  );
  assert.doesNotMatch(inspect(jobs, { depth: 20 }), /secret/);
});

test('each scheduled run is traced', async (t) => {
  const store = testStore();
  const runs = listen(t, 'schedule');
  const scheduling = store.schedule('clean-up', '* * * * *', () => 'secret');
  await store.clock.advance(125_000);
  await store.close();
  await scheduling;
  assert.deepEqual(
    runs,
    Array.from({ length: 2 }, () => ({ name: 'clean-up', result: undefined })),
  );
});
