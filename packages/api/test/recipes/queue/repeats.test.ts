/** Tests schedules that a queue stores as data. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { keysLeft } from './parts.js';
import { EACH_MINUTE, HOUR_MS, MINUTE_MS, recordRuns, START_MS } from './repeats-setup.js';

test('runs that were missed become one late run, also if the plan is stored again meanwhile', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.repeat('r', EACH_MINUTE);
  await store.clock.advance(5.5 * MINUTE_MS);
  const { revision } = await store.kv.put('before', '');
  await queue.repeat('r', EACH_MINUTE);
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
  await queue.repeat('r', { ...EACH_MINUTE, value: 'b' });

  const runs = recordRuns(queue);
  await store.clock.advance(2 * MINUTE_MS);
  assert.deepEqual(runs, ['b1', 'b6', 'b7']);
});

test('a new pattern replaces the old one, and a removed repeat leaves no key', async () => {
  const store = testStore();
  const queue = store.queue('q');
  const runs = recordRuns(queue);
  await queue.repeat('r', EACH_MINUTE);
  await store.clock.advance(1.5 * MINUTE_MS);
  await queue.repeat('r', { pattern: '*/5 * * * *', value: 'b' });
  await store.clock.advance(5 * MINUTE_MS);
  assert.deepEqual([await queue.removeRepeat('r'), await queue.removeRepeat('r')], [true, false]);
  assert.deepEqual(await keysLeft(store, 'q'), []);
  await store.clock.advance(HOUR_MS);
  assert.deepEqual(runs, ['a1', 'b5']);

  await queue.repeat('r', EACH_MINUTE);
  await queue.destroy();
  assert.deepEqual(await keysLeft(store, 'q'), []);
});

test('a repeat whose pattern has no later time deletes itself', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.repeat('r', { pattern: '0 1,2 0 1 1 * 2030', value: 'a' });
  const runs = recordRuns(queue);
  await store.clock.advance(HOUR_MS);
  assert.deepEqual([runs, await keysLeft(store, 'q')], [['a1', 'a2'], []]);
});

test('counts and listings leave repeats out, so removing all jobs keeps them', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.repeat('due', EACH_MINUTE);
  await queue.repeat('later', { pattern: '@daily', value: 0 });
  await queue.add(0, { id: 'job' });
  await store.clock.advance(2 * MINUTE_MS);
  const { waiting, delayed, ready } = await queue.counts();
  assert.deepEqual([waiting, delayed, ready], [1, 0, 1]);
  for await (const { id } of queue.jobs()) await queue.remove(id);
  assert.equal((await queue.repeats()).length, 2);
});

test('a repeat whose delay is lost, as in an import, does not run early', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.repeat('r', EACH_MINUTE);
  await store.kv.deleteRange({ prefix: 'q/delays/' });
  const runs = recordRuns(queue);
  await store.clock.advance(MINUTE_MS - 10);
  assert.deepEqual(runs, []);
  await store.clock.advance(20);
  assert.deepEqual(runs, ['a1']);
});

test('a time that a wrong clock has stored does not silence a repeat', async () => {
  const store = testStore();
  const queue = store.queue('q');
  const ahead = store.another();
  Object.assign(ahead.clock, { dateMs: () => store.clock.dateMs() + 720 * HOUR_MS });
  await ahead.queue('q').repeat('r', EACH_MINUTE);
  assert.ok(((await queue.repeats())[0]?.nextAt ?? 0) > START_MS + 720 * HOUR_MS);
  const runs = recordRuns(queue);
  await store.clock.advance(4.5 * MINUTE_MS);
  assert.deepEqual(runs, ['a2', 'a3', 'a4']);
});

for (const minutes of [-5, 5]) {
  test(`no planned time runs twice after a worker whose clock is off by ${minutes} minutes`, async () => {
    const store = testStore();
    await store.queue('q').repeat('r', EACH_MINUTE);
    const runs: string[] = [];
    for (const offsetMs of [0, minutes * MINUTE_MS, 0]) {
      const worker = store.another();
      Object.assign(worker.clock, { dateMs: () => store.clock.dateMs() + offsetMs });
      const planned = recordRuns(worker.queue('q'));
      await store.clock.advance(7.2 * MINUTE_MS);
      await worker.close();
      runs.push(...planned);
    }
    assert.deepEqual([new Set(runs).size, runs.at(-1)], [runs.length, 'a21']);
  });
}

for (const action of ['claims', 'stores']) {
  test(`a repeat goes on after a process whose clock is hours behind ${action} it`, async () => {
    const store = testStore();
    const behind = store.another();
    await store.queue('q').repeat('r', EACH_MINUTE);
    Object.assign(behind.clock, { dateMs: () => store.clock.dateMs() - 23 * HOUR_MS });
    if (action === 'claims') recordRuns(behind.queue('q'));
    else await behind.queue('q').repeat('r', { ...EACH_MINUTE, priority: 1 });
    await store.clock.advance(1.5 * MINUTE_MS);
    await behind.close();

    const runs = recordRuns(store.queue('q'));
    await store.clock.advance(3 * MINUTE_MS);
    assert.deepEqual([runs[0], ...runs.slice(-2)], ['a1', 'a3', 'a4']);
  });
}

test('the same plan can be stored again in a full store', async () => {
  const store = testStore({ quotaBytes: 10_000 });
  await store.queue('q').repeat('r', EACH_MINUTE);
  await assert.rejects(
    async () => {
      for (let key = 0; ; key++) await store.kv.put(String(key), 'x'.repeat(100));
    },
    { code: 'no-space' },
  );
  await store.queue('q').repeat('r', EACH_MINUTE);
});

test('a wrong plan is refused, and nothing is written', async () => {
  const store = testStore();
  const queue = store.queue('q');
  const { revision } = await store.kv.put('before', '');
  for (const [plan, message] of [
    [{ pattern: '61 * * * *' }, /invalid schedule "61 \* \* \* \*".*minute/],
    [{ pattern: '0 0 30 2 *' }, /does not match any future time/],
    [{ pattern: '0 3 * * ? *' }, /has "\?" as its hour or month/],
    [{ pattern: undefined }, /pattern/],
    [{ timeZone: 'Europe/Bärlin' }, /^unknown timeZone "Europe\/Bärlin"/],
    [{ timeZone: 'CST' }, /ambiguous/],
    [{ value: undefined }, /the value/],
    [{ value: 'x'.repeat(70_000) }, /too large; allowed: 65536 bytes/],
    [{ delayMs: 1 }, /delayMs/],
  ] as const) {
    await assert.rejects(queue.repeat('r', { ...EACH_MINUTE, ...plan } as never), { kind: 'invalid', message });
  }
  await assert.rejects(queue.add(0, { id: '~repeat/r' }), /does not begin with "~repeat\/"/);
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
});
