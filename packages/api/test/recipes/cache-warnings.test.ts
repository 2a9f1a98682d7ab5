/** Tests that a cache warns of the values that it leaves out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';

const Limit = z.object({ max: z.number() });

test('a cache warns each time that it drops a value that has become invalid', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  await using store = testStore();
  await store.kv.put('limits/uploads', '{"max":5}');
  const cache = await store.cache({ prefix: 'limits/' }, Limit);

  const counts: number[] = [];
  for (const text of ['{"max":6}', '{"max":"7"}', '{"max":"8"}', '{"max":9}', 'ten']) {
    await store.kv.put('limits/uploads', text);
    await cache.current();
    counts.push(mock.callCount());
  }
  assert.deepEqual([counts, cache.has('uploads')], [[0, 1, 1, 1, 2], false]);
  assert.match(
    String(mock.calls[0]?.arguments[0]),
    /^the cache of "limits\/" leaves out .* "uploads": the schema refuses max$/,
  );
});

test('a cache warns once of all invalid values in its first read', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  await using store = testStore();
  for (const name of ['a', 'b', 'c']) await store.kv.put(`limits/${name}`, '{}');
  const cache = await store.cache({ prefix: 'limits/' }, Limit);
  assert.deepEqual([mock.callCount(), cache.refused.size], [1, 3]);
  assert.match(String(mock.calls[0]?.arguments[0]), /"a" \(and 2 more; see cache\.refused\): the schema refuses max$/);
});

test('the warnings of a cache and of follow() name the key and the field, but no value', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  await using store = testStore();
  // Valibot's messages quote the value like this.
  const Login = z.object({ token: z.string().startsWith('sk', { error: ({ input }) => `received ${input}` }) });
  await store.kv.put('logins/mail', '{"token":"hunter2"}');
  await store.cache({ prefix: 'logins/' }, Login);
  const first = store.value('logins/mail', Login).follow().next();
  while (mock.callCount() < 2) await store.clock.advance(10);
  await store.kv.put('logins/mail', '{"token":"sk"}');
  await first;

  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0]),
    [
      'the cache of "logins/" leaves out the invalid value of "mail": the schema refuses token',
      'following logins/mail: the schema refuses token',
    ],
  );
});
