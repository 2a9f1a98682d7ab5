/** Tests what a long advance() of a test store costs, in event loop iterations, and that leases still end on time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type TestStore, testStore } from '@quorate/member/test-store';

const DAY_MS = 86_400_000;

async function iterationsOf(store: TestStore, byMs: number): Promise<number> {
  let iterations = 0;
  let immediate = setImmediate(function count() {
    iterations += 1;
    immediate = setImmediate(count);
  });
  await store.clock.advance(byMs);
  clearImmediate(immediate);
  return iterations;
}

for (const [ttlMs, days, iterationsMax] of [
  [10_000, 1, 50_000],
  [DAY_MS, 30, 2_000],
] as const) {
  test(`a worker with ttlMs ${ttlMs} idles cheaply until day ${days}, and then runs its job on time`, async () => {
    const store = testStore();
    const ranAt: number[] = [];
    await store.queue('reminders').add('ada', { delayMs: days * DAY_MS });
    void store.queue('reminders').work(() => void ranAt.push(store.clock.nowMs()), { ttlMs });

    const iterations = await iterationsOf(store, days * DAY_MS + 5_000);
    assert.ok(iterations < iterationsMax, `${iterations} iterations`);
    assert.deepEqual(
      ranAt.map((atMs) => Math.floor(atMs / 5_000) * 5_000),
      [days * DAY_MS],
    );
    await store.close();
  });
}

test('startDate reaches a distant run of a schedule cheaply', async () => {
  const store = testStore({ startDate: new Date('2030-12-31T23:59:00Z') });
  const runs: Date[] = [];
  void store.schedule('new-year', '0 0 1 1 *', ({ plannedAt }) => void runs.push(plannedAt));
  assert.ok((await iterationsOf(store, 120_000)) < 500);
  assert.deepEqual(runs, [new Date('2031-01-01T00:00:00Z')]);
  await store.close();
});

/** Returns the time at which a waiter gets the lock of a process that fails in the middle of an hour. */
async function freedAt(fault: 'crash' | 'pause', steps: number): Promise<number> {
  const store = testStore();
  const holder = store.another();
  await holder.lock('job', { ttlMs: 10_000 });
  store.clock.after(1_801_000, () => holder[fault]());
  const freed = store.lock('job').then(() => store.clock.nowMs());
  for (let step = 0; step < steps; step += 1) await store.clock.advance(3_600_000 / steps);
  await store.close();
  return await freed;
}

for (const fault of ['crash', 'pause'] as const) {
  test(`a ${fault} late in a long advance frees a lock at the same time as in short advances`, async () => {
    assert.equal(await freedAt(fault, 1), await freedAt(fault, 60));
  });
}

test('a handler gets as many event loop iterations late in a long advance as at its start', async () => {
  const store = testStore({ startDate: new Date('2030-01-01T00:00:01Z') });
  let runs = 0;
  void store.schedule('report', '* * * * *', async () => {
    runs += 1;
    for (let iteration = 0; iteration < 80; iteration += 1) await new Promise(setImmediate);
  });
  await store.clock.advance(3_600_000);
  assert.equal(runs, 60);
  await store.close();
});
