/** Membership requests always get a response, whatever happens to the leader. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { STABLE_MS } from '../../src/members/membership.js';
import type { AdminOperation } from '../../src/requests/admin.js';
import { TICK_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

/** Returns a cluster whose leader has just been cut off, along with that leader and one follower. */
function setUp(): { cluster: VirtualCluster; leader: VirtualMember; follower: VirtualMember } {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const leader = cluster.theLeader;
  const [follower] = cluster.followers;
  assert.ok(follower);
  cluster.network.partition([[leader.id]]);
  return { cluster, leader, follower };
}

/** Sends an admin request. The returned object receives the response when it arrives. */
function ask({ replica }: VirtualMember, operation: AdminOperation): { answer?: string } {
  const asked: { answer?: string } = {};
  replica?.administer(operation, (result) => {
    assert.equal(asked.answer, undefined, 'answered once');
    asked.answer = result.ok ? 'done' : `${result.code}/${result.outcome}`;
  });
  return asked;
}

const newcomer: AdminOperation = {
  kind: 'add',
  request: { name: 'n4', peerAddress: 'n4:1', clientAddress: '', instance: 'y', promoteWhenCaughtUp: false },
};

/** Sends four admin requests to the leader. None can be answered immediately, each for a different reason. */
function askAll(leader: VirtualMember, follower: VirtualMember): { answer?: string }[] {
  const proposed = ask(leader, newcomer);
  const waiting = ask(leader, { kind: 'remove', id: follower.id });
  const transfer = ask(leader, { kind: 'transfer', target: follower.id });
  const handedOver = ask(leader, { kind: 'remove', id: leader.id });
  return [proposed, waiting, transfer, handedOver];
}

const answersOf = (asked: readonly { answer?: string }[]): (string | undefined)[] => asked.map(({ answer }) => answer);

describe('membership requests', () => {
  it('a pending request fails when the leader loses its quorum and no new leader is elected', () => {
    const { cluster, leader, follower } = setUp();
    const asked = askAll(leader, follower);
    cluster.until(() => leader.replica?.raft.leader === 0);
    cluster.until(() => asked.every(({ answer }) => answer !== undefined));
    // The outcome of the leadership transfer is unknown: it may have succeeded while this member was cut off.
    assert.deepEqual(answersOf(asked), [
      'outcome-unknown/unknown',
      'configuration-refused/rejected',
      'timeout/unknown',
      'configuration-refused/rejected',
    ]);
  });

  it('a request is accepted 5 s after the voters connect, even if the leader is busy', () => {
    const cluster = new VirtualCluster(3);
    cluster.catchUp();
    const leader = cluster.theLeader;
    const remove = (): string | undefined => {
      const asked = ask(leader, { kind: 'remove', id: cluster.followers[0]?.id ?? 0, isStrict: true });
      cluster.until(() => asked.answer !== undefined);
      return asked.answer;
    };
    assert.equal(remove(), 'unhealthy/rejected');
    for (const endMs = cluster.nowMs + STABLE_MS; cluster.nowMs < endMs; ) {
      leader.pause();
      cluster.run(4 * TICK_MS);
      leader.release();
      cluster.run(1);
    }
    assert.equal(remove(), 'done');
  });

  it('a pending request fails when the member is shut down', () => {
    const { leader, follower } = setUp();
    const asked = askAll(leader, follower);
    leader.replica?.stop(() => {});
    assert.deepEqual(answersOf(asked), [
      'outcome-unknown/unknown',
      'stopped/rejected',
      'stopped/unknown',
      'stopped/rejected',
    ]);
  });

  it('a pending request fails when the member halts', () => {
    const { leader, follower } = setUp();
    const asked = askAll(leader, follower);
    const others = [1, 2, 3].filter((id) => id !== leader.id);
    assert.throws(() => others.forEach((id) => leader.replica?.refused(id, 'removed')), /halts/);
    assert.deepEqual(answersOf(asked), [
      'outcome-unknown/unknown',
      'stopped/rejected',
      'stopped/unknown',
      'stopped/rejected',
    ]);
  });

  for (const [missed, cause] of [
    [2, /^the transfer timed out, because member \d was still \d entries behind the leader$/],
    [0, /^the transfer timed out, because member \d did not take over$/],
  ] as const) {
    it(`a transfer that times out says whether its target lagged (${missed} missed writes)`, () => {
      const cluster = new VirtualCluster(3);
      cluster.catchUp();
      const [leader, [target]] = [cluster.theLeader, cluster.followers];
      assert.ok(target);
      const { raft } = target.replica ?? assert.fail('the follower is up');
      const step = raft.step.bind(raft);
      raft.step = (message) => void (['append', 'timeout-now'].includes(message.type) || step(message));
      for (let at = 0; at < missed; at += 1) leader.put('before', 'x');

      let message: string | undefined;
      leader.replica?.administer({ kind: 'transfer', target: target.id }, (result) => {
        message = result.ok ? 'done' : result.message;
      });
      // This write waits until Raft gives up, so it is no part of the lag.
      leader.put('after', 'x');
      cluster.until(() => message !== undefined);
      assert.match(message ?? '', cause);
    });
  }

  it('a graceful shutdown waits for a pending request', () => {
    const { cluster, leader, follower } = setUp();
    const asked = ask(leader, { kind: 'transfer', target: follower.id });
    let isDrained = false;
    leader.replica?.drain(() => {
      isDrained = true;
      assert.ok(asked.answer !== undefined);
    });
    cluster.until(() => isDrained);
  });

  it('a request made while there is no leader is handled by the next leader', () => {
    const { cluster, leader, follower } = setUp();
    ask(leader, { kind: 'remove', id: follower.id });
    const waiting = ask(leader, newcomer);
    cluster.until(() => leader.replica?.raft.leader === 0);
    assert.equal(waiting.answer, undefined);
    cluster.network.heal();
    cluster.until(() => waiting.answer !== undefined);
    assert.equal(waiting.answer, 'done');
    assert.notEqual(cluster.theLeader, leader);
  });
});

function oneWay(cutMs: number): { cluster: VirtualCluster; deaf: VirtualMember; sound: VirtualMember } {
  const cluster = new VirtualCluster(3);
  cluster.catchUp();
  const [deaf, sound] = cluster.followers as [VirtualMember, VirtualMember];
  cluster.network.cut(cluster.theLeader.id, deaf.id);
  cluster.run(cutMs);
  return { cluster, deaf, sound };
}

function answerTo(cluster: VirtualCluster, operation: AdminOperation): string | undefined {
  const asked = ask(cluster.theLeader, operation);
  cluster.until(() => asked.answer !== undefined);
  return asked.answer;
}

describe('one-way network partition', () => {
  it('[M3] a voter that cannot hear the leader does not count towards the quorum for a member removal', () => {
    for (const cutMs of [200, 500, 900, 1400, 3000]) {
      const { cluster, deaf, sound } = oneWay(cutMs);
      assert.equal(answerTo(cluster, { kind: 'remove', id: sound.id }), 'configuration-refused/rejected');
      assert.equal(answerTo(cluster, { kind: 'remove', id: deaf.id }), 'done');
    }
  });

  it('leadership cannot be transferred to a voter that cannot hear the leader', () => {
    const { cluster, deaf } = oneWay(200);
    assert.equal(answerTo(cluster, { kind: 'transfer', target: deaf.id }), 'configuration-refused/rejected');
    cluster.network.heal();
    assert.equal(answerTo(cluster, { kind: 'transfer', target: deaf.id }), 'done');
  });

  it('the leader counts no new acknowledgements from a voter that it cannot reach', () => {
    const { cluster, deaf, sound } = oneWay(200);
    const before = cluster.theLeader.replica?.acknowledgements;
    cluster.run(3000);
    const after = cluster.theLeader.replica?.acknowledgements;
    assert.equal(after?.[deaf.id], before?.[deaf.id]);
    assert.notEqual(after?.[sound.id], before?.[sound.id]);
  });
});

describe('member removal', () => {
  it('[M3] a removal is refused while another member is unresponsive, even if only for a moment', () => {
    for (const silentMs of [0, 50, 150, 400, 900]) {
      for (const isKilled of [true, false]) {
        const cluster = new VirtualCluster(3);
        cluster.catchUp();
        const [dead, alive] = cluster.followers as [VirtualMember, VirtualMember];
        if (isKilled) dead.kill();
        else dead.pause();
        cluster.run(silentMs);
        const asked = ask(cluster.theLeader, { kind: 'remove', id: alive.id });
        cluster.until(() => asked.answer !== undefined);
        assert.equal(asked.answer, 'configuration-refused/rejected', `${silentMs} ms, ${isKilled}`);
      }
    }
  });

  it('a removal completes quickly while the other members are up', () => {
    const cluster = new VirtualCluster(3);
    cluster.catchUp();
    const [follower] = cluster.followers as [VirtualMember];
    const asked = ask(cluster.theLeader, { kind: 'remove', id: follower.id });
    assert.ok(cluster.until(() => asked.answer !== undefined) < 200);
    assert.equal(asked.answer, 'done');
  });
});
