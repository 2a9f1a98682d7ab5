/** Tests what members do with a sign that their leader's process is gone, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putOf } from '@quorate/state-machine';
import {
  ELECTION_MS,
  HEARTBEAT_MS,
  type Settings,
  TICK_MS,
  VirtualCluster,
  type VirtualMember,
} from '../virtual-cluster.js';

/** An idle cluster that member 1 leads, whose members have the given settings. */
function clusterOf(settings: readonly Settings[], seed = 1): VirtualCluster {
  const cluster = new VirtualCluster(settings.length, {}, seed);
  for (const [at, member] of cluster.members.entries()) {
    member.kill();
    member.settings = settings[at] ?? {};
  }
  for (const member of cluster.members) member.start();
  cluster.until(() => cluster.leader !== undefined);
  cluster.theLeader.replica?.raft.transferLeadership(1);
  cluster.run(4 * ELECTION_MS + seed);
  assert.equal(cluster.theLeader.id, 1);
  return cluster;
}

function sign(members: readonly VirtualMember[]): void {
  for (const member of members) member.driver?.gone(1);
}

/** Kills member 1, gives the others their signs, and returns the milliseconds until another member leads. */
function failOver(cluster: VirtualCluster): number {
  const [leader, ...others] = cluster.members;
  leader?.kill();
  // The real network gives the sign only after the last frame.
  cluster.run(5);
  sign(others);
  return cluster.until(() => cluster.leader !== undefined);
}

test("a new leader is elected within a heartbeat interval when followers detect the leader's exit", () => {
  for (const size of [3, 5]) {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = clusterOf(
        Array.from({ length: size }, () => ({})),
        seed,
      );
      const term = cluster.theLeader.replica?.raft.term ?? 0;
      assert.ok(failOver(cluster) < HEARTBEAT_MS, `${size} voters, seed ${seed}`);
      assert.equal(cluster.theLeader.replica?.raft.term, term + 1);
    }
  }
});

test('a low-priority member lets another member take over when the leader exits', () => {
  for (const priority of [0, 1]) {
    const cluster = clusterOf([{}, { priority }, {}]);
    assert.ok(failOver(cluster) < HEARTBEAT_MS);
    assert.equal(cluster.theLeader.id, 3);
  }
});

test('a low-priority member is elected quickly when the only other running member has priority 0', () => {
  const cluster = clusterOf([{}, { priority: 0 }, { priority: 1 }]);
  assert.ok(failOver(cluster) < 2 * HEARTBEAT_MS);
  assert.equal(cluster.theLeader.id, 3);
});

test('failover waits for the election timeout if the leader or the followers use lease reads', () => {
  const lease = { reads: 'lease' } as const;
  for (const settings of [
    [lease, {}, {}],
    [{}, lease, lease],
  ]) {
    assert.ok(failOver(clusterOf(settings)) >= ELECTION_MS - HEARTBEAT_MS - TICK_MS);
  }
});

test("an idle follower stops batching its ticks once it detects the leader's exit", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const cluster = clusterOf([{}, {}, {}], seed * TICK_MS);
    const [leader, second] = cluster.members;
    leader?.kill();
    cluster.run(5);
    sign(cluster.members);
    cluster.network.partition([]);
    cluster.run(10);
    const { core } = second?.replica?.raft ?? assert.fail();
    const { ticks } = core;
    cluster.run(2 * TICK_MS);
    assert.equal(core.ticks, ticks + 2);
  }
});

test('the leader and term stay the same when one follower is wrongly told that the leader has exited', () => {
  const cluster = clusterOf([{}, {}, {}]);
  const seen = (): unknown =>
    cluster.members.map(({ replica }) => [replica?.raft.term, replica?.counters.leaderChanges]);
  const before = seen();
  for (let round = 0; round < 50; round++) {
    sign(cluster.members.slice(1, 2));
    cluster.members[1]?.put('key', String(round));
    cluster.run(round);
  }
  assert.deepEqual(seen(), before);
});

test("a queued write succeeds even if the first election after the leader's exit fails", () => {
  const cluster = clusterOf([{}, {}, {}]);
  const [leader, second] = cluster.members as [VirtualMember, VirtualMember];
  leader.kill();
  cluster.run(5);
  second.driver?.unreachable(1);
  const answer = second.execute(putOf('key', Buffer.from('value')));
  sign(cluster.members);
  cluster.until(() => second.replica?.raft.role === 'candidate');
  cluster.network.partition([]);
  cluster.run(ELECTION_MS - HEARTBEAT_MS);
  cluster.network.heal();
  cluster.until(() => answer.result !== undefined);
  assert.equal(answer.result?.ok, true);
});
