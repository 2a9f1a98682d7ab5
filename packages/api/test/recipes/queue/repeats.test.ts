/** Tests schedules that a queue stores as data. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, type Queue } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { keysLeft } from './parts.js';

const START_MS = Date.UTC(2030, 0, 1);
const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
const EACH_MINUTE = { pattern: '* * * * *', value: 'a' };

/** Starts a worker, and returns the list to which it adds each run's value and planned minute. */
function recordRuns(queue: Queue<unknown>): string[] {
  const runs: string[] = [];
  void queue.work(
    ({ value, plannedAt = NaN }) => void runs.push(`${String(value)}${(plannedAt - START_MS) / MINUTE_MS}`),
  );
  return runs;
}

test('each planned time adds an ordinary job, with the options of the repeat', async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 2 });
  const plan = { pattern: '0 8 * * *', timeZone: 'Europe/Berlin', value: { id: 7 }, priority: 3, group: 'g' };
  await queue.repeat('daily', plan);
  void store.queue('q').work(() => Promise.reject(new Error('broken')), { onFailure() {} });
  await store.clock.advance(32 * HOUR_MS);

  assert.deepEqual(
    (await queue.failed()).map(({ id }) => id),
    ['daily@2030-01-01T07:00:00.000Z', 'daily@2030-01-02T07:00:00.000Z'],
  );
  const job = await queue.get('daily@2030-01-01T07:00:00.000Z');
  assert.deepEqual(
    [job?.value, job?.priority, job?.group, job?.failures, job?.plannedAt],
    [{ id: 7 }, 3, 'g', 2, START_MS + 7 * HOUR_MS],
  );
  const times = { lastAt: START_MS + 31 * HOUR_MS, nextAt: START_MS + 55 * HOUR_MS };
  assert.deepEqual(await queue.repeats(), [{ id: 'daily', ...plan, attempts: 2, ...times }]);
});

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

test("a repeat goes before a backlog, and takes no permit of the queue's rate limit", async () => {
  const store = testStore();
  const [busy, limited] = [store.queue('busy'), store.queue('limited', { rateLimit: { count: 1, perMs: 50_000 } })];
  await busy.addMany(Array.from({ length: 1_000 }, () => ({ value: 0 })));
  for (const queue of [busy, limited]) await queue.repeat('r', EACH_MINUTE);
  void busy.work(() => wait(store, 1_000));
  const runs = recordRuns(limited);
  await store.clock.advance(3 * MINUTE_MS + 10_000);
  assert.deepEqual([(await busy.repeats())[0]?.lastAt, runs], [START_MS + 3 * MINUTE_MS, ['a1', 'a2', 'a3']]);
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

test('waiting repeats cause no write', async () => {
  const store = testStore();
  const queue = store.queue('q');
  for (let id = 0; id < 300; id++) await queue.repeat(String(id), { pattern: `${id % 60} 8 * * *`, value: id });
  recordRuns(queue);
  await store.clock.advance(1_000);
  const { revision } = await store.kv.put('before', '');
  await store.clock.advance(HOUR_MS);
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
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

for (const seed of [1, 2, 3, 4]) {
  test(`each planned time runs once, despite crashes and lost responses (seed ${seed})`, async () => {
    const store = testStore({ seed });
    const start = (): { crash(): void } => {
      const worker = store.another({ losses: 0.03, delayMs: 50 });
      const queue = worker.queue<number>('q', { attempts: 1_000, retryAfterMs: 10 });
      const options = { parallel: 2, ttlMs: 2_000, onFailure() {} };
      queue.work((job, { completion }) => completion.do(op.increment(`runs/${job.id}`)), options).catch(() => {});
      for (const id of [0, 1, 2]) {
        queue.repeat(`r${id}`, { pattern: '* * * * *', value: seed + id, priority: workers++ }).catch(() => {});
      }
      return worker;
    };
    let workers = 0;
    const running = [start(), start()];
    for (let minute = 1; minute <= 12; minute++) {
      await store.clock.advance(START_MS + minute * MINUTE_MS + 400 * store.random() - store.clock.dateMs());
      running.shift()?.crash();
      running.push(start());
    }
    await store.clock.advance(0.9 * MINUTE_MS);
    const { keyValues } = await store.kv.range({ prefix: 'runs/' });
    assert.equal(keyValues.map(({ value }) => String(value)).join(''), '1'.repeat(36));
  });
}
