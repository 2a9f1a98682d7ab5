/** Tests the cost of an embedded member's calls, counted by its metrics. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { op, open, openStandalone, when } from '../../src/index.js';

test('a put with a TTL does not use a transaction, and a read-only transaction does not write to the log', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-costs-'));
  const store = await open({ dir });
  t.after(async () => {
    await store.close();
    rmSync(dir, { recursive: true, force: true });
  });
  // The first such put waits until the new cluster has raised its version.
  await store.kv.put('a', '1', { ttlMs: 60_000 });
  const { txns } = store.metrics();
  await store.kv.put('a', '2', { ttlMs: 90_000 });
  const { succeeded, results } = await store.txn().when(when.exists('a')).do(op.get('a')).commit();
  assert.ok(succeeded && results[0]?.kind === 'range');
  const { value, lease } = results[0].keyValues[0] ?? assert.fail();
  assert.deepEqual([value.toString(), (await store.leases.timeToLive(lease)).grantedSeconds], ['2', 90]);
  assert.equal(store.metrics().txns, txns);
});

test("reads made for the HTTP API count in the member's metrics", async () => {
  const store = openStandalone();
  await store.kv.range({ countOnly: true });
  await store.servedKv(undefined, store.executor).get('a');
  assert.equal(store.metrics().ranges, 2);
  await store.close();
});

test('a loop of calls that complete immediately does not starve timers', async () => {
  const store = openStandalone();
  for (const call of [() => store.kv.get('a'), () => store.txn().do(op.put('a', '')).commit()]) {
    const timer = { hasRun: false };
    setTimeout(() => (timer.hasRun = true), 0);
    for (let calls = 0; !timer.hasRun; calls += 1) {
      assert.ok(calls < 200_000, 'the timer has not run');
      await call();
    }
  }
  await store.close();
});

test('a call past its deadline fails with `timeout` and writes nothing', async () => {
  const store = openStandalone();
  await assert.rejects(store.kv.put('a', '1', { deadlineMs: -1 }), { code: 'timeout', outcome: 'rejected' });
  await assert.rejects(store.kv.get('a', { deadlineMs: -1 }), { code: 'timeout' });
  await assert.rejects(store.kv.get('a', { deadlineMs: Number.NaN }), { code: 'invalid-argument' });
  assert.equal(await store.kv.get('a'), undefined);
  await store.close();
});
