/** Tests graceful shutdown: which member leads next, and stopping a whole cluster. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ELECTION_MS, HEARTBEAT_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

/** Starts a graceful shutdown with drain(). The returned `isOver` becomes true when draining has finished. */
function depart(member: VirtualMember): { isOver: boolean } {
  const departure = { isOver: false };
  member.replica?.drain(() => {
    departure.isOver = true;
  });
  return departure;
}

function highestTerm(cluster: VirtualCluster): number {
  return Math.max(...cluster.members.map(({ replica }) => replica?.raft.term ?? 0));
}

describe('graceful shutdown', () => {
  it('a stopping leader transfers leadership to another member immediately', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    const departure = depart(leader);
    const tookMs = cluster.until(() => departure.isOver);
    assert.ok(tookMs < 3 * HEARTBEAT_MS, `${tookMs} ms`);
    assert.notEqual(cluster.theLeader, leader);
    assert.equal(leader.replica?.raft.role, 'follower');
  });

  it('a stopping leader transfers leadership even if it was only just elected', () => {
    for (const ledMs of [0, 3, 20, 10 * ELECTION_MS]) {
      const cluster = new VirtualCluster(3);
      const [member] = cluster.followers as [VirtualMember];
      cluster.theLeader.replica?.administer({ kind: 'transfer', target: member.id }, () => {});
      cluster.until(() => member.replica?.raft.role === 'leader');
      cluster.run(ledMs);
      const departure = depart(member);
      cluster.until(() => departure.isOver);
      assert.equal(member.replica?.raft.role, 'follower', `after leading for ${ledMs} ms`);
    }
  });

  it('leadership is not passed around in a circle when all members stop in turn', () => {
    for (const pauseMs of [0, 5, 20, 40, 150]) {
      const cluster = new VirtualCluster(3);
      const before = highestTerm(cluster);
      const [second, third] = cluster.followers;
      const leaving = [cluster.theLeader, second, third].map((member) => {
        const departure = depart(member as VirtualMember);
        cluster.run(pauseMs);
        return departure;
      });
      const tookMs = cluster.until(() => leaving.every(({ isOver }) => isOver));
      assert.ok(tookMs < 3 * ELECTION_MS, `${tookMs} ms when they are stopped ${pauseMs} ms apart`);
      assert.ok(highestTerm(cluster) <= before + 2, `term ${highestTerm(cluster)} after ${before}`);
    }
  });

  it("a stopping leader waits for a stalled follower, so that the follower's pending write succeeds", () => {
    const cluster = new VirtualCluster(3);
    const [leader, stalled] = [cluster.theLeader, cluster.followers[0] as VirtualMember];
    stalled.pause();
    const write = stalled.execute({ kind: 'lease-grant', lease: 1n, ttlSeconds: 60, timeMs: 0 });
    leader.put('a', 'b');
    const departure = depart(leader);
    cluster.run(4 * ELECTION_MS);
    assert.deepEqual([leader.replica?.raft.role, departure.isOver], ['follower', false]);
    stalled.release();
    assert.ok(cluster.until(() => departure.isOver) < 3 * HEARTBEAT_MS);
    leader.kill();
    cluster.until(() => write.result !== undefined);
    assert.equal(write.result?.ok, true);
  });

  it('a stopping member does not start an election', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    depart(leader);
    cluster.until(() => leader.replica?.raft.role === 'follower');
    for (const member of cluster.members) if (member !== leader) member.pause();
    cluster.run(4 * ELECTION_MS);
    assert.equal(leader.replica?.raft.role, 'follower');
  });

  it('shutdown does not wait for a dead voter', () => {
    const cluster = new VirtualCluster(3);
    cluster.followers[0]?.kill();
    cluster.theLeader.put('a', 'b');
    const departure = depart(cluster.theLeader);
    assert.ok(cluster.until(() => departure.isOver) < 3 * HEARTBEAT_MS);
  });

  it('the leader tries a second follower if the first does not take over leadership', () => {
    const cluster = new VirtualCluster(3);
    const [leaving, staying] = cluster.followers as [VirtualMember, VirtualMember];
    const leader = cluster.theLeader;
    // Give the departing follower a longer log than the other follower, so that it is the leader's first choice of
    // successor.
    cluster.network.cut(leader.id, staying.id);
    leader.put('a', 'b');
    cluster.network.heal();
    depart(leaving);
    const departure = depart(leader);
    cluster.until(() => departure.isOver);
    cluster.until(() => cluster.leader === staying);
  });

  it('a pending read fails promptly if the stopping member has never had a leader', () => {
    const cluster = new VirtualCluster(3);
    const member = cluster.theLeader;
    for (const each of cluster.members) each.kill();
    member.start();
    cluster.until(() => member.replica !== undefined);
    const outcomes: string[] = [];
    member.replica?.read((result) => outcomes.push(result.ok ? 'ok' : result.code));
    const departure = depart(member);
    const tookMs = cluster.until(() => departure.isOver);
    assert.ok(tookMs < 2 * ELECTION_MS, `${tookMs} ms`);
    assert.deepEqual(outcomes, ['no-leader']);
  });

  it('a leader can stop even if all its followers are down', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    for (const follower of cluster.followers) follower.kill();
    const departure = depart(leader);
    const tookMs = cluster.until(() => departure.isOver);
    assert.ok(tookMs < 3 * ELECTION_MS, `${tookMs} ms`);
  });
});
