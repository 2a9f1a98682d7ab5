/** Tests the stack traces that failed jobs keep. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { openMember } from '../../local-stores.js';

function render(message: string): never {
  throw new TypeError(message);
}

test("a stored stack trace is limited to 2 KB but still shows where the error's cause was thrown", async () => {
  await using store = testStore();
  const queue = store.queue('q', { attempts: 1 });
  void queue.work(() => {
    try {
      render('語'.repeat(5_000));
    } catch (cause) {
      throw new Error('no mail', { cause });
    }
  });

  const { stack = '' } = (await queue.finished((await queue.add(1)).id)) ?? {};
  assert.match(stack, /^Error: no mail\n.*\ncaused by TypeError: 語+\n +at render /s);
  assert.ok(Buffer.byteLength(stack) <= 2_000);
});

test('a success or a timeout clears the stack trace of an earlier attempt', async () => {
  await using store = testStore();
  const queue = store.queue('q', { attempts: 2, timeoutMs: 1_000, keepDoneMs: 60_000 });
  for (const id of ['succeeds', 'hangs']) await queue.add(1, { id });
  void queue.work(({ id, attempt }) => (attempt === 1 ? render('bug') : id === 'hangs' && new Promise(() => {})));
  const stacks = async (): Promise<number> =>
    (await store.kv.range({ prefix: 'q/' })).keyValues.filter(({ value }) => value.includes('at render')).length;

  await store.clock.advance(100);
  assert.equal(await stacks(), 2);
  await store.clock.advance(20_000);
  assert.equal(await stacks(), 0);
});

test("a job's error is stored without its stack trace if the job is near the size limit", async () => {
  await using store = testStore();
  const queue = store.queue('q', { attempts: 1 });
  const { id } = await queue.add('x'.repeat(1.5 * 2 ** 20 - 1_000), { id: 'a' });
  void queue.work(() => Promise.reject(Object.assign(new Error('bug'), { stack: 'frame\n'.repeat(500) })));

  const job = await queue.finished(id);
  assert.deepEqual([job?.error, job?.stack], ['bug', undefined]);
});

test("a job's error is stored without its stack trace if the store is full", async (t) => {
  const opened = await openMember('plain', { quotaBytes: 2 ** 21 });
  t.after(() => opened.close());
  const queue = opened.store.queue('q', { attempts: 1 });
  const { id } = await queue.add(1);
  let count = 0;
  for (const bytes of [100_000, 3_000, 100]) {
    const fill = async (): Promise<never> => {
      for (;;) await opened.store.kv.put(`filler/${count++}`, 'x'.repeat(bytes));
    };
    await assert.rejects(fill, { kind: 'no-space' });
  }
  void queue.work(() => render('bug'));

  const job = await queue.finished(id);
  assert.deepEqual([job?.error, job?.stack], ['bug', undefined]);
});
