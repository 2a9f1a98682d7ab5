/** Checks what the guide promises to a program that comes from BullMQ. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { compileFunction } from 'node:vm';
import { type Job, JobError, type StoreError } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

test("the guide's handler reruns a job after a crash, but not after an error", async () => {
  const page = readFileSync(new URL('../../../../../docs/guide/redis.md', import.meta.url), 'utf8');
  const work = compileFunction(/queue\.work\(async[^`]*/.exec(page)?.[0] ?? '', ['queue', 'JobError', 'handle']);
  await using store = testStore();
  const doomed = store.another();
  await store.queue('q').add(1);

  work(doomed.queue('q'), JobError, () => new Promise(() => doomed.crash()));
  await store.clock.advance(1_000);

  const attempts: number[] = [];
  work(store.queue('q'), JobError, (job: Job<unknown>) => {
    attempts.push(job.attempt);
    throw new Error('no such product');
  });
  await store.clock.advance(60_000);

  assert.deepEqual(attempts, [2]);
  assert.match((await store.queue('q').failed())[0]?.error ?? '', /no such product/);
});

for (const expected of ['timeout', 'lock-lost', 'stopped', 'RangeError', 'AbortError']) {
  test(`a handler's signal is aborted with the reason ${expected}, as the guide documents`, async () => {
    await using store = testStore();
    const [worker, stopping] = [store.another(), new AbortController()];
    const { id } = await store.queue('q').add(1, { timeoutMs: expected === 'timeout' ? 5_000 : 60_000 });

    let reason: StoreError | undefined;
    const handler = (_: unknown, { signal }: { signal: AbortSignal }) =>
      once(signal, 'abort').then(() => void (reason ??= signal.reason));
    void worker.queue('q', { attempts: 1 }).work(handler, { signal: stopping.signal, onFailure: () => {} });
    await store.clock.advance(1_000);

    if (expected === 'lock-lost') worker.pause();
    if (expected === 'stopped') void worker.close();
    if (expected === 'RangeError') stopping.abort(new RangeError('the reason of the caller'));
    if (expected === 'AbortError') await store.queue('q').remove(id);
    await store.clock.advance(20_000);
    worker.resume();
    await store.clock.advance(1_000);

    assert.equal(typeof reason?.code === 'string' ? reason.code : reason?.name, expected);
  });
}

test("a queue accepts BullMQ's whole range of priorities, also negated", async () => {
  await using store = testStore();
  const queue = store.queue<number>('q');
  const priorities = [-2_097_152, -10, 0, 1_000_001, 2_097_152];
  await queue.addMany(priorities.map((priority) => ({ value: priority, priority })));
  await assert.rejects(queue.add(0, { priority: -2_097_153 }), { kind: 'invalid' });

  const started: number[] = [];
  void queue.work(({ value }) => void started.push(value));
  await store.clock.advance(1_000);
  assert.deepEqual(started, priorities.toReversed());
});
