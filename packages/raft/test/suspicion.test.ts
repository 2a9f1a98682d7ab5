/**
 * Elections before the timeout, after a sign that the leader's process is gone. The tests tick far less than an
 * election timeout.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONFIG, type MemberId } from '../src/index.js';
import { suspectLeader } from '../src/internal.js';
import { RaftCluster } from '../src/testing/index.js';

const ELECTION_TICKS = 10;

/** Member 1 leads in term 2, and has sent a heartbeat. */
function led(voters: readonly MemberId[], learners: readonly MemberId[] = []): RaftCluster {
  const members = [...voters, ...learners];
  const cluster = new RaftCluster({ config: { ...EMPTY_CONFIG, voters, learners }, members, settings: {} });
  cluster.member(1).run((raft) => raft.campaign());
  cluster.runUntilIdle();
  tick(cluster, 1);
  return cluster;
}

function tick(cluster: RaftCluster, ...ids: MemberId[]): void {
  for (const id of ids) cluster.member(id).run((raft) => raft.tick());
  cluster.runUntilIdle();
}

/** Gives the members their signs at the same moment. */
function sign(cluster: RaftCluster, ids: readonly MemberId[], delayTicks = 0): void {
  for (const id of ids) cluster.member(id).run((raft) => suspectLeader(raft.core, 1, delayTicks));
  cluster.runUntilIdle();
}

/** The term and leader of each member, as `term:leader`. */
function views(cluster: RaftCluster): string {
  return cluster.up.map(({ raft }) => `${raft.term}:${raft.leader}`).join(' ');
}

test('the follower with the lowest id is elected immediately when a leader crash is suspected', () => {
  for (const signs of [[[2, 3]], [[3, 2]], [[2], [3]], [[3], [2]]]) {
    const cluster = led([1, 2, 3]);
    cluster.isolate(1);
    for (const ids of signs) sign(cluster, ids);
    assert.equal(views(cluster), '2:1 3:2 3:2', JSON.stringify(signs));
  }
});

test('a five-voter cluster elects a new leader as soon as three voters suspect a leader crash', () => {
  const together = led([1, 2, 3, 4, 5]);
  together.isolate(1);
  sign(together, [5, 4, 3, 2]);
  assert.equal(views(together), '2:1 3:2 3:2 3:2 3:2');
  const apart = led([1, 2, 3, 4, 5]);
  apart.isolate(1);
  for (const id of [5, 3]) sign(apart, [id]);
  assert.equal(views(apart), '2:1 2:1 2:1 2:1 2:1');
  sign(apart, [4]);
  assert.equal(views(apart), '2:1 3:3 3:3 3:3 3:3');
});

test('after a leader crash, a member with a longer log is elected over a member with a lower id', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut(1, 2);
  cluster.member(1).run((raft) => raft.propose(Uint8Array.of(1)));
  cluster.runUntilIdle();
  cluster.isolate(1);
  for (const id of [3, 2]) sign(cluster, [id]);
  assert.equal(views(cluster), '2:1 3:3 3:3');
});

test('a member that delays its campaign lets an equally up-to-date peer win the election', () => {
  const cluster = led([1, 2, 3]);
  cluster.isolate(1);
  sign(cluster, [2], 1);
  tick(cluster, 2);
  sign(cluster, [3]);
  assert.equal(views(cluster), '2:1 3:3 3:3');
});

test('a follower that suspects a leader crash resends a lost pre-vote request on the next tick', () => {
  const cluster = led([1, 2, 3]);
  for (const id of [1, 2]) cluster.isolate(id);
  sign(cluster, [2, 3]);
  cluster.heal();
  cluster.isolate(1);
  tick(cluster, 2);
  assert.equal(views(cluster), '2:1 3:2 3:2');
});

test('an unresponsive candidate does not prevent another member from being elected', () => {
  const cluster = led([1, 2, 3, 4, 5]);
  cluster.isolate(1);
  sign(cluster, [2, 3]);
  cluster.isolate(2);
  sign(cluster, [4], ELECTION_TICKS);
  sign(cluster, [5], ELECTION_TICKS);
  for (let ticks = 0; ticks < 3; ticks++) tick(cluster, 3);
  assert.equal(views(cluster), '2:1 2:1 3:3 3:3 3:3');
});

test('a learner that suspects a leader crash has no effect on the election', () => {
  const cluster = led([1, 3, 4], [2]);
  cluster.isolate(1);
  sign(cluster, [2, 3]);
  assert.equal(views(cluster), '2:1 2:1 2:1 2:1');
  sign(cluster, [4]);
  assert.equal(views(cluster), '2:1 3:3 3:3 3:3');
});

test('wrongly suspecting a leader crash does not change the term, the vote or the leader', () => {
  const cluster = led([1, 2, 3]);
  for (const id of [2, 3, 2]) {
    sign(cluster, [id]);
    tick(cluster, id);
    assert.equal(views(cluster), '2:1 2:1 2:1');
    assert.equal(cluster.member(id).raft.status().vote, 1);
    tick(cluster, 1);
  }
});

test("suspecting a leader crash does not delay a follower's regular election timeout", () => {
  const cluster = led([1, 2, 3]);
  cluster.isolate(2);
  const { raft } = cluster.member(2);
  tick(cluster, 2);
  sign(cluster, [2]);
  for (let ticks = 1; ticks < ELECTION_TICKS; ticks++) tick(cluster, 2);
  assert.equal(raft.core.suspicion, undefined);
  for (let ticks = 1; ticks < ELECTION_TICKS; ticks++) tick(cluster, 2);
  assert.equal(raft.role, 'pre-candidate');
});

test('reads that were pending on a failed leader do not delay the next election', () => {
  const cluster = new RaftCluster({ config: { ...EMPTY_CONFIG, voters: [1, 2, 3] }, members: [1, 2, 3], settings: {} });
  cluster.member(1).run((raft) => raft.campaign());
  cluster.runUntilIdle();
  for (const id of [2, 3]) cluster.cut(id, 1);
  cluster.read(1, 1);
  cluster.runUntilIdle();
  tick(cluster, 1);
  cluster.isolate(1);
  sign(cluster, [2, 3]);
  assert.equal(views(cluster), '2:1 3:2 3:2');
});
