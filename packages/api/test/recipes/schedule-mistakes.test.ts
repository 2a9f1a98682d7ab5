/** Tests which calls of schedule() are refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ScheduleOptions } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';

const DAILY = '0 3 * * *';

async function start(store: TestStore, name: string, pattern: string, options: ScheduleOptions = {}): Promise<void> {
  const running = store.schedule(name, pattern, () => {}, options);
  await Promise.race([running, store.clock.advance(1_000)]);
}

for (const [running, pattern, timeZone, cause] of [
  ['a', DAILY, 'UTC', /"a" is already running/],
  ['b', '0 3 * * ? *', 'UTC', /"a" .* the year/],
  ['b', '0 3 ? * 2 *', 'UTC', /"a" .* the year/],
  ['b', DAILY, '', /ambiguous timeZone ""/],
  ['b', DAILY, 'BST', /ambiguous timeZone "BST".*Europe\/London/],
  ['b', DAILY, 'ast', /ambiguous timeZone/],
] as const) {
  test(`the schedule "a" is refused beside "${running}" with the pattern "${pattern}" and the zone "${timeZone}"`, async () => {
    const store = testStore();
    await start(store, running, DAILY, { timeZone: 'JST' });
    await assert.rejects(
      store.schedule('a', pattern, () => {}, { timeZone }),
      { kind: 'invalid', message: cause },
    );
    assert.deepEqual([...store.runningSchedules.keys()], [running]);
    await store.close();
  });
}

test('reusing the name of a stopped schedule is allowed', async () => {
  const store = testStore({ startDate: new Date('2130-01-01T00:00:00Z') });
  const stopping = new AbortController();
  const stores = [store.another(), testStore(), store];
  await start(store, 'a', DAILY, { signal: stopping.signal });
  stopping.abort();
  for (const one of stores) await start(one, 'a', DAILY);
  await start(store, 'a', DAILY, { signal: stopping.signal });
  await start(store, 'once', '0 1 0 1 1 * 2130');
  await store.clock.advance(120_000);
  await start(store, 'once', DAILY);
  assert.deepEqual([...store.runningSchedules.keys()], ['a', 'once']);
  for (const one of stores) await one.close();
});

test('a question mark in a day field is allowed', async () => {
  const store = testStore();
  for (const [at, pattern] of ['0 3 ? * *', '0 3 * * ?', '0 0 3 ? * *', '0 0 3 * * ?', '0 0 3 * * ? *'].entries()) {
    await start(store, `s${at}`, pattern);
  }
  assert.equal(store.runningSchedules.size, 5);
  await store.close();
});

test('schedule() and work() say that their options come last', async () => {
  const store = testStore();
  const swapped = [{}, () => {}] as unknown as [never, never];
  await assert.rejects(store.schedule('a', DAILY, ...swapped), { kind: 'invalid', message: /last.*schedule\(name,/ });
  await assert.rejects(store.queue('a').work(...swapped), { kind: 'invalid', message: /last.*work\(handler,/ });
  await store.close();
});

test('the warning of a missed run has no stack', async (t) => {
  const [store, stopping] = [testStore(), new AbortController()];
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  await start(store, 'a', DAILY, { signal: stopping.signal });
  stopping.abort();
  await store.clock.advance(86_400_000);
  await start(store, 'a', DAILY);
  assert.match(String(mock.calls[0]?.arguments[0]), /^.*missed its run.*$/);
  await store.close();
});

test('one function may run twice under one name, and each time runs once', async (t) => {
  const store = testStore();
  const work = t.mock.fn();
  const running = [1, 2].map(() => store.schedule('a', DAILY, work));
  await store.clock.advance(86_400_000);
  await store.close();
  await Promise.all(running);
  assert.deepEqual([work.mock.callCount(), store.runningSchedules.size], [1, 0]);
});
