/** Tests the methods that show and change a queue, at every kind of store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { JobState, Queue } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { shareOfStores } from '../../store-shares.js';

async function listed(queue: Queue<unknown>, state?: JobState): Promise<readonly string[]> {
  const jobs: string[] = [];
  for await (const job of queue.jobs(state && { state })) jobs.push(`${job.id} ${job.state}`);
  return jobs;
}

for (const kind of shareOfStores(1)) {
  test(`a queue supports counting, listing, pausing and removing jobs on ${kind.name}`, {
    skip: kind.skip,
  }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store, other } = opened;
    const queue = store.queue<string>('app/q');
    const beforeMs = store.clock.dateMs();
    await queue.add('throws', { id: 'bad', attempts: 1, priority: 3 });
    await queue.add('waits', { id: 'slow', priority: 2 });
    await queue.add('', { id: 'later', delayMs: 7_200_000 });
    await queue.add('', { id: 'soon', delayMs: 3_600_000 });
    await queue.add('', { id: 'low', priority: -1 });
    await queue.add('', { id: 'plain' });
    const [started, stopping] = [[] as string[], new AbortController()];
    const working = other.queue<string>('app/q', { attempts: 7 }).work(
      async ({ id, value }, { signal }) => {
        started.push(id);
        if (value === 'throws') throw new Error('wrong');
        if (value === 'waits') await new Promise((resolve) => signal.addEventListener('abort', resolve));
      },
      { signal: stopping.signal },
    );
    await waitUntil(() => started.length === 2, 'two jobs start');

    const { oldestReadyMs, ...counts } = await queue.counts();
    assert.equal(typeof oldestReadyMs, 'number');
    assert.deepEqual(counts, {
      ready: 2,
      running: 1,
      waiting: 2,
      delayed: 2,
      failed: 1,
      workers: 1,
      paused: false,
    });
    const all = ['slow running', 'plain waiting', 'low waiting', 'soon delayed', 'later delayed', 'bad failed'];
    assert.deepEqual([await listed(queue), await listed(queue, 'failed')], [all, ['bad failed']]);
    const { addedAt = 0, failedAt = 0, stack = '', ...bad } = (await queue.get('bad')) ?? assert.fail();
    assert.match(stack, /operations\.slow\.test/);
    assert.deepEqual(bad, {
      id: 'bad',
      state: 'failed',
      value: 'throws',
      priority: 3,
      failures: 1,
      attempts: 1,
      error: 'wrong',
    });
    assert.ok(beforeMs <= addedAt && addedAt <= failedAt && failedAt <= store.clock.dateMs());
    assert.equal((await queue.get('slow'))?.process, other.processName);
    assert.equal(Math.round((((await queue.get('soon'))?.dueAt ?? 0) - beforeMs) / 600_000), 6);
    const workers = (await queue.workers()).map(({ process, parallel, attempts }) => [process, parallel, attempts]);
    assert.deepEqual(workers, [[other.processName, 1, 7]]);
    assert.deepEqual(await store.queues({ prefix: 'app/' }), ['app/q']);

    await queue.pause();
    assert.deepEqual(
      [await queue.remove('slow'), await queue.remove('slow'), await queue.remove('low')],
      [true, false, true],
    );
    assert.deepEqual(
      [await queue.promote('soon'), await queue.promote('plain'), await queue.retry('bad')],
      [true, false, true],
    );
    assert.deepEqual(await queue.counts(), {
      running: 0,
      waiting: 3,
      delayed: 1,
      failed: 0,
      workers: 1,
      paused: true,
      ready: 0,
    });
    await queue.resume();
    await waitUntil(() => started.length === 5, 'the other jobs start');
    assert.deepEqual(started, ['bad', 'slow', 'bad', 'plain', 'soon']);
    stopping.abort();
    await working;

    await store.kv.put('app/q/own', '');
    await queue.destroy();
    const left = (await store.kv.range({ prefix: 'app/' })).keyValues.map(({ key }) => key.toString());
    assert.deepEqual(left, ['app/q/own']);
    assert.deepEqual(await store.queues({ prefix: 'app/' }), []);
  });
}
