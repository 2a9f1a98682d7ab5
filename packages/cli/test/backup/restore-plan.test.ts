/** Tests how ids are assigned to the members of a restored cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SnapshotSummary } from '@quorate/member';
import { planRestore, type RestoredClusterPlan } from '../../src/backup/restore-plan.js';

const SAVED = { clusterId: 77, memberId: 5, index: 9, term: 2 } as SnapshotSummary;
const TWO = 'a=http://10.0.0.1:2380,b=http://10.0.0.2:2380';

function plan(name: string, bumpRevision: number, initialCluster = TWO): RestoredClusterPlan {
  const flags = {
    name,
    initialCluster,
    initialClusterToken: 'etcd-cluster',
    initialAdvertisePeerUrls: undefined,
    bumpRevision,
    markCompacted: bumpRevision > 0,
  };
  return planRestore(flags, SAVED);
}

test('members restored with different --bump-revision values get different cluster IDs', () => {
  const ids = [0, 1_000, 1_001].map((bump) => plan('a', bump).clusterId);
  assert.equal(new Set(ids).size, ids.length);
  assert.equal(plan('b', 1_000).clusterId, ids[1]);
});

test('a single-member cluster gets new cluster and member IDs each time it is restored', () => {
  const [first, second] = [0, 0].map((bump) => plan('a', bump, 'a=http://10.0.0.1:2380'));
  assert.notEqual(first?.clusterId, second?.clusterId);
  assert.notEqual(first?.members[0]?.id, second?.members[0]?.id);
});

test('a restore without --bump-revision produces the same cluster and member IDs as release 0.1.0', () => {
  const { clusterId, members } = plan('a', 0);
  assert.equal(clusterId, 5608814811429453);
  assert.deepEqual(
    members.map(({ id }) => id),
    [1608766189498024, 7264491006595217],
  );
});
