/** A verdict closes every entrance of the member that differs [V4]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { putOf } from '@quorate/state-machine';
import type { Result } from '../../src/common/failure.js';
import { ELECTION_MS, type VirtualCluster, type VirtualMember } from '../virtual-cluster.js';
import { check, clusterOf, flip, lead, pair, restart } from './support.js';

const ALARM = { kind: 'alarm', alarm: 'corrupt', member: 7 } as const;

/**
 * Gets a verdict against `member`, which keeps running: a check stops nobody during the alarm, and the alarm ends
 * afterwards.
 */
function convict(cluster: VirtualCluster, member: VirtualMember): void {
  cluster.theLeader.ask({ ...ALARM, action: 'activate' });
  flip(member);
  assert.deepEqual(check(cluster).differing, [member.id]);
  cluster.until(() => cluster.leader !== undefined && cluster.leader !== member);
  cluster.theLeader.ask({ ...ALARM, action: 'deactivate' });
  cluster.catchUp();
}

function outcomeOf(cluster: VirtualCluster, begin: (done: (result: Result<unknown>) => void) => void): string {
  const outcomes: string[] = [];
  begin((result) => outcomes.push(result.ok ? 'ok' : result.message));
  cluster.until(() => outcomes.length > 0);
  return outcomes.join();
}

test('a watch gets no events during quarantine and resumes without a gap afterwards', () => {
  const cluster = clusterOf(3);
  const [bad] = pair(cluster);
  const seen: string[] = [];
  const watch = (startRevision: number): unknown =>
    bad.replica?.watches.watch(
      { key: 'key', rangeEnd: undefined, startRevision, previous: false, noPut: false, noDelete: false },
      {
        events: (events) => seen.push(...events.map(({ keyValue }) => `${startRevision} ${keyValue.modRevision}`)) > 0,
        compacted: () => assert.fail('compacted'),
      },
    );
  watch(0);
  let ends = 0;
  bad.replica?.quarantine.onBegin(() => ends++);
  convict(cluster, bad);
  watch(1);
  cluster.theLeader.put('other', '');
  flip(bad);
  cluster.theLeader.put('key', 'more');
  cluster.run(ELECTION_MS);
  assert.deepEqual([seen, ends], [[], 1]);
  assert.equal(check(cluster).result, 'equal');
  cluster.until(() => seen.length === 3);
  assert.deepEqual(seen.toSorted(), ['0 4', '1 2', '1 4']);
});

test('a pending read is rejected when the member is quarantined', () => {
  const cluster = clusterOf(3);
  const [bad] = pair(cluster);
  const { reads } = bad.replica ?? assert.fail('the member is up');
  const issue = reads.issue.bind(reads);
  reads.issue = () => {};
  const outcome = outcomeOf(cluster, (done) => {
    bad.replica?.read(done);
    convict(cluster, bad);
    reads.issue = issue;
  });
  assert.match(outcome, /differs from the majority/);
});

test('a pending write fails with an unknown outcome when the member is quarantined', () => {
  const cluster = clusterOf(3);
  const leader = cluster.theLeader;
  const [bad] = pair(cluster);
  const { raft, checks } = leader.replica ?? assert.fail('the leader is up');
  leader.ask({ ...ALARM, action: 'activate' });
  flip(bad);
  const { lastIndex } = raft;
  checks.request(() => {});
  // The check entry and the result are in the leader's log, and have not been applied by the member.
  cluster.until(() => raft.lastIndex === lastIndex + 2);
  leader.execute({ ...ALARM, action: 'deactivate' });
  const answer = bad.execute(putOf('key', Buffer.from('next'), { returnPrevious: true }));
  assert.equal(answer.result, undefined);
  cluster.until(() => answer.result !== undefined);
  const { result } = answer as { result?: Result<unknown> };
  assert.equal(result?.ok === false && result.outcome, 'unknown', inspect(result, { depth: 4 }));
});

test('a quarantined member still forwards consistency check requests and alarm requests', () => {
  const cluster = clusterOf(3);
  const [bad] = pair(cluster);
  convict(cluster, bad);
  restart(cluster, [bad]);
  cluster.catchUp();
  assert.equal(bad.ask({ ...ALARM, action: 'deactivate' }).kind, 'alarm');
  assert.equal(check(cluster, bad).result, 'equal');
});

test('a quarantined member does not take over leadership, even if the leader offers it', () => {
  const cluster = clusterOf(3);
  const [bad, sound] = pair(cluster);
  convict(cluster, bad);
  const transfer = (target: number): string =>
    outcomeOf(cluster, (done) => cluster.theLeader.replica?.administer({ kind: 'transfer', target }, done));
  assert.match(transfer(bad.id), /^cannot transfer leadership: the data of member \w+ differs/);
  const { term } = cluster.theLeader.replica?.raft ?? {};
  cluster.theLeader.replica?.raft.transferLeadership(bad.id);
  cluster.run(2 * ELECTION_MS);
  assert.equal(bad.replica?.raft.term, term);
  assert.deepEqual([transfer(0), cluster.theLeader], ['ok', sound]);
});

for (const position of [0, 1]) {
  test(`the healthy follower wins the election when follower ${position} is quarantined`, () => {
    const cluster = clusterOf(3);
    const bad = pair(cluster)[position] as VirtualMember;
    convict(cluster, bad);
    cluster.theLeader.kill();
    cluster.until(() => cluster.leader !== undefined || bad.replica?.raft.role === 'leader');
    assert.notEqual(bad.replica?.raft.role, 'leader');
  });
}

test('when the leader dies, a healthy member catches up from a quarantined member and is elected', () => {
  const cluster = clusterOf(3);
  const leader = cluster.theLeader;
  const [bad, sound] = pair(cluster);
  convict(cluster, bad);
  sound.kill();
  leader.put('late', '');
  leader.kill();
  sound.start();
  cluster.until(() => cluster.leader === sound, 12 * ELECTION_MS);
  assert.ok(sound.store.get('late'));
});

test("a member's state is no longer marked as suspect after it forces a new single-member cluster", () => {
  const cluster = clusterOf(2);
  const [chosen] = pair(cluster);
  flip(cluster.theLeader);
  check(cluster);
  cluster.catchUp();
  cluster.theLeader.kill();
  chosen.isForced = true;
  restart(cluster, [chosen]);
  chosen.ask({ ...ALARM, member: 0, action: 'deactivate' });
  assert.equal(chosen.replica?.quarantine.isStateSuspect, false);
});

test("a member's state stays marked as suspect until a check passes, even if the alarm is cleared", () => {
  const cluster = clusterOf(2);
  const [member] = pair(cluster);
  lead(cluster, member);
  flip(member);
  check(cluster);
  member.ask({ ...ALARM, member: 0, action: 'deactivate' });
  assert.equal(member.replica?.quarantine.isStateSuspect, true);
  flip(member);
  check(cluster);
  assert.equal(member.replica?.quarantine.isStateSuspect, false);
});
