/**
 * Under load, the leader confirms reads by sending heartbeats only to the fastest followers, just enough for a quorum.
 * If their responses are late, it sends heartbeats to the other followers too.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ELECTION_MS, VirtualCluster } from '../virtual-cluster.js';

function quickCluster(size: number, isPeerSecure?: boolean): VirtualCluster {
  const cluster = new VirtualCluster(size, { isPeerSecure });
  cluster.network.setLatency(0.05, 0.1);
  cluster.run(ELECTION_MS);
  return cluster;
}

/** Sends `together` concurrent reads to the leader, and returns the milliseconds until all are answered. */
function read(cluster: VirtualCluster, together = 2): number {
  let done = 0;
  for (let left = together; left > 0; left--) {
    cluster.theLeader.replica?.read(({ ok }) => {
      if (ok) done += 1;
    });
  }
  return cluster.until(() => done === together);
}

/** Runs the given number of read rounds. Returns how many frames each follower received. */
function framesOf(t: TestContext, cluster: VirtualCluster, reads: number, together = 2): number[] {
  const spies = cluster.followers.map(({ replica }) => t.mock.method(replica ?? assert.fail(), 'frame'));
  for (let left = reads; left > 0; left--) read(cluster, together);
  return spies.map(({ mock }) => mock.callCount());
}

for (const size of [3, 5]) {
  test(`a read in a ${size}-member cluster contacts only half of the followers`, (t) => {
    const cluster = quickCluster(size);
    const reads = 3 * ELECTION_MS;
    const frames = framesOf(t, cluster, reads).reduce((sum, count) => sum + count);
    assert.ok(frames < 0.6 * (size - 1) * reads, `${frames}`);
    for (const { replica } of cluster.members) assert.equal(replica?.counters.leaderChanges, 1);
  });

  test(`a read in a ${size}-member cluster waits at most 3 ms for a stalled follower`, () => {
    const cluster = quickCluster(size);
    let longestMs = 0;
    for (const follower of [...cluster.followers, ...cluster.followers]) {
      for (let left = 4; left > 0; left--) read(cluster);
      follower.pause();
      for (let left = 4; left > 0; left--) longestMs = Math.max(longestMs, read(cluster));
      follower.release();
    }
    assert.equal(longestMs, 3);
  });
}

test('under light load, a read does not wait for a stalled follower', () => {
  const cluster = quickCluster(3);
  for (const follower of [...cluster.followers, ...cluster.followers]) {
    for (let left = 20; left > 0; left--) read(cluster, 1);
    follower.pause();
    for (let left = 4; left > 0; left--) assert.equal(read(cluster, 1), 1);
    follower.release();
  }
});

test('with peer TLS, a read contacts only one of two followers even under light load', (t) => {
  const reads = 1_000;
  const frames = framesOf(t, quickCluster(3, true), reads, 1).reduce((sum, count) => sum + count);
  assert.ok(frames < 1.2 * reads, `${frames}`);
});

test('a leader without a quorum serves no reads', () => {
  const cluster = quickCluster(3);
  for (let left = 5; left > 0; left--) read(cluster);
  for (const follower of cluster.followers) follower.pause();
  const answers: boolean[] = [];
  cluster.theLeader.replica?.read(({ ok }) => answers.push(ok));
  cluster.until(() => answers.length > 0);
  assert.deepEqual(answers, [false]);
});
