/** Long-running tasks are interleaved in slices, and stop when their caller cancels. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextPass } from 'node:timers/promises';
import { systemClock } from '@quorate/io/node';
import { waitFor } from '@quorate/testkit/servers/sockets';
import { openStandalone } from '../../src/index.js';
import { slicedWork } from '../../src/internal.js';
import { SlicedWork } from '../../src/member/sliced-work.js';

test('long-running tasks are scheduled round-robin across clients and within each client, beside the newest task', async () => {
  const work = new SlicedWork();
  const done: string[] = [];
  const add = (client: string, name: string, slices: number): void => {
    let left = slices;
    work.add(() => {
      done.push(name);
      left -= 1;
      return left > 0;
    }, client);
  };
  for (const name of ['a1', 'a2', 'a3']) add('a', name, 2);
  add('b', 'b1', 3);
  add('c', 'newest', 30);
  while (!work.isIdle) await nextPass();
  const turns = done.filter((_, at) => at % 2 === 0).slice(0, 13);
  assert.equal(turns.join(' '), 'a1 b1 newest a2 b1 newest a3 b1 newest a1 newest a2 newest');
  assert.ok(done.slice(0, 26).every((name, at) => at % 2 === 0 || name === 'newest'));
});

for (const clients of [1, 1_000]) {
  test(`at ten times the capacity, tasks go on finishing before their deadlines (clients: ${clients})`, async () => {
    // Time is counted in slices. A task takes ten, and a new one arrives with each.
    const [TASK, DEADLINE, END] = [10, 500, 5_000];
    const work = new SlicedWork();
    const finished = Array.from({ length: END / DEADLINE }, () => 0);
    let now = 0;
    const arrive = (): void => {
      const deadline = now + DEADLINE;
      let left = TASK;
      work.add(() => {
        if (now >= Math.min(deadline, END)) return false;
        const period = Math.floor(now++ / DEADLINE);
        arrive();
        if (--left === 0) finished[period] = (finished[period] ?? 0) + 1;
        return left > 0;
      }, now % clients);
    };
    arrive();
    while (!work.isIdle) await nextPass();
    assert.ok(Math.min(...finished) >= (0.4 * DEADLINE) / TASK, finished.join());
  });
}

test('an iteration that has taken in a flood runs 64 slices, however long they take', async (t) => {
  let nowMs = systemClock.nowMs();
  t.mock.method(systemClock, 'nowMs', () => (nowMs += 10));
  const work = new SlicedWork();
  let slices = 0;
  for (let requests = 0; requests < 200; requests++) if (!work.mayBegin()) work.add(() => ++slices < 0, 'a client');
  await waitFor(() => slices > 0);
  assert.ok(slices === 64 || slices === 65, `${slices} slices`);
  while (!work.isIdle) await nextPass();
});

test('a task that throws does not affect other tasks', async () => {
  const failed = slicedWork.run(() => {
    throw new Error('a fault');
  });
  let slices = 0;
  const other = slicedWork.run(() => ++slices < 3);
  await assert.rejects(failed, /a fault/);
  await other;
});

test('an aborted range read stops reading', async () => {
  const member = openStandalone();
  await Promise.all(Array.from({ length: 5000 }, (_, index) => member.kv.put(`k${index}`, 'v')));
  const caller = new AbortController();
  const ranges = Array.from({ length: 20 }, () => member.kv.range({ signal: caller.signal }));
  await nextPass();
  caller.abort();
  for (const { status } of await Promise.allSettled(ranges)) assert.equal(status, 'rejected');
  // Check that the cancelled tasks have left the queue: a new task must finish at once, without waiting behind them.
  const passes = await passesUntil(slicedWork.run(() => false));
  assert.ok(passes <= 2, `${passes} passes for others`);
  await member.close();
});

async function passesUntil(work: Promise<unknown>): Promise<number> {
  let passes = 0;
  let timer = setImmediate(function next() {
    passes += 1;
    timer = setImmediate(next);
  });
  await work;
  clearImmediate(timer);
  return passes;
}

test("a client's finished tasks do not count as waiting", async () => {
  const work = new SlicedWork();
  await Promise.all(Array.from({ length: 100 }, () => work.run(() => false, 'client')));
  assert.equal(work.waitingOf('client'), 0);
});
