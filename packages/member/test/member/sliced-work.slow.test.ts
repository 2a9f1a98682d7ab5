/** Long-running tasks are interleaved in slices, and stop when their caller cancels. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextPass } from 'node:timers/promises';
import { openStandalone } from '../../src/index.js';
import { slicedWork } from '../../src/internal.js';

test('long-running tasks are scheduled round-robin across clients and within each client', async () => {
  const done: string[] = [];
  const add = (client: string, name: string, slices: number): void => {
    let left = slices;
    slicedWork.add(() => {
      done.push(name);
      left -= 1;
      return left > 0;
    }, client);
  };
  for (const name of ['a1', 'a2', 'a3']) add('a', name, 2);
  add('b', 'b1', 3);
  while (done.length < 9) await nextPass();
  assert.deepEqual(done, ['a1', 'b1', 'a2', 'b1', 'a3', 'b1', 'a1', 'a2', 'a3']);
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
