/**
 * Tests the adapters of Keyv and unstorage. Keyv's own suite runs with the installed package, in packages/system-tests.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { Keyv } from 'keyv';
import { createStorage } from 'unstorage';
import { KeyvStore } from '../src/keyv.js';
import { storageDriver } from '../src/unstorage.js';
import { storeForUser, testAtBoth } from './stores.js';

test('Keyv entries expire, and clear() affects only its namespace, even without key prefixes', async (t) => {
  const store = storeForUser(t, 'keyv/');
  const keyvOf = (namespace: string) =>
    new Keyv({ store: new KeyvStore(store), namespace, useKeyPrefix: false, throwOnErrors: true });
  const [outer, inner] = [keyvOf('a'), keyvOf('a/b')];
  await Promise.all([outer.set('k', 1), inner.set('k', 2), inner.set('brief', 3, 5_000.5)]);
  await outer.clear();
  assert.deepEqual([await outer.get('k'), await inner.get('k'), await inner.get('brief')], [undefined, 2, 3]);
  await store.clock.advance(6_000);
  assert.equal((await store.kv.range({ prefix: 'keyv/' })).count, 1);
});

testAtBoth('unstorage stores and lists values and bytes, and sees changes from another process', async (store) => {
  const [here, there] = [createStorage({ driver: storageDriver(store) }), createStorage()];
  there.mount('shared', storageDriver(store));
  const seen: string[] = [];
  await there.watch((event, key) => void seen.push(`${event} ${key}`));

  await here.setItem('users/ada', { admin: true });
  await here.setItemRaw('files:ä', Uint8Array.of(0, 255));
  assert.deepEqual(await there.getItem('shared:users:ada'), { admin: true });
  assert.deepEqual(await there.getItemRaw('shared:files:ä'), Buffer.of(0, 255));
  assert.deepEqual(
    [await here.hasItem('users:ada'), await here.hasItem('users'), await here.getItem('none')],
    [true, false, null],
  );
  assert.deepEqual(
    [await here.getKeys(), await there.getKeys('shared:users')],
    [['files:ä', 'users:ada'], ['shared:users:ada']],
  );
  await here.removeItem('users:ada');
  await here.clear();

  await waitUntil(() => seen.length === 4);
  assert.deepEqual(seen, [
    'update shared:users:ada',
    'update shared:files:ä',
    'remove shared:users:ada',
    'remove shared:files:ä',
  ]);
  await there.dispose();
});

test("unstorage's ttl is in seconds and overrides the driver's ttlMs", async (t) => {
  const store = storeForUser(t, 'unstorage/');
  const storage = createStorage({ driver: storageDriver(store, { ttlMs: 20_000 }) });
  await Promise.all([storage.setItem('brief', 1, { ttl: 5 }), storage.setItem('usual', 2)]);
  await store.clock.advance(6_000);
  assert.deepEqual(await storage.getKeys(), ['usual']);
  await store.clock.advance(15_000);
  assert.deepEqual(await storage.getKeys(), []);
});

test('a KeyvStore shared by two namespaces keeps their keys separate and rejects clear()', async (t) => {
  const store = new KeyvStore(storeForUser(t, 'keyv/'));
  const pages = new Keyv(store, { throwOnErrors: true });
  pages.namespace = 'pages';
  await pages.set('a', 1, Number.MAX_SAFE_INTEGER);
  const tokens = new Keyv(store, { namespace: 'tokens' });
  await tokens.set('a', 2);
  await assert.rejects(store.clear(), /give each Keyv its own KeyvStore/);
  assert.deepEqual([await pages.get('a'), await tokens.get('a')], [1, 2]);
});

test('a Keyv with its own KeyvStore can change its namespace, and clear() then affects only the new one', async (t) => {
  const keyv = new Keyv(new KeyvStore(storeForUser(t, 'keyv/')), { namespace: 'old', throwOnErrors: true });
  await keyv.set('a', 1);
  keyv.namespace = 'new';
  await keyv.set('a', 2);

  await keyv.clear();
  assert.equal(await keyv.get('a'), undefined);
  keyv.namespace = 'old';
  assert.equal(await keyv.get('a'), 1);
});

test('an adapter warns and fails its calls if its store promise rejects', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning', () => {}).mock;
  const store = new KeyvStore(Promise.reject(new Error('no cluster')));
  await waitUntil(() => warnings.callCount() > 0);
  assert.match(String(warnings.calls[0]?.arguments[0]), /no cluster; .* pass a function/);
  await assert.rejects(store.get('a'), /no cluster/);
});

test("unstorage's watch warns if its embedded member stops by itself", async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-unstorage-'));
  const store = await open({ dir });
  t.after(() => store.close().then(() => rmSync(dir, { recursive: true })));
  await createStorage({ driver: storageDriver(store) }).watch(() => {});

  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  Object.assign(store.executor.store(), { apply: () => assert.fail('broken') });
  await assert.rejects(store.kv.create('a', 'b'));
  const expected = /the watch of .* has ended: the store has stopped.*broken/;
  await waitUntil(() => mock.calls.some((call) => expected.test(String(call.arguments[0]))), 'the watch warns');
});
