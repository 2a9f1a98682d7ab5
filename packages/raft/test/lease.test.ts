/** A leader's read lease expires by the clock, even when ticks are late. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONFIG, type MemberId } from '../src/index.js';
import { RaftCluster } from '../src/testing/index.js';

const ELECTION_TICKS = 10;

/** Creates three members that share a clock. Member 1 is the leader and holds a read lease. */
function leaseHolder(): {
  cluster: RaftCluster;
  clock: { ticks: number };
  tick: (count: number, ...ids: MemberId[]) => void;
} {
  const clock = { ticks: 1_000.5 };
  const members = [1, 2, 3];
  const settings = { reads: 'lease', electionTicks: ELECTION_TICKS, now: () => clock.ticks } as const;
  const cluster = new RaftCluster({ config: { ...EMPTY_CONFIG, voters: members }, members, settings });
  const tick = (count: number, ...ids: MemberId[]): void => {
    for (let i = 0; i < count; i += 1) for (const id of ids) cluster.member(id).run((raft) => raft.tick());
  };
  // A member that has just started refuses to vote for one election timeout, so let that time pass.
  clock.ticks += ELECTION_TICKS;
  tick(ELECTION_TICKS, ...members);
  cluster.member(1).run((raft) => raft.campaign());
  cluster.runUntilIdle();
  clock.ticks += 1;
  tick(1, ...members);
  cluster.runUntilIdle();
  cluster.read(1, 1);
  cluster.runUntilIdle();
  assert.equal(cluster.readsAnswered, 1);
  return { cluster, clock, tick };
}

test('[C5] a leader whose process was stalled does not use an expired lease', () => {
  const { cluster, clock, tick } = leaseHolder();
  cluster.isolate(1);
  clock.ticks += 3 * ELECTION_TICKS;
  tick(ELECTION_TICKS, 2, 3);
  cluster.member(2).run((raft) => raft.campaign());
  cluster.runUntilIdle();
  assert.equal(cluster.member(2).raft.role, 'leader');
  cluster.member(2).run((raft) => raft.propose(Uint8Array.of(1)));
  cluster.runUntilIdle();
  // Read from the old leader, which has had no tick since it was replaced. The old leader must notice from the clock
  // alone that its lease has expired. If it answers with a stale index, the test cluster throws.
  cluster.read(1, 2);
  cluster.runUntilIdle();
  assert.equal(cluster.readsAnswered, 1);
  cluster.heal();
  tick(1, 2);
  cluster.runUntilIdle();
  assert.equal(cluster.member(1).raft.leader, 2);
});

test("[C5] a follower honours the leader's lease even when many clock ticks arrive at once", () => {
  const { cluster, clock, tick } = leaseHolder();
  cluster.cut(1, 3);
  clock.ticks += ELECTION_TICKS - 1;
  tick(1, 1);
  cluster.runUntilIdle();
  clock.ticks += 1;
  // Send member 2 three election timeouts' worth of ticks, but do not advance the clock. The leader's lease is still
  // valid, because it expires by the clock and not by ticks. So member 2 must neither campaign nor vote for member 3.
  for (const count of [ELECTION_TICKS, 2 * ELECTION_TICKS]) {
    tick(count, 2);
    tick(2 * ELECTION_TICKS, 3);
    cluster.runUntilIdle();
    assert.deepEqual([cluster.member(2).raft.role, cluster.member(3).raft.role], ['follower', 'pre-candidate']);
  }
  cluster.read(1, 2);
  cluster.runUntilIdle();
  assert.equal(cluster.readsAnswered, 2);
  // Advance the clock until the lease has expired. No message has renewed it, so member 2 may vote again.
  clock.ticks += ELECTION_TICKS;
  tick(2 * ELECTION_TICKS, 3);
  cluster.runUntilIdle();
  assert.equal(cluster.member(3).raft.role, 'leader');
});
