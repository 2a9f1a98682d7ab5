/** Tests what ends, and what stays, in a store that is closed for long and open for short times. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putOf } from '@quorate/state-machine';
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

// A member cannot tell a long outage from a clock that was corrected during a short one.
test('an explicitly granted lease does not expire during a long outage', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  for (const lease of [1n, 2n]) member.grant(lease, 1_200);
  member.put('quorate/once/a', '', 1n);
  member.ask(putOf('t', new Uint8Array(0), { lease: 3n, update: { computation: undefined, ttlMs: 1_000 } }));
  reopen(cluster, 100 * HOUR_MS);
  cluster.run(5_000);
  assert.deepEqual(
    [1n, 2n, 3n].filter((lease) => member.store.lease(lease) !== undefined),
    [1n, 2n],
  );
});

test('leases still expire when the store only ever runs briefly between restarts', () => {
  const cluster = new VirtualCluster(1);
  const counts = Array.from({ length: 40 }, () => reopen(cluster, HOUR_MS).store.leaseCount);
  assert.ok(Math.max(...counts) < 25, counts.join(' '));
});

test('history is not compacted at startup, even if it is older than the retention period', () => {
  const cluster = new VirtualCluster(1, { historyMode: 'periodic', historyRetentionMs: HOUR_MS });
  cluster.theLeader.put('a', '1');
  reopen(cluster, 100 * HOUR_MS).put('a', '2');
  assert.equal(reopen(cluster, 2_000).store.compactRevision, 0);
});
