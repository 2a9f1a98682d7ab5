/** Tests which side gives way when a member meets a second cluster. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  ANY_CLUSTER,
  type ClusterReport,
  type SecondCluster,
  secondCluster,
} from '../../src/members/second-cluster.js';

/** The report of the first of `ids`. */
function report(clusterId: number, ids: readonly number[], leaderId: number = ids[0] ?? 0): ClusterReport {
  const members = ids.map((id) => ({ id, name: `n${id}`, peerAddress: `host${id}:1`, voter: true }));
  return { clusterId, id: ids[0] ?? 0, name: `n${ids[0]}`, leaderId, members };
}

function asLearner(own: ClusterReport): ClusterReport {
  return { ...own, members: own.members.map((member) => ({ ...member, voter: member.id !== own.id })) };
}

type Outcome = 'yields' | 'stays' | 'sees none';

function outcomeOf(second: SecondCluster | undefined): Outcome {
  return second === undefined ? 'sees none' : second.mustYield ? 'yields' : 'stays';
}

const CASES: readonly (readonly [string, ClusterReport, ClusterReport | 'dials', Outcome])[] = [
  ['a member of its cluster', report(7, [1, 2, 3]), report(7, [2, 1, 3]), 'sees none'],
  ['a removed member that has no leader', report(7, [1]), report(7, [2, 1, 3], 0), 'sees none'],
  ['the members that it has forced out, with a leader', report(7, [1]), report(7, [2, 1, 3]), 'yields'],
  [
    'the members that it has forced out, after its own cluster has grown',
    report(7, [1, 4, 5, 6]),
    report(7, [2, 1, 3]),
    'yields',
  ],
  ['the member that forced a new cluster', report(7, [2, 1, 3]), report(7, [1]), 'sees none'],
  ['a newer leader while it has none', report(7, [1, 2], 0), report(7, [2, 1, 3], 3), 'sees none'],
  ['its own leader, which joined while it was away', report(7, [1, 2], 3), report(7, [2, 1, 3], 3), 'sees none'],
  [
    'a learner that follows a replaced leader',
    report(7, [1, 2, 5]),
    asLearner(report(7, [4, 1, 2, 3], 3)),
    'sees none',
  ],
  ['a learner left over from a lost cluster', report(7, [1, 2, 3]), asLearner(report(8, [4, 5, 6, 7], 5)), 'stays'],
  ['another member that is alone', report(7, [1]), report(8, [2]), 'yields'],
  ['its former cluster without a leader', report(7, [1]), report(8, [2, 1, 3], 0), 'yields'],
  ['an unrelated cluster without a leader', report(7, [1]), report(8, [2, 3], 0), 'stays'],
  ['a larger cluster', report(7, [1, 2, 3]), report(8, [4, 5, 6, 7]), 'yields'],
  ['a cluster of its size', report(7, [1, 2, 3]), report(8, [4, 5, 6]), 'yields'],
  ['a smaller cluster', report(7, [1, 2, 3]), report(8, [4]), 'stays'],
  ['a leftover member that lists it', report(7, [1, 2]), report(8, [3, 1, 2], 0), 'stays'],
  ['an inbound connection from another cluster while it is alone', report(7, [1]), 'dials', 'yields'],
  ['an inbound connection from another cluster while it has peers', report(7, [1, 2]), 'dials', 'stays'],
];

for (const [what, own, other, expected] of CASES) {
  it(`[M9] split-brain detection returns "${expected}" when a member finds ${what}`, () => {
    const second = other === 'dials' ? secondCluster(own, [], 8) : secondCluster(own, [other], undefined);
    assert.equal(outcomeOf(second), expected);
  });
}

it('the split-brain report names the larger cluster when two other clusters are found', () => {
  const second = secondCluster(report(7, [1, 2]), [report(8, [3]), report(9, [4, 5, 6])], undefined);
  const reason = 'n1 belongs to cluster 7, and n4 at a join address belongs to cluster 9';
  assert.deepEqual(second, { clusterId: 9, reason, mustYield: true });
});

const AFTER_YIELDING: readonly (readonly [string, number, ClusterReport | 'dials', Outcome])[] = [
  ['the members that it has forced out, without a leader', 7, report(7, [3, 1, 4], 0), 'yields'],
  ['only a member of its own cluster', 7, report(7, [2, 1], 1), 'sees none'],
  ['the second cluster without a leader', 8, report(8, [3, 4, 5], 0), 'yields'],
  ['the second cluster, which is now smaller', 8, report(8, [3]), 'yields'],
  ['an inbound connection from the second cluster', 8, 'dials', 'yields'],
  [
    'a cluster without a leader, after forgetting the id of the second cluster',
    ANY_CLUSTER,
    report(8, [3, 4, 5], 0),
    'yields',
  ],
  ['an inbound connection, after forgetting the id of the second cluster', ANY_CLUSTER, 'dials', 'yields'],
  [
    'only its own cluster, after forgetting the id of the second cluster',
    ANY_CLUSTER,
    report(7, [2, 1], 1),
    'sees none',
  ],
  ['only a third cluster', 8, report(9, [3]), 'stays'],
];

for (const [what, yieldedId, other, expected] of AFTER_YIELDING) {
  it(`[M9] split-brain detection returns "${expected}" when a member that already refuses clients finds ${what}`, () => {
    const [others, diallingId] = other === 'dials' ? [[], 8] : [[other], undefined];
    assert.equal(outcomeOf(secondCluster(report(7, [1, 2]), others, diallingId, yieldedId)), expected);
  });
}
