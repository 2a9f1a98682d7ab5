// Tests the adapter with Keyv 6. The official suite, @keyv/test-suite 2, is written for Keyv 5.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import { KeyvStore } from 'quorate/keyv';
import { testStore } from 'quorate/testing';

async function entriesOf(keyv) {
  const entries = {};
  for await (const [key, value] of keyv.iterator()) entries[key] = value;
  return entries;
}

for (const options of [{}, { namespace: 'a' }]) {
  const place = options.namespace ? 'in a namespace' : 'without a namespace';

  test(`all Keyv methods and entry expiry work (${place})`, async () => {
    const store = testStore();
    const keyv = new Keyv(new KeyvStore(store), { ...options, checkExpired: false });
    assert.equal(await keyv.set('bytes', Buffer.of(0, 255), 3_600_000), true);
    assert.deepEqual(
      await keyv.setMany([
        { key: 'x::y', value: 1n },
        { key: 'ä', value: null, ttl: 3_600_000 },
      ]),
      [true, true],
    );
    assert.deepEqual(await keyv.getMany(['x::y', 'none']), [1n, undefined]);
    assert.deepEqual([await keyv.has('ä'), await keyv.hasMany(['none', 'bytes'])], [true, [false, true]]);
    assert.deepEqual(await entriesOf(keyv), { bytes: Buffer.of(0, 255), 'x::y': 1n, ä: null });
    await store.clock.advance(3_601_000);
    assert.deepEqual(await keyv.deleteMany(['bytes', 'x::y', 'ä']), [false, true, false]);
    assert.equal((await store.kv.range({ prefix: 'keyv/' })).count, 0);
  });

  test(`clear() does not affect other namespaces (${place})`, async () => {
    const store = testStore();
    const all = [options, { namespace: 'a/b' }, { namespace: 'a::b' }].map(
      (each) => new Keyv(new KeyvStore(store), each),
    );
    for (const keyv of all) await keyv.set('b::k', 1);
    await all[0].clear();
    assert.deepEqual(await Promise.all(all.map(entriesOf)), [{}, { 'b::k': 1 }, { 'b::k': 1 }]);
  });

  test(`Keyv 5 and 6 see each other's entries (${place})`, async () => {
    const store = testStore();
    const [older, newer] = [Keyv5, Keyv].map((Version) => new Version(new KeyvStore(store), options));
    await Promise.all([older.set('five', 5), newer.set('six', 6)]);
    assert.deepEqual([await newer.get('five'), await older.get('six')], [5, 6]);
    assert.equal(await newer.delete('five'), true);
    assert.deepEqual(await entriesOf(older), { six: 6 });
  });

  test(`entries stored by release 0.8.0 remain usable (${place})`, async () => {
    const store = testStore();
    for (const key of ['x', 'y', 'z', 'a::x', 'a::y', 'a::z']) await store.kv.put(`keyv//${key}`, '{"value":1}');
    const keyv = new Keyv(new KeyvStore(store), options);
    assert.deepEqual([await keyv.get('x'), await keyv.set('y', 2), await keyv.delete('z')], [1, true, true]);
    assert.deepEqual(await entriesOf(keyv), { x: 1, y: 2 });
    await keyv.clear();
    assert.deepEqual([await entriesOf(keyv), (await store.kv.range({ prefix: 'keyv/' })).count], [{}, 3]);
  });

  test(`methods overridden in a subclass are called (${place})`, async () => {
    const written = [];
    class LoggingStore extends KeyvStore {
      set(key, ...rest) {
        written.push(key);
        return super.set(key, ...rest);
      }
    }
    const keyv = new Keyv(new LoggingStore(testStore()), options);
    await keyv.set('x', 1);
    await keyv.setMany([{ key: 'y', value: 2 }]);
    assert.deepEqual([written, await entriesOf(keyv)], [['x', 'y'], { x: 1, y: 2 }]);
  });
}

test('a KeyvStore refuses a second Keyv, and goes on serving the first', async () => {
  const shared = new KeyvStore(testStore());
  const first = new Keyv(shared);
  assert.equal(await first.set('k', 1), true);
  assert.throws(() => new Keyv(shared, { namespace: 'second' }), /give each Keyv its own KeyvStore/);
  assert.equal(await first.get('k'), 1);
});

test('with bytesMax, Keyv 5 and 6 share their entries, and the oldest are evicted', async () => {
  const store = testStore();
  const [older, newer] = [Keyv5, Keyv].map((Version) => new Version(new KeyvStore(store, { bytesMax: 16_384 })));
  for (let n = 0; n < 20; n += 1) await (n % 2 ? older : newer).set(`${n}`, 'x'.repeat(2_000));
  assert.deepEqual([await older.has('18'), await newer.has('19'), await newer.has('0')], [true, true, false]);
  assert.deepEqual(await entriesOf(older), await entriesOf(newer));
  await newer.clear();
  assert.deepEqual(await entriesOf(older), {});
});
