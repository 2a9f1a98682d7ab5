import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { Keyv } from 'keyv';
import { KeyReader } from '../src/key-reader.js';
import { KeyvStore } from '../src/keyv.js';

for (const bytesMax of [undefined, 2 ** 20]) {
  test(`Keyv's getMany() is one read, with bytesMax ${bytesMax}`, async (t) => {
    await using store = testStore();
    const keyv = new Keyv(new KeyvStore(store, { bytesMax }));
    const names = Array.from({ length: 50 }, (_, n) => `key-${n}`);
    for (const name of names.slice(1)) await keyv.set(name, name);

    const [get, getMany] = [t.mock.method(store.kv, 'get'), t.mock.method(store.kv, 'getMany')];
    assert.deepEqual(await keyv.getMany(names), [undefined, ...names.slice(1)]);
    assert.deepEqual([get.mock.callCount(), getMany.mock.callCount()], [0, 1]);
  });
}

test('a refused key does not fail the reads that began with it', async () => {
  await using store = testStore();
  await store.kv.put('a', '1');
  const reads = new KeyReader(async () => store);
  const [good, bad] = [reads.getMany(['a']), reads.getMany([7 as never])];
  await assert.rejects(bad, { kind: 'invalid' });
  assert.equal(String((await good)[0]?.value), '1');
});

test('a write does not overtake the read before it', async () => {
  await using store = testStore();
  const cache = new Keyv(new KeyvStore(store));
  await cache.set('a', 'old');
  assert.equal((await Promise.all([cache.get('a'), cache.set('a', 'new')]))[0], 'old');
});
