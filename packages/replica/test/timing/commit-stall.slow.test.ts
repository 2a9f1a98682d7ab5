/** Tests when a leader reports that it cannot commit, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putOf } from '@quorate/state-machine';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const PUT = putOf('a', Buffer.from('b'));

const stallAt = ({ replica }: VirtualMember) => replica?.commitStall.stall(String);

/** A cluster that delivers heartbeats but no entries, and whose leader has just proposed a write. */
function stalledCluster(): VirtualCluster {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  cluster.network.setFaults('append', { drop: 1, duplicate: 0 });
  cluster.theLeader.execute(PUT);
  return cluster;
}

test('only the leader reports a stall, from 8 s on and until the entry commits', () => {
  const cluster = stalledCluster();
  const { theLeader: leader, followers } = cluster;
  cluster.run(7_900);
  assert.equal(stallAt(leader), undefined);

  cluster.run(200);
  assert.deepEqual(
    stallAt(leader)?.lacking,
    followers.map(({ id }) => String(id)),
  );
  assert.deepEqual(followers.map(stallAt), [undefined, undefined]);

  cluster.network.setFaults('append', { drop: 0, duplicate: 0 });
  cluster.until(() => stallAt(leader) === undefined, 2_000);
  assert.equal(cluster.theLeader, leader);
});

test('a failed connection counts only if its member has kept responding', () => {
  const cluster = stalledCluster();
  const leader = cluster.theLeader;
  const [restarted, other] = cluster.followers as [VirtualMember, VirtualMember];
  cluster.run(100);
  restarted.kill();
  leader.replica?.unreachable(restarted.id);
  cluster.run(8_000);
  assert.deepEqual(stallAt(leader)?.lacking, [String(other.id)]);

  restarted.start();
  cluster.until(() => stallAt(leader)?.lacking.length === 2);
  assert.equal(stallAt(leader)?.hasLostConnection, false);

  leader.replica?.unreachable(other.id);
  cluster.run(1_000);
  assert.equal(stallAt(leader)?.hasLostConnection, true);
});

test('a leader that always has uncommitted entries reports nothing while it commits', () => {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  cluster.network.setLatency(150, 150);
  for (let write = 0; write < 100; write += 1) {
    leader.execute(PUT);
    cluster.run(100);
    assert.ok(leader.replica && leader.replica.raft.commit < leader.replica.raft.lastIndex);
    assert.equal(stallAt(leader), undefined);
  }
});

test('a stall of a minute raises one event', (t) => {
  const cluster = stalledCluster();
  const event = t.mock.method(cluster.trace, 'event');
  const count = (): number => event.mock.calls.filter((call) => call.arguments[0] === 'commit-stalled').length;
  cluster.run(59_000);
  assert.equal(count(), 0);
  cluster.run(120_000);
  assert.equal(count(), 1);
});

test("a new leader names the voters that have the former leader's entry, but not its own", () => {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const { theLeader: former, followers } = cluster;
  const { commit = 0 } = former.replica?.raft ?? {};
  former.execute(PUT);
  cluster.until(() => followers.every(({ replica }) => (replica?.raft.lastIndex ?? 0) > commit));
  former.kill();
  cluster.network.setFaults('append', { drop: 1, duplicate: 0 });
  cluster.until(() => followers.some(stallAt));

  // On a real link, a small probe passes and shows the leader how far the follower's log matches.
  const leader = followers.find(stallAt) as VirtualMember;
  const other = followers.find((one) => one !== leader) as VirtualMember;
  assert.equal(leader.replica?.raft.commit, commit);
  Object.assign(leader.replica?.raft.core.progress.get(other.id) ?? {}, { match: commit + 1 });
  assert.deepEqual(stallAt(leader)?.lacking, [String(other.id)]);
});
