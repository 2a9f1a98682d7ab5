/** Tests the filter by which a store leaves delayed jobs out of a page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import type { MessageInit, RangeRequest } from '@quorate/proto';
import { testStoreIn } from '../../local-stores.js';

async function keysOf(store: Store, prefix: string, more: MessageInit<RangeRequest> = {}): Promise<readonly string[]> {
  const range = { key: Buffer.from('app/jobs/'), rangeEnd: Buffer.from('app/k'), unlessUnder: [Buffer.from(prefix)] };
  const { keyValues } = await Store.backendOf(store).range({ ...range, ...more }, {});
  return keyValues.map(({ key }) => key.toString());
}

test('a filtered range read omits the excluded keys before applying the limit', async () => {
  const store = testStoreIn('plain');
  for (const key of ['jobs/a', 'jobs/b', 'jobs/c', 'jobsxa', 'delays/a', 'delays/b']) {
    await store.kv.put(`app/${key}`, '');
  }
  const { revision } = await store.kv.delete('app/delays/b');
  assert.deepEqual(await keysOf(store, 'app/delays/'), ['app/jobs/b', 'app/jobs/c', 'app/jobsxa']);
  assert.deepEqual(await keysOf(store, 'app/delays/', { limit: 1 }), ['app/jobs/b']);
  assert.equal((await keysOf(store, 'app/delays/', { revision })).length, 4);
});

test('a range filter is not applied to very long keys', async () => {
  const store = testStoreIn('plain');
  for (const folder of ['jobs', 'delays']) await store.kv.put(`app/${folder}/${'x'.repeat(3_000)}`, '');
  assert.equal((await keysOf(store, 'app/delays/')).length, 1);
});

test("a filtered range read requires read permission on the filter's prefix", async () => {
  const store = testStoreIn('with users');
  await store.kv.put('app/jobs/a', '');
  assert.deepEqual(await keysOf(store, 'app/delays/'), ['app/jobs/a']);
  await assert.rejects(keysOf(store, 'quorate/'), { kind: 'denied' });
});
