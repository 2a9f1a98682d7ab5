/** Tests that a test store's clock waits for work that the store spreads over several event loop iterations. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op } from '@quorate/api';
import { type TestStore, testStore } from '../../src/test-store.js';

const KEYS = 20_000;

async function largeStore(): Promise<TestStore> {
  const store = testStore();
  for (let key = 0; key < KEYS; key += 1) await store.kv.put(`k/${key}`, 'v');
  return store;
}

const LARGE_CALLS: Readonly<Record<string, (store: TestStore) => Promise<unknown>>> = {
  range: (store) => store.kv.range({ prefix: 'k/' }),
  transaction: (store) =>
    store
      .txn()
      .do(op.range({ prefix: 'k/' }))
      .commit(),
};

for (const [name, call] of Object.entries(LARGE_CALLS)) {
  test(`a large ${name} takes no time on the test clock`, async () => {
    await using store = await largeStore();
    const endMs = call(store).then(() => store.clock.nowMs());

    await store.clock.advance(60_000);
    assert.equal(await endMs, 0);
  });
}

test('advance() waits until a watch has read a long history', async () => {
  await using store = await largeStore();
  let events = 0;
  const watching = (async () => {
    for await (const _ of store.watch({ prefix: 'k/', startRevision: 1 })) if (++events === KEYS) break;
  })();

  await store.clock.advance(1);
  assert.equal(events, KEYS);
  await watching;
});

test('advance() returns even if a paused test store has pending reads', async () => {
  await using store = await largeStore();
  await using paused = store.another();
  const batches = paused.watch({ prefix: 'k/', startRevision: 1 }).batches();
  const calls = Promise.all([batches.next(), paused.kv.range({ prefix: 'k/' })]).then(() => store.clock.nowMs());
  paused.pause();

  await store.clock.advance(1_000);
  paused.resume();
  assert.equal(await calls, 1_000);
});

test('a loop of large reads does not prevent the test clock from advancing', async () => {
  await using store = await largeStore();
  let reads = 0;
  const advancing = store.clock.advance(1_000);

  for (; store.clock.nowMs() === 0 && reads < 5_000; reads += 1) await store.kv.range({ prefix: 'k/' });
  assert.equal(store.clock.nowMs(), 1_000);
  await advancing;
});

test('advance() runs all jobs of a long queue', async () => {
  await using store = testStore();
  await store.queue('q').addMany(Array.from({ length: 8_000 }, (_, value) => ({ value })));
  let done = 0;
  void store.queue('q').work(() => (done += 1), { parallel: 64 });

  await store.clock.advance(1_000);
  assert.equal(done, 8_000);
});
