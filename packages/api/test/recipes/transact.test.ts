/** Tests transact() under virtual time. transact-contract.ts has what holds at every store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/replica/test-store';

test('callers of one key need at most two runs each, also of update()', async () => {
  await using store = testStore();
  const count = store.value('count').json({ initial: 0 });
  let runs = 0;
  const next = (old: number): number => {
    runs += 1;
    return old + 1;
  };
  const add = (at: number) =>
    at % 2 === 0 ? count.update(next) : store.transact(async (tx) => tx.put(count, next(await tx.get(count))));
  await Promise.all(Array.from({ length: 200 }, (_, at) => add(at)));
  assert.equal(await count.get(), 200);
  assert.ok(runs <= 400, `${runs} runs`);
});

test('a compaction starts the function again, even if it catches the error', async () => {
  await using store = testStore();
  let runs = 0;
  const seen = await store.transact(async (tx) => {
    await tx.get('a');
    if (++runs === 1) await store.kv.compact((await store.kv.put('b', 'new')).revision);
    return String((await tx.get('b').catch(() => undefined))?.value);
  });
  assert.deepEqual([runs, seen], [2, 'new']);
});

test('a function that hangs in its turn holds up the others for a second, and ends at its deadline', async () => {
  await using store = testStore();
  const add = (hangs: boolean) => {
    let runs = 0;
    return store.transact(async (tx) => {
      tx.put('a', `${String((await tx.get('a'))?.value ?? '')}x`);
      if (++runs === 2 && hangs) await new Promise(() => {});
    });
  };
  const calls = Promise.all([
    add(false),
    assert.rejects(add(true), { kind: 'conflict', message: /10000 ms/ }),
    add(false),
  ]);
  await store.clock.advance(1_100);
  assert.equal(String((await store.kv.get('a'))?.value), 'xx');
  await store.clock.advance(10_000);
  await calls;
});
