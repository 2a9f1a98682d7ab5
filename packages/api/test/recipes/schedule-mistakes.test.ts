/** Tests which calls of schedule() cause a warning. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ScheduleOptions } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/replica/test-store';

const DAILY = '0 3 * * *';

function warningsOf(t: TestContext): string[] {
  const texts: string[] = [];
  t.mock.method(process, 'emitWarning', (text: string, options?: { code?: string }) => {
    if (options?.code === 'QUORATE_SCHEDULE') texts.push(text);
  });
  return texts;
}

async function start(store: TestStore, name: string, pattern: string, options: ScheduleOptions = {}): Promise<void> {
  void store.schedule(name, pattern, () => {}, options);
  await store.clock.advance(1_000);
}

for (const [names, pattern, timeZone, cause] of [
  ['aaa', DAILY, 'UTC', /"a" is already running/],
  ['abc', '0 3 * * ? *', 'UTC', /"a" .* the year/],
  ['abc', '0 3 ? * 2 *', 'UTC', /"a" .* the year/],
  ['abc', DAILY, '', /"a" has an empty timeZone/],
] as const) {
  test(`a misconfigured schedule warns once (names: ${names}, pattern: "${pattern}", time zone: "${timeZone}")`, async (t) => {
    const [store, warnings] = [testStore(), warningsOf(t)];
    for (const name of names) await start(store, name, pattern, { timeZone });
    assert.equal(warnings.length, 1);
    assert.match(warnings.join(), cause);
    await store.close();
  });
}

test('reusing the name of a stopped schedule does not cause a warning', async (t) => {
  const store = testStore({ startDate: new Date('2130-01-01T00:00:00Z') });
  const [warnings, stopping] = [warningsOf(t), new AbortController()];
  const stores = [store.another(), testStore(), store];
  await start(store, 'a', DAILY, { signal: stopping.signal });
  stopping.abort();
  for (const one of stores) await start(one, 'a', DAILY);
  await start(store, 'a', DAILY, { signal: stopping.signal });
  await start(store, 'once', '0 1 0 1 1 * 2130');
  await store.clock.advance(120_000);
  await start(store, 'once', DAILY);
  assert.deepEqual(warnings, []);
  for (const one of stores) await one.close();
});

test('a question mark in a day field causes no warning', async (t) => {
  const [store, warnings] = [testStore(), warningsOf(t)];
  for (const [at, pattern] of ['0 3 ? * *', '0 3 * * ?', '0 0 3 ? * *', '0 0 3 * * ?', '0 0 3 * * ? *'].entries()) {
    await start(store, `s${at}`, pattern);
  }
  assert.deepEqual(warnings, []);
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
