/** Uses the embedded store as an application does, on a real disk. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '../src/index.js';

test('an embedded store keeps its committed transactions and queued jobs across a restart', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-embedded-'));
  let store = await open({ dir });
  t.after(async () => {
    await store.close();
    rmSync(dir, { recursive: true });
  });
  await store.kv.put('stock', '2');
  const buy = async (): Promise<void> => {
    const item = await store.transact(async (tx) => {
      const stock = Number((await tx.get('stock'))?.value);
      if (stock > 0) tx.put('stock', String(stock - 1));
      return stock;
    });
    if (item > 0) await store.queue('orders').add(item);
  };
  await Promise.all([buy(), buy(), buy()]);
  await store.close();

  store = await open({ dir });
  assert.equal(String((await store.kv.get('stock'))?.value), '0');
  assert.equal((await store.queue('orders').counts()).waiting, 2);
  const shipped = new Set<unknown>();
  const done = new AbortController();
  await store
    .queue('orders')
    .work(({ value }) => shipped.add(value).size === 2 && done.abort(), { signal: done.signal });
  assert.deepEqual(shipped, new Set([1, 2]));
});
