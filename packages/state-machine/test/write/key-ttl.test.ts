/** Tests which leases the keys get when a transaction puts them again with a TTL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { platform, put } from '@quorate/testkit/common/store';
import { StateMachine } from '../../src/index.js';

/**
 * Applies a transaction for each list of keys, which gives its number as the id of a new lease. Returns the leases that
 * are left.
 */
function leasesAfter(clusterVersion: number, ...transactions: readonly string[][]): readonly bigint[] {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(clusterVersion);
  for (const [at, keys] of transactions.entries()) {
    const success = keys.map((key) =>
      put(key, '', { lease: BigInt(at + 1), update: { computation: undefined, ttlMs: 5 } }),
    );
    store.apply({ operation: { kind: 'txn', compares: [], success, failure: [] }, limits: undefined, timeMs: 0 });
  }
  return store.leasesDue(5, 10);
}

test('keys written with a TTL in the same transaction share one lease', () => {
  assert.deepEqual(leasesAfter(8, ['a', 'b'], ['a', 'b']), [2n]);
  assert.deepEqual(leasesAfter(8, ['a'], ['b'], ['a', 'b']), [3n]);
  assert.deepEqual(leasesAfter(8, ['a'], ['a']), [1n]);
});

test("at cluster version 7, overwriting a lease's only key reuses the lease", () => {
  assert.deepEqual(leasesAfter(7, ['a', 'b'], ['a', 'b']), [1n, 2n]);
  assert.deepEqual(leasesAfter(7, ['a'], ['b'], ['a', 'b']), [1n, 2n]);
});
