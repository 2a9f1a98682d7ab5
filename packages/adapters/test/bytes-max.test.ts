/** Tests the option `bytesMax` of Keyv's adapter. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KeyvStore } from '../src/keyv.js';
import { storeForUser } from './stores.js';

const BYTES_MAX = 16_384;

for (const version of [5, 6]) {
  test(`with bytesMax, Keyv ${version} evicts its oldest entries, and keeps its namespaces apart`, async (t) => {
    t.mock.method(process, 'emitWarning', () => {});
    const store = storeForUser(t, 'keyv/');
    const [pages, users] = ['pages', 'users'].map((namespace) => {
      const cache = new KeyvStore(store.another(), { bytesMax: BYTES_MAX });
      if (version === 6) Reflect.get(cache, 'capabilities');
      return Object.assign(cache.on(), { namespace });
    });
    assert.ok(pages && users);

    for (let n = 0; n < 20; n += 1) {
      await Promise.all([pages.set(`${n}`, 'x'.repeat(2_000), 5_000), users.set('ada', `${n}`)]);
      const { keyValues } = await store.kv.range({ prefix: 'keyv/' });
      assert.ok(keyValues.reduce((sum, { key, value }) => sum + key.length + value.length, 0) <= BYTES_MAX);
    }
    assert.deepEqual([await pages.get('0'), await pages.get('19')], [undefined, 'x'.repeat(2_000)]);
    await assert.rejects(users.set('ada', 'x'.repeat(BYTES_MAX)), { kind: 'invalid', message: /bytesMax/ });
    assert.equal(await users.get('ada'), undefined);
    await users.set('ada', '19');

    await pages.clear();
    const entries = [];
    for (const cache of [pages, users]) for await (const entry of cache.iterator(cache.namespace)) entries.push(entry);
    assert.deepEqual(entries, [['ada', '19']]);
    assert.deepEqual([await users.delete('ada'), await users.delete('ada')], [true, false]);

    await pages.set('brief', '1', 5_000);
    await store.clock.advance(5_001);
    assert.equal(await pages.get('brief'), undefined);
  });
}
