/** Tests `once: { id, keepMs, input }` at every kind of store, whose leases and permissions differ. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import type { Store } from '@quorate/api';
import { open } from '@quorate/library/sharing/open';
import { shareOfStores } from '../store-shares.js';

const KEEP_MS = 30 * 86_400_000;
const DIFFERS = { kind: 'conflict', code: 'input-differs' };

function pay(store: Store, cents: number): Promise<{ cents: number; at: string }> {
  return store.transact(
    (tx) => {
      tx.put(`app/payments/${cents}`, '');
      return { cents, at: new Date() };
    },
    { once: { id: 'app/key', keepMs: KEEP_MS, input: { cents } } },
  );
}

async function checkLifetime(root: Store): Promise<void> {
  const { keyValues } = await root.kv.range({ prefix: 'quorate/once/' });
  assert.equal(keyValues.length, 2);
  // The marker for the last release's processes ends sooner.
  const leases = await Promise.all(keyValues.map(({ lease }) => root.leases.timeToLive(lease)));
  assert.ok(leases.some(({ remainingSeconds }) => remainingSeconds * 1_000 >= KEEP_MS));
}

for (const kind of shareOfStores(1)) {
  test(`one of two concurrent inputs is applied, and kept for 30 days: ${kind.name}`, {
    skip: kind.skip,
  }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store, other, root } = opened;
    const calls = [pay(store, 5), pay(other, 500)] as const;
    const first = await Promise.any(calls);
    await assert.rejects(calls[first.cents === 5 ? 1 : 0], DIFFERS);

    assert.deepEqual(await pay(other, first.cents), first);
    await assert.rejects(pay(store, 7), DIFFERS);
    assert.equal((await store.kv.range({ prefix: 'app/payments/' })).count, 1);
    // A test store's user may not list the markers.
    if (!kind.isVirtual) await checkLifetime(root);
  });
}

test('an id and its input outlast a restart of the store', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-once-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  await using before = await open({ dir });
  const first = await pay(before, 5);
  await before.close();

  await using store = await open({ dir });
  assert.deepEqual(await pay(store, 5), first);
  await assert.rejects(pay(store, 500), DIFFERS);
  await checkLifetime(store);
});
