/** Repeats over many planned times, and under faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { EACH_MINUTE, HOUR_MS, MINUTE_MS, recordRuns, START_MS } from './repeats-setup.js';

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

test("a repeat with a priority goes before a backlog, and takes no permit of the queue's rate limit", async () => {
  const store = testStore();
  const [busy, limited] = [store.queue('busy'), store.queue('limited', { rateLimit: { count: 1, perMs: 50_000 } })];
  await busy.addMany(Array.from({ length: 1_000 }, () => ({ value: 0 })));
  for (const queue of [busy, limited]) await queue.repeat('r', { ...EACH_MINUTE, priority: 1 });
  void busy.work(() => wait(store, 1_000));
  const runs = recordRuns(limited);
  await store.clock.advance(3 * MINUTE_MS + 10_000);
  assert.deepEqual([(await busy.repeats())[0]?.lastAt, runs], [START_MS + 3 * MINUTE_MS, ['a1', 'a2', 'a3']]);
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
