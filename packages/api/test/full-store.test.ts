/** Tests the calls that free space in a full test store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type TestStore, testStore } from '@quorate/member/test-store';

async function fill(store: TestStore): Promise<void> {
  await assert.rejects(
    async () => {
      for (let n = 0; ; n += 1) await store.kv.put(`filler/${n}`, 'x'.repeat(500));
    },
    { kind: 'no-space' },
  );
}

test('a new worker starts in a full store', async (t) => {
  t.mock.method(process, 'emitWarning', () => {});
  const store = testStore({ quotaBytes: 50_000 });
  t.after(() => store.crash());
  await store.queue('q').add('job');
  await fill(store);

  const values: unknown[] = [];
  void store.queue('q').work(({ value }) => void values.push(value));
  await store.clock.advance(10_000);
  assert.deepEqual(values, ['job']);
});

test('expire() works in a full store', async () => {
  for (const value of ['small', 'large'.repeat(1_000)]) {
    const store = testStore({ quotaBytes: 50_000 });
    await store.kv.put('key', value);
    await fill(store);
    assert.equal(await store.kv.expire('key', 1_000), true);
    await store.clock.advance(2_000);
    assert.equal(await store.kv.get('key'), undefined);
  }
});
