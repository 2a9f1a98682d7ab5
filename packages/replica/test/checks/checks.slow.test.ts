/** Members compare their states, in virtual time [V1] [V2] [V3] [V4]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { putOf } from '@quorate/state-machine';
import { StateHash } from '../../src/checks/state-hash.js';
import { restrictToConfig } from '../../src/members/check-record.js';
import { MemberList, type RecordedMember } from '../../src/members/member-list.js';
import { ReplicatedState } from '../../src/state/replicated-state.js';
import { ELECTION_MS } from '../virtual-cluster.js';
import { ask, check, clusterOf, flip, latest, lead, pair, restart } from './support.js';

/** Settings with which hashing takes several ticks. */
const SLOW = { limits: { snapshotSliceBytes: 2 } };

test('a consistency check requested by a follower passes and releases its resources', () => {
  const cluster = clusterOf(3);
  const status = check(cluster, pair(cluster)[0]);
  assert.deepEqual([status.result, status.revision, status.equalDateMs], ['equal', 2, status.dateMs]);
  assert.equal(new Set(status.members.map(({ hash }) => hash)).size, 1);
  assert.ok(check(cluster).index > status.index);
  cluster.catchUp();
  for (const { replica, store } of cluster.members) {
    assert.deepEqual([replica?.checks.totals.equal, store.viewCount], [2, 0]);
  }
});

test('a consistency check hashes the state incrementally while writes continue', () => {
  const cluster = clusterOf(3, { limits: { snapshotSliceBytes: 256 } });
  const leader = cluster.theLeader;
  const write = (n: number): unknown => leader.execute(putOf(`k${n % 200}`, Buffer.alloc(200, n)));
  for (let n = 0; n < 200; n++) write(n);
  const answer = ask(leader);
  let writes = 0;
  for (; answer.result === undefined; writes++) {
    write(writes + 7);
    if (writes === 30) leader.execute({ kind: 'compact', revision: leader.store.revision });
    cluster.run(10);
  }
  assert.equal(answer.result.ok && answer.result.value.result, 'equal');
  assert.ok(writes > 50, `the check took ${writes} writes`);
});

test('a consistency check finishes sooner on members that hash faster', (t) => {
  let sliceMs = 0;
  let hashedMs = 0;
  const durationWith = (milliseconds: number): number => {
    sliceMs = milliseconds;
    const cluster = clusterOf(3, { limits: { snapshotSliceBytes: 256 } });
    cluster.theLeader.execute(putOf('large', Buffer.alloc(50_000)));
    cluster.catchUp();
    for (const { clock } of cluster.members) clock.nowMs = () => cluster.nowMs + hashedMs;
    const begunMs = cluster.nowMs;
    assert.equal(check(cluster).result, 'equal');
    return cluster.nowMs - begunMs;
  };
  const step = Reflect.get(StateHash.prototype, 'step');
  t.mock.method(StateHash.prototype, 'step', function (this: StateHash, bytes: number) {
    hashedMs += sliceMs;
    step.call(this, bytes);
  });
  const [quick, usual, slow] = [durationWith(0.25), durationWith(2), durationWith(4)];
  assert.ok(quick < usual / 2 && slow < 1.2 * usual, `${quick}, ${usual} and ${slow} ms`);
});

test('a consistency check reports "not-checked" when a member is down', () => {
  const cluster = clusterOf(3);
  const { dateMs } = check(cluster);
  const [down] = pair(cluster);
  down.kill();
  const { result, equalDateMs, members } = check(cluster);
  assert.deepEqual([result, equalDateMs], ['not-checked', dateMs]);
  assert.deepEqual(
    members.filter((one) => one.result !== 'equal').map(({ id }) => id),
    [down.id],
  );
});

test('a single-member cluster skips the check and writes no log entry', () => {
  const cluster = clusterOf(1, { checkIntervalMs: 1_000 });
  const { lastIndex } = cluster.theLeader.replica?.raft ?? {};
  assert.equal(check(cluster).result, 'not-checked');
  cluster.run(3_000);
  assert.equal(cluster.theLeader.replica?.raft.lastIndex, lastIndex);
});

test('a diverged follower halts, and halts again when it is restarted', () => {
  const cluster = clusterOf(3);
  const [bad] = pair(cluster);
  flip(bad);
  const { result, differing, stopped } = check(cluster);
  assert.deepEqual([result, differing, stopped], ['different', [bad.id], bad.id]);
  cluster.until(() => bad.replica === undefined);
  bad.start();
  cluster.until(() => cluster.halts.length === 2);
  assert.deepEqual(cluster.halts, [`${bad.id} corrupt`, `${bad.id} corrupt`]);
  assert.equal(cluster.theLeader.put('key', 'more').kind, 'put');
});

test('a diverged leader transfers leadership before it halts', () => {
  const cluster = clusterOf(3);
  const bad = cluster.theLeader;
  flip(bad);
  assert.equal(check(cluster).stopped, bad.id);
  assert.ok(cluster.until(() => cluster.leader !== undefined && cluster.leader !== bad) < 200);
  cluster.until(() => cluster.halts.length > 0);
  assert.deepEqual(cluster.halts, [`${bad.id} corrupt`]);
});

test('when two of five members diverge, the second halts only after the first is removed', () => {
  const cluster = clusterOf(5);
  const [first, second] = pair(cluster);
  flip(first, 1);
  flip(second, 2);
  assert.deepEqual(check(cluster).differing, [first.id, second.id]);
  assert.equal(check(cluster).stopped, first.id);
  assert.deepEqual(cluster.halts, [`${first.id} corrupt`]);
  const { result } = second.execute(putOf('key', Buffer.from('v')));
  assert.equal(result?.ok === false && result.code, 'no-leader');
  cluster.theLeader.replica?.administer({ kind: 'remove', id: first.id }, () => {});
  cluster.until(() => cluster.halts.length === 2);
  assert.equal(cluster.halts[1], `${second.id} corrupt`);
});

test('a diverged member does not halt while another diverged member is still being replaced', () => {
  const cluster = clusterOf(5);
  const [first, second] = pair(cluster);
  const leader = cluster.theLeader.replica ?? assert.fail('the leader is up');
  flip(first, 1);
  flip(second, 2);
  check(cluster);
  cluster.run(4 * ELECTION_MS);
  leader.administer({ kind: 'replace', id: first.id, instance: 'a'.repeat(32) }, () => {});
  cluster.until(() => leader.state.config.learners.length === 1 && leader.state.config.votersOutgoing.length === 0);
  // Such a check precedes the successor's snapshot.
  const { differing, stopped } = check(cluster);
  assert.deepEqual([differing, stopped], [[second.id], undefined]);
  leader.administer({ kind: 'remove', id: leader.state.config.learners[0] ?? 0 }, () => {});
  cluster.until(() => cluster.halts.includes(`${second.id} corrupt`));
});

test('a diverged member that was down during a check halts after it restarts, even under a new leader', () => {
  const cluster = clusterOf(5);
  const [first, second] = pair(cluster);
  const [, , next = assert.fail('there are four followers')] = cluster.followers;
  flip(first, 1);
  flip(second, 2);
  check(cluster);
  second.kill();
  cluster.run(4 * ELECTION_MS);
  cluster.theLeader.replica?.administer({ kind: 'remove', id: first.id }, () => {});
  cluster.run(ELECTION_MS);
  const { differing, stopped } = check(cluster);
  assert.deepEqual([differing, stopped], [[second.id], undefined]);
  lead(cluster, next);
  second.onStart = () => flip(second, 2);
  second.start();
  cluster.until(() => cluster.halts.includes(`${second.id} corrupt`));
});

test('a diverged leader never sends a snapshot to a lagging follower', () => {
  const cluster = clusterOf(3, { limits: { logMemoryStepBytes: 64 } });
  const bad = cluster.theLeader;
  const [lagging, other] = pair(cluster);
  // The alarm keeps the differing member running.
  bad.ask({ kind: 'alarm', action: 'activate', alarm: 'corrupt', member: other.id });
  flip(bad);
  assert.deepEqual(check(cluster).differing, [bad.id]);
  cluster.until(() => cluster.leader !== undefined && cluster.leader !== bad);
  const sound = cluster.theLeader;
  const behind = sound === lagging ? other : lagging;
  behind.kill();
  for (let n = 0; n < 400; n++) sound.put('refused', 'x'.repeat(100));
  cluster.run(1_000);
  sound.kill();
  behind.start();
  cluster.until(() => bad.replica?.raft.role === 'leader');
  cluster.run(5_000);
  assert.equal(behind.replica?.snapshots.exchangedWith(bad.id).received, 0);
  sound.start();
  cluster.until(() => behind.replica?.snapshots.exchangedWith(sound.id).received === 1);
});

test('a check raises the CORRUPT alarm and halts no member when all three members disagree', () => {
  const cluster = clusterOf(3);
  const [one, other] = pair(cluster);
  flip(one, 1);
  flip(other, 2);
  const { result, differing, stopped } = check(cluster);
  assert.deepEqual([result, differing, stopped], ['different', [], undefined]);
  assert.deepEqual(cluster.theLeader.store.alarms(), [{ member: 0, alarm: 'corrupt' }]);
  assert.deepEqual(cluster.theLeader.put('key', 'more'), { kind: 'error', code: 'corrupt' });
  // A restart reads the undamaged files. The majority that this gives names the other member, but stops nobody during
  // the alarm.
  restart(cluster, [one]);
  const second = check(cluster);
  assert.deepEqual([second.differing, second.stopped], [[other.id], undefined]);
  restart(cluster, [other]);
  assert.equal(check(cluster).result, 'equal');
  assert.equal(other.replica && cluster.theLeader.put('key', 'more').kind, 'put');
  assert.deepEqual(cluster.halts, []);
});

test('a check that is interrupted by a restart of all members produces no result', () => {
  const cluster = clusterOf(3, SLOW);
  const [bad] = pair(cluster);
  flip(bad);
  ask(cluster.theLeader);
  cluster.until(() => cluster.theLeader.store.viewCount > 0);
  restart(cluster, cluster.members);
  cluster.run(10_000);
  assert.deepEqual([latest(cluster), cluster.halts], [undefined, []]);
});

test('a check request survives a leader change', () => {
  const cluster = clusterOf(3, SLOW);
  const leader = cluster.theLeader;
  const answer = ask(pair(cluster)[0]);
  cluster.until(() => leader.store.viewCount > 0);
  restart(cluster, [leader]);
  cluster.until(() => answer.result !== undefined);
  assert.equal(answer.result?.ok && answer.result.value.result, 'equal');
});

test('a check still passes when a member restarts while hashing its state', () => {
  const cluster = clusterOf(3, SLOW);
  const [member] = pair(cluster);
  const answer = ask(cluster.theLeader);
  cluster.until(() => member.store.viewCount > 0);
  // A clean stop writes the commit index, so the next start replays the entry without hashing.
  let isClosed = false;
  member.driver?.stop(() => {
    isClosed = true;
  });
  cluster.until(() => isClosed);
  restart(cluster, [member]);
  cluster.until(() => answer.result !== undefined);
  assert.equal(answer.result?.ok && answer.result.value.result, 'equal');
});

test('periodic checks stay on schedule even if all members restart more often than the interval', () => {
  const cluster = clusterOf(3, { checkIntervalMs: 10_000 });
  cluster.until(() => latest(cluster) !== undefined);
  const dates = new Set<number | undefined>();
  for (let round = 0; round < 9; round++) {
    cluster.run(3_000);
    dates.add(latest(cluster)?.equalDateMs);
    restart(cluster, cluster.members);
  }
  const [first = 0, second = 0, third = 0, ...more] = dates;
  assert.deepEqual(more, []);
  for (const gapMs of [second - first, third - second]) assert.ok(gapMs >= 10_000 && gapMs < 12_000, `${gapMs} ms`);
});

test('the `checkAtStart` option triggers a consistency check at startup', () => {
  const cluster = clusterOf(3);
  const [member] = pair(cluster);
  member.settings = { ...member.settings, checkAtStart: true };
  restart(cluster, [member]);
  cluster.until(() => latest(cluster)?.result === 'equal', 5_000);
});

const MEMBER: RecordedMember = {
  id: 1,
  name: 'a',
  peerAddress: 'a:1',
  clientAddress: '',
  instance: '',
  promoteWhenCaughtUp: false,
};

function hashOf(memberList: MemberList): number | undefined {
  const hash = new StateHash(nodePlatform, new ReplicatedState(nodePlatform, undefined, memberList));
  while (hash.isRunning) hash.step(64);
  return hash.hash;
}

test('the state hash includes the member list, except for fields that vary between releases', () => {
  const expected = hashOf(MemberList.of([MEMBER]));
  assert.notEqual(hashOf(MemberList.of([{ ...MEMBER, peerAddress: 'a:3' }])), expected);
  const reordered = Object.fromEntries(Object.entries(MEMBER).toReversed()) as RecordedMember;
  const memberList = MemberList.of([reordered]);
  memberList.applyPublication({ id: 0, firstVoters: [{ id: 1 }] });
  assert.equal(hashOf(memberList), expected);
});

test('a diverged member is no longer marked as diverged after it forces a new cluster', () => {
  const check = { result: 'different', index: 5, revision: 2, dateMs: 0, members: [], clusterVersion: 6 } as const;
  const config = { ...new ReplicatedState(nodePlatform).config, voters: [3] };
  const { differing, stopped } = restrictToConfig({ ...check, differing: [3], stopped: 3 }, config, (id) => id === 3);
  assert.deepEqual([differing, stopped], [[], undefined]);
});
