/** Tests that finished jobs leave nothing behind for longer than they must. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import type { Store } from '@quorate/api';
import { open } from '@quorate/library/sharing/open';
import { testStore } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';

async function sizeOf(store: Store): Promise<readonly [keys: number, leases: number]> {
  return [(await store.kv.range({ prefix: 'q/', countOnly: true })).count, (await store.leases.list()).length];
}

test('finished jobs with generated ids leave no keys or leases behind after ten minutes', async () => {
  const store = testStore();
  const stopping = new AbortController();
  let done = 0;
  void store.queue('q').work(() => void (done += 1), { parallel: 4, ttlMs: 3_600_000, signal: stopping.signal });
  for (let minute = 0; minute < 20; minute += 1) {
    for (let round = 0; round < 5; round += 1) await Promise.all([1, 2, 3, 4].map((job) => store.queue('q').add(job)));
    await store.clock.advance(60_000);
    const [keys, leases] = await sizeOf(store);
    assert.ok(keys <= 16 && leases <= 5, `${keys} keys and ${leases} leases in minute ${minute}`);
  }
  stopping.abort();
  await store.clock.advance(600_000);
  assert.deepEqual([done, await sizeOf(store)], [400, [0, 0]]);
  await store.close();
});

test('add() still works after the lease of its deduplication keys is lost', async () => {
  const store = testStore();
  await store.queue('q').add(1);
  for (const lease of await store.leases.list()) await store.leases.revoke(lease);
  await store.queue('q').add(2);
  assert.equal((await store.queue('q').counts()).waiting, 2);
  await store.close();
});

test('close() waits until pending add() calls have been written', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-queue-'));
  let store = await open({ dir });
  t.after(async () => {
    await store.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const queue = store.queue('q');
  const addTen = () => Promise.all(Array.from({ length: 10 }, (_, value) => queue.add(value)));
  for (let round = 0; round < 9; round += 1) await addTen();
  await Promise.all([addTen(), store.close()]);
  store = await open({ dir });
  assert.equal((await store.queue('q').counts()).waiting, 100);
  assert.ok((await store.kv.range({ prefix: 'q/.queue/added/' })).count <= 11);
});

test("a finished job's id can be reused after rememberMs, even if the store was closed in the meantime", async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-queue-'));
  let store = await open({ dir });
  t.after(async () => {
    await store.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const queue = store.queue('q', { rememberMs: 1_000 });
  void queue.work(() => {});
  await queue.add(1, { id: 'daily' });
  await waitUntil(async () => (await queue.get('daily')) === undefined, 'the job is done');
  await store.close();
  const closedMs = Date.now();
  await waitUntil(() => Date.now() > closedMs + 2_200, 'twice rememberMs has passed');
  store = await open({ dir });
  assert.equal((await store.queue('q').add(2, { id: 'daily' })).added, true);
});
