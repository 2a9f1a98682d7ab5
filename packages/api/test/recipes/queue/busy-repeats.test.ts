/** Tests repeats beside busy workers, other jobs, wrong clocks and a pause. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { JobError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { wait } from './fleet.js';
import { keysLeft } from './parts.js';
import { EACH_MINUTE, HOUR_MS, MINUTE_MS, recordRuns, START_MS } from './repeats-setup.js';

test('a repeat never has two runs that wait, behind busy workers or in its group', async () => {
  for (const group of [undefined, 'g']) {
    const store = testStore();
    const queue = store.queue('q');
    for (const id of ['a', 'b']) await queue.repeat(id, { ...EACH_MINUTE, group });
    const started: string[] = [];
    void queue.work(({ id }) => started.push(id.slice(0, 1)) && wait(store, 150_000), { parallel: group ? 2 : 1 });
    for (let minute = 0; minute < 20; minute += 1) {
      await store.clock.advance(MINUTE_MS);
      assert.ok((await queue.counts()).waiting <= 2);
    }
    assert.equal(started.toSorted().join(''), 'aaaabbbb');
  }
});

test('due repeats hold up no job with a higher priority', async () => {
  const store = testStore();
  const queue = store.queue('q');
  for (const id of 'abcde') await queue.repeat(id, { ...EACH_MINUTE, priority: id === 'e' ? 9 : 0 });
  await store.clock.advance(MINUTE_MS + 1_000);
  await queue.add('urgent', { priority: 5 });
  const advanced: string[] = [];
  void queue.work(async ({ value }) => {
    if (value === 'urgent') advanced.push(...(await queue.repeats()).flatMap(({ id, lastAt }) => (lastAt ? id : [])));
  });
  await store.clock.advance(1_000);
  assert.deepEqual(advanced, ['e']);

  await queue.repeat('e', { ...EACH_MINUTE, priority: 1 });
  for (const id of 'abcde') await queue.removeRepeat(id);
  assert.deepEqual(await keysLeft(store, 'q'), []);
});

test("a run takes its repeat's place in line, and does not wait for the other due repeats", async () => {
  const store = testStore();
  const queue = store.queue('q');
  for (let id = 0; id < 60; id++) await queue.repeat(String(id), EACH_MINUTE);
  const addedRuns: number[] = [];
  void queue.work(async () => {
    addedRuns.push((await queue.repeats()).filter(({ lastAt }) => lastAt !== undefined).length);
  });
  await store.clock.advance(1.5 * MINUTE_MS);
  assert.equal(addedRuns.length, 60);
  assert.ok(
    addedRuns.every((added, started) => added <= started + 10),
    String(addedRuns),
  );
});

test('a due repeat is counted apart, and does not age a new job', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.repeat('r', EACH_MINUTE);
  await store.clock.advance(HOUR_MS);
  await queue.add('new');
  await store.clock.advance(1_000);
  const { waiting, ready, oldestReadyMs = 0, dueRepeats } = await queue.counts();
  assert.deepEqual([waiting, ready, dueRepeats, oldestReadyMs <= 2_000], [1, 1, 1, true]);
});

test('a worker whose clock is five hours ahead does not silence a repeat', async () => {
  const store = testStore();
  await store.queue('q').repeat('r', EACH_MINUTE);
  const fast = store.another();
  Object.assign(fast.clock, { dateMs: () => store.clock.dateMs() + 5 * HOUR_MS });
  void fast.queue('q').work(() => {});
  await store.clock.advance(3.5 * MINUTE_MS);
  await fast.close();
  const runs = recordRuns(store.queue('q'));
  await store.clock.advance(3 * MINUTE_MS);
  assert.deepEqual(runs, ['a4', 'a5', 'a6']);
  await assert.rejects(store.queue('q').repeat('x'.repeat(5_000), EACH_MINUTE), /at most 4096 characters/);
});

test('a paused repeat skips its times, also if it is stored again, and leaves no key', async () => {
  const store = testStore();
  const queue = store.queue('q');
  const runs = recordRuns(queue);
  assert.deepEqual(
    [await queue.pauseRepeat('r'), await queue.resumeRepeat('r'), await queue.getRepeat('r')],
    [false, false, undefined],
  );
  await queue.repeat('r', EACH_MINUTE);
  await store.clock.advance(1.5 * MINUTE_MS);
  await queue.pauseRepeat('r');
  await queue.repeat('r', { ...EACH_MINUTE, value: 'b' });
  await store.clock.advance(3 * MINUTE_MS);
  const { waiting, dueRepeats } = await queue.counts();
  assert.deepEqual([(await queue.getRepeat('r'))?.paused, waiting, dueRepeats], [true, 0, undefined]);
  assert.deepEqual(await queue.repeats(), [await queue.getRepeat('r')]);
  assert.deepEqual(
    [await queue.resumeRepeat('r'), (await queue.getRepeat('r'))?.nextAt],
    [true, START_MS + 5 * MINUTE_MS],
  );
  await store.clock.advance(2 * MINUTE_MS);
  await queue.pauseRepeat('r');
  await queue.removeRepeat('r');
  assert.deepEqual([runs, await keysLeft(store, 'q')], [['a1', 'b5', 'b6'], []]);
});

test("the producer's rate limit holds at workers that have none, also for the runs of repeats", async () => {
  const store = testStore();
  const producer = store.queue('q', { rateLimit: { count: 2, perMs: 10 * MINUTE_MS } });
  await producer.addMany([1, 2, 3].map((value) => ({ value })));
  await producer.repeat('r', { ...EACH_MINUTE, pattern: '1 0 * * *' });
  let runs = 0;
  for (const _ of [1, 2]) {
    void store
      .another()
      .queue('q')
      .work(() => void (runs += 1), { parallel: 2 });
  }
  await store.clock.advance(9 * MINUTE_MS);
  assert.equal(runs, 2);
  await store.clock.advance(2 * MINUTE_MS);
  assert.equal(runs, 4);
});

test("jobs wait for the producer's rate limit in the queue, so a crash costs them no attempt", async () => {
  const [store, rateLimit] = [testStore(), { count: 1, perMs: MINUTE_MS }];
  const queue = store.queue('q', { attempts: 1, rateLimit });
  await queue.addMany([1, 2, 3, 4, 5, 6].map((value) => ({ value })));
  const [crashing, starts] = [store.another(), [] as number[]];
  const handler = () => void starts.push(store.clock.nowMs());
  crashing
    .queue('q')
    .work(handler, { parallel: 8 })
    .catch(() => {});
  await store.clock.advance(5_000);
  const { running, waiting } = await queue.counts();
  assert.deepEqual([running, waiting, (await queue.workers())[0]?.rateLimit], [0, 5, rateLimit]);

  crashing.crash();
  void store.another().queue('q').work(handler, { parallel: 8 });
  void queue.work(handler);
  await store.clock.advance(10 * MINUTE_MS);
  assert.equal(starts.length, 6);
  for (let at = 1; at < 6; at++) assert.ok(starts[at]! - starts[at - 1]! >= MINUTE_MS - 1_000, String(starts));
});

test('a run that its handler keeps postponing does not stand for later times', async () => {
  const store = testStore();
  const [queue, runs] = [store.queue('q'), new Set<string>()];
  await queue.repeat('r', EACH_MINUTE);
  void queue.work(({ id }) => {
    if (runs.add(id).size === 1) throw new JobError('not yet', { postponeMs: 60 * MINUTE_MS });
  });
  await store.clock.advance(5.5 * MINUTE_MS);
  assert.ok(runs.size >= 5, [...runs].join());
});

test('a job with a rate limit that crashes each new worker uses up its attempts', async () => {
  const store = testStore();
  const queue = store.queue('q', { attempts: 3, rateLimit: { count: 100, perMs: 1_000 } });
  await queue.add(0);
  let starts = 0;
  for (let restarts = 0; restarts < 6; restarts++) {
    const worker = store.another();
    const crash = () =>
      new Promise(() => {
        starts += 1;
        worker.crash();
      });
    worker
      .queue('q')
      .work(crash, { onFailure: () => {} })
      .catch(() => {});
    await store.clock.advance(2 * MINUTE_MS);
  }
  assert.deepEqual([starts, (await queue.counts()).failed], [3, 1]);
});
