/** A quarantine that begins during a large snapshot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flip, outrun, pair, shortLogged } from './support.js';

test('a snapshot in progress fails when the member is quarantined', () => {
  const cluster = shortLogged(5, {
    snapshotBytesPerSecondMax: 50,
    limits: { logMemoryStepBytes: 64, snapshotChunkBytes: 16 },
  });
  const bad = cluster.theLeader;
  const [lagging] = pair(cluster);
  const { snapshots, raft, checks } = bad.replica ?? assert.fail('the leader is up');
  outrun(cluster, lagging);
  lagging.start();
  cluster.until(() => snapshots.floorIndex !== Number.POSITIVE_INFINITY);
  raft.transferLeadership = () => false;
  flip(bad);
  checks.request(() => {});
  cluster.until(() => checks.hasDiverged);
  assert.deepEqual(snapshots.exchangedWith(lagging.id), { sent: 0, sendFailures: 1, received: 0 });
});
