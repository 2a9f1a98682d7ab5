/** Tests when a leader reports a follower that stores nothing, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

interface Scene {
  readonly cluster: VirtualCluster;
  readonly follower: VirtualMember;
  readonly stuck: () => readonly string[] | undefined;
  /** Runs the cluster for 7 s, after which the transport gives up a silent connection. */
  readonly loseConnection: () => void;
}

/** A cluster with a follower that has missed a write, and gets heartbeats but no entries. */
function withFollowerBehind(): Scene {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  const follower = cluster.followers[0] as VirtualMember;
  follower.kill();
  leader.put('a', 'b');
  cluster.run(2_000);
  cluster.network.setFaults('append', { drop: 1, duplicate: 0 });
  follower.start();

  const loseConnection = (): void => {
    cluster.run(7_000);
    leader.replica?.unreachable(follower.id);
  };
  return { cluster, follower, stuck: () => leader.replica?.stuckFollowers.names, loseConnection };
}

test('a follower whose connections keep failing is reported until it stores an entry', () => {
  const { cluster, follower, stuck, loseConnection } = withFollowerBehind();
  loseConnection();
  assert.deepEqual(stuck(), []);
  loseConnection();
  assert.deepEqual(stuck(), [`n${follower.id}`]);

  cluster.network.setFaults('append', { drop: 0, duplicate: 0 });
  cluster.until(() => stuck()?.length === 0, 2_000);
});

test('a follower that takes minutes to catch up is not reported, even if one connection fails', () => {
  const { cluster, stuck, loseConnection } = withFollowerBehind();
  loseConnection();
  for (let second = 0; second < 120; second += 1) {
    cluster.run(1_000);
    assert.deepEqual(stuck(), []);
  }
});

test('a follower that is down or restarts is not reported', () => {
  const { follower, stuck, loseConnection } = withFollowerBehind();
  for (let restart = 0; restart < 3; restart += 1) {
    follower.kill();
    for (let failure = 0; failure < 2; failure += 1) loseConnection();
    assert.deepEqual(stuck(), []);
    follower.start();
    loseConnection();
    assert.deepEqual(stuck(), []);
  }
});

test('a failover and a rolling restart under writes report nothing', (t) => {
  const cluster = new VirtualCluster(3);
  const event = t.mock.method(cluster.trace, 'event');
  for (const member of [cluster.theLeader, ...cluster.members]) {
    member.kill();
    for (let step = 0; step < 10; step += 1) {
      cluster.run(3_000);
      cluster.theLeader.put('a', 'b');
    }
    member.start();
    cluster.catchUp();
  }
  const names = new Set(event.mock.calls.map((call) => call.arguments[0]));
  assert.deepEqual(
    (['role', 'follower-stuck', 'commit-stalled'] as const).filter((name) => names.has(name)),
    ['role'],
  );
});

test('[M3] a healthy voter cannot be removed until the other one stores entries again', () => {
  const { cluster, follower } = withFollowerBehind();
  const healthy = cluster.followers.find((one) => one !== follower) as VirtualMember;
  const remove = (): string => {
    let outcome = '';
    cluster.theLeader.replica?.administer({ kind: 'remove', id: healthy.id }, (result) => {
      outcome = result.ok ? 'removed' : result.message;
    });
    cluster.until(() => outcome !== '', 10_000);
    return outcome;
  };
  cluster.run(7_000);
  assert.match(remove(), /only 1 of the 2 voters that would remain are up to date/);
  cluster.network.setFaults('append', { drop: 0, duplicate: 0 });
  cluster.catchUp();
  assert.equal(remove(), 'removed');
});
