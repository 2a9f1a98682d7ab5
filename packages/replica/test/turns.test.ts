/** Tests that a member's main loop does not run for an input that creates no work. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryEndpoint } from '@quorate/transport/virtual';
import { HEARTBEAT_MS, VirtualCluster } from './virtual-cluster.js';

const HEARTBEATS = 50;

test('an idle member does no work except to send or respond to heartbeats', () => {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  cluster.run(10 * HEARTBEAT_MS);
  const before = cluster.members.map(({ turns }) => turns);
  cluster.run(HEARTBEATS * HEARTBEAT_MS);
  const taken = cluster.members.map(({ turns }, place) => turns - (before[place] ?? 0));
  for (const turns of taken) assert.ok(Math.abs(turns - HEARTBEATS) <= 2, `turns of each member: ${taken.join()}`);
});

test('a read made while there is no leader succeeds once a leader is elected', () => {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const [follower] = cluster.followers;
  assert.ok(follower?.replica);
  cluster.theLeader.kill();
  let isServed = false;
  cluster.until(() => follower.replica?.raft.leader === 0);
  follower.replica.read((result) => {
    isServed = result.ok;
  });
  cluster.until(() => isServed);
});

test('a read on a follower fails instead of hanging when the follower cannot reach the leader', () => {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const [follower] = cluster.followers;
  assert.ok(follower?.replica);
  const leader = cluster.theLeader;
  // Cut only the direction from the follower to the leader. The leader's heartbeats still arrive, over a separate
  // connection.
  cluster.network.cut(follower.id, leader.id);
  let code: string | undefined;
  follower.replica.read((result) => {
    code = result.ok ? 'served' : result.code;
  });
  cluster.until(() => code !== undefined);
  assert.equal(code, 'no-leader');
  assert.equal(follower.replica.raft.leader, leader.id);
});

test('a follower flushes its acknowledgement as soon as the log write completes', (t) => {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const replica = cluster.followers[0]?.replica ?? assert.fail();
  const flush = t.mock.method(MemoryEndpoint.prototype, 'flush');
  const append = replica.wal.append.bind(replica.wal);
  /** For each log write, the number of flush() calls made during its completion callback. */
  const flushes: number[] = [];
  replica.wal.append = (batch, done) =>
    append(batch, (error) => {
      const before = flush.mock.callCount();
      done(error);
      flushes.push(flush.mock.callCount() - before);
    });
  cluster.theLeader.put('a', '1');
  cluster.until(() => flushes.length > 0);
  assert.equal(flushes[0], 1);
});
