/** Tests that a bug in the uploader stops the backup, and nothing else. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { UploadBacklog } from '../../src/upload/backlog.js';
import { BackupChain } from '../../src/upload/chain.js';
import { RetentionJob } from '../../src/upload/retention.js';
import { BackedUpCluster } from './support.js';

/** Planted bugs, by a part of the problem that they must cause. */
const BUGS: Record<string, (t: TestContext) => unknown> = {
  '[U1]': (t) =>
    t.mock.method(UploadBacklog.prototype, 'timeMarksBetween', () => [{ index: 1, revision: 1, timeMs: 1 }]),
  '[U5]': (t) => t.mock.method(RetentionJob.prototype, 'planFor', () => ({ fulls: [], logsThrough: 1e9 })),
  'thrown in a timer': (t) => t.mock.method(BackupChain.prototype, 'poll', () => assert.fail('thrown in a timer')),
};

for (const [problem, plant] of Object.entries(BUGS)) {
  test(`[U6] an internal error stops uploads until the leader changes, but does not block writes: ${problem}`, async (t) => {
    const backed = await BackedUpCluster.started({ size: 3, limits: { bucketCheckMs: 2_000 } });
    const { leader, cluster, bucket } = backed;
    plant(t);
    await backed.write(3, 1_000);
    t.mock.restoreAll();
    const [requests, revision] = [{ ...bucket.requests }, leader.store.revision];
    await backed.write(6, 1_000);
    assert.deepEqual([bucket.requests, leader.store.revision], [requests, revision + 6]);
    for (const member of cluster.members) {
      assert.equal(backed.status(member).state, 'failing');
      assert.ok(backed.status(member).problem?.includes(`the backup stopped because of a bug (${problem}`));
    }
    leader.kill();
    await backed.uploaded();
    await backed.assertRestores();
    assert.equal(backed.status().gaps, 0);
  });
}
