/**
 * A write with `once` has as much room as a request with a single marker, and needs a permission on only one of its
 * markers.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, when } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { StoreError } from '@quorate/store/common/errors';
import { OnceMarkers } from '@quorate/store/writes/once-markers';
import { QUORATE_ETCD } from '@quorate/testkit';
import { MODES } from '../local-stores.js';
import { openClients } from '../stores.js';

// Only servers limit the size of a request so tightly.
for (const mode of MODES) {
  test(`a write with a \`once\` id is applied only once even if it is close to the request size limits (${mode})`, async (t) => {
    const opened = await openClients(QUORATE_ETCD, mode);
    t.after(() => opened.close());
    const { store, other } = opened;
    const puts = Array.from({ length: 126 }, (_, index) => op.put(`app/${index}`, ''));
    const revisions = new Set<number>();
    for (const caller of [store, other]) {
      assert.equal((await caller.kv.append('app/log', 'x'.repeat(600_000), { once: 'r' })).length, 600_000);
      revisions.add(
        (
          await caller
            .txn()
            .do(...puts)
            .commit({ once: 'r' })
        ).revision,
      );
    }
    assert.equal(revisions.size, 1);
    assert.equal((await store.kv.get('app/log'))?.version, 1);
    assert.equal((await store.kv.get('app/0'))?.version, 1);
    await assert.rejects(
      store
        .txn()
        .do(...puts, op.put('app/more', ''))
        .commit({ once: 'r' }),
      /too many operations/,
    );
  });
}

test('a write with a `once` id succeeds even if the caller cannot write the per-key deduplication record', async () => {
  const markers = new OnceMarkers();
  const write = (isPermitted: (marker: string) => boolean): Promise<number> =>
    markers.use('anna-1', [op.put('app/n', '')], (used) =>
      used.every((marker) => isPermitted(Buffer.from(marker).toString()))
        ? Promise.resolve(used.length)
        : Promise.reject(new StoreError('permission-denied', 'rejected', 'permission denied')),
    );
  assert.equal(await write((marker) => marker.startsWith('quorate/once/anna-')), 1);
  assert.equal(await write(() => true), 2);
});

test('a conditional transaction is not treated as a duplicate of a put with the same `once` id', async () => {
  const store = testStore();
  await store.kv.put('a', 'put', { once: 'r' });
  await store.txn().when(when.exists('a')).do(op.put('a', 'then')).otherwise(op.put('a', 'else')).commit({ once: 'r' });
  assert.equal(String((await store.kv.get('a'))?.value), 'then');
});
