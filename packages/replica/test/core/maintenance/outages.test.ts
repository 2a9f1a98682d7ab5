/** Tests what ends, and what stays, in a store that is closed for long and open for short times. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const HOUR_MS = 3_600_000;

/** Kills the only member, starts it again after `outageMs`, and lets it run for a moment with a lease of its own. */
function reopen(cluster: VirtualCluster, outageMs: number): VirtualMember {
  const killed = cluster.theLeader;
  killed.kill();
  cluster.run(outageMs);
  killed.start();
  cluster.run(100);
  cluster.theLeader.grant(BigInt(cluster.nowMs), 1);
  cluster.run(100);
  return killed;
}

test('markers of once outlast an outage of twelve hours but not of a day, and other leases outlast both', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  for (const lease of [1n, 2n, 3n]) member.grant(lease, 1_200);
  member.grant(4n, 600);
  for (const lease of [1n, 3n, 4n]) member.put(`quorate/once/${lease}`, '', lease);
  member.put('user', '', 3n);
  const left = (): readonly bigint[] => [1n, 2n, 3n, 4n].filter((lease) => member.store.lease(lease) !== undefined);
  reopen(cluster, 12 * HOUR_MS);
  assert.deepEqual(left(), [1n, 2n, 3n, 4n]);
  reopen(cluster, 13 * HOUR_MS);
  assert.deepEqual(left(), [3n, 4n]);
});

test('leases end in a store that is never open for a whole grace period', () => {
  const cluster = new VirtualCluster(1);
  const counts = Array.from({ length: 40 }, () => reopen(cluster, HOUR_MS).store.leaseCount);
  assert.ok(Math.max(...counts) < 25, counts.join(' '));
});

test('a start compacts the history that is a day older than the last change, however long ago that was', () => {
  const cluster = new VirtualCluster(1, { historyMode: 'periodic', historyRetentionMs: HOUR_MS });
  const { revision: first } = cluster.theLeader.put('a', '1') as { revision: number };
  assert.equal(reopen(cluster, 100 * HOUR_MS).store.compactRevision, 0);
  cluster.theLeader.put('a', '2');
  assert.equal(reopen(cluster, 100 * HOUR_MS).store.compactRevision, first);
});
