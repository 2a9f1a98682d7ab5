/** Tests current() at every kind of store. Only etcd and a browser make the store sort the cached keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BasicStore } from '@quorate/store/basic-store';
import { shareOfStores } from '../store-shares.js';

for (const kind of shareOfStores(2)) {
  test(`current() waits for puts and deletions: ${kind.name}`, { skip: kind.skip }, async (t) => {
    const opened = await kind.open();
    const { store, other } = opened;
    t.after(() => opened.close());
    const cache = await store.cache({ prefix: 'app/c/' });
    await other.kv.put('app/c/first', '');
    await cache.current();

    const { mock } = t.mock.method(BasicStore.backendOf(store), 'range');
    for (let round = 0; round < 30; round++) {
      const exists = round % 2 === 0;
      await (exists ? other.kv.put('app/c/key', '') : other.kv.delete('app/c/key'));
      await other.kv.put('app/elsewhere', '');
      await cache.current();
      assert.equal(cache.has('key'), exists);
    }
    // The watch may have begun only after the first call.
    const isCounted = mock.calls.slice(-20).every((call) => call.arguments[0]?.countOnly === true);
    assert.equal(isCounted, !/etcd|browser/i.test(kind.name));
  });
}
