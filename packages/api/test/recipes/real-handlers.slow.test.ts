/** Tests a test store whose handlers do real I/O. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { testStore } from '@quorate/member/test-store';

async function realWork(): Promise<void> {
  await readFile(new URL(import.meta.url));
  // A clock that does not wait needs only a few turns for each timer, however slow the machine is.
  for (let turn = 0; turn < 300; turn += 1) await nextTurn();
}

function hang(): Promise<void> {
  return new Promise(() => {});
}

for (const delayMs of [0, 5]) {
  test(`the test clock waits for each job attempt, with a network delay of ${delayMs} ms`, async () => {
    const store = testStore({ awaitHandlers: true, delayMs });
    const queue = store.queue('q', { timeoutMs: 30_000 });
    const errors: string[] = [];
    await queue.add(1, { delayMs: 5_000 });
    void queue.work(
      async (job) => {
        await realWork();
        if (job.attempt === 1) throw new Error('first');
        await store.kv.put('attempt', String(job.attempt), { fence: job });
      },
      { onFailure: (error) => void errors.push(String(error)) },
    );
    await store.clock.advance(120_000);
    assert.deepEqual([String((await store.kv.get('attempt'))?.value), errors], ['2', ['Error: first']]);
    await store.close();
  });
}

test('advance() waits for every scheduled run, including one that starts at the last instant', async () => {
  const store = testStore({ awaitHandlers: true });
  void store.schedule('s', '* * * * *', realWork);
  await store.clock.advance(180_000);
  assert.equal((await store.scheduled('s').status())?.runs.length, 3);
  await store.close();
});

test('a hung handler still times out, even under fake timers', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const store = testStore({ awaitHandlers: true });
  const queue = store.queue('q', { timeoutMs: 120, attempts: 1 });
  const { id } = await queue.add(1);
  void queue.work(hang, { onFailure: () => {} });
  await store.clock.advance(1_000);
  assert.match((await queue.get(id))?.error ?? '', /time limit of 120 ms/);
  await store.close();
});

for (const end of ['crash', 'pause', 'close'] as const) {
  test(`the test clock does not wait for a handler after ${end}()`, async () => {
    const store = testStore({ awaitHandlers: true });
    const other = store.another();
    void other.schedule('s', '* * * * *', () => {
      void other[end]();
      return hang();
    });
    await store.clock.advance(3_600_000);
    assert.equal((await store.scheduled('s').status())?.interrupted?.attempt, 1);
  });
}
