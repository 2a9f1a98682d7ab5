/** Tests that leases in a cluster expire when their TTL has passed and never earlier, even if the leader changes. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ReplicaExecutor } from '@quorate/member/internal';
import { type LeaseId, putOf, renewalSlackMs } from '@quorate/state-machine';
import { TIME_CHECKPOINT_MS } from '../../src/common/limits.js';
import { ELECTION_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const LEASE: LeaseId = 77n;
/**
 * PROMPT_MS is how long a lease may outlive its deadline: one tick plus one round trip. After a leader change, leases
 * get an extra grace period, and the limit is LATE_MS instead.
 */
const PROMPT_MS = 100;
const LATE_MS = 2 * ELECTION_MS + PROMPT_MS;

function isThere(member: VirtualMember): boolean {
  return member.store.lease(LEASE) !== undefined;
}

/** Renews the lease at the current leader, and asserts that the renewal succeeds. */
function renew(cluster: VirtualCluster): void {
  assert.equal(cluster.theLeader.ask({ kind: 'lease-renew', lease: LEASE, timeMs: 0 }).kind, 'lease');
}

function expiredTotal(cluster: VirtualCluster): number {
  return Math.max(...cluster.members.map(({ replica }) => replica?.counters.leasesExpired ?? 0));
}

describe('leases', () => {
  it('a lease expires on time and deletes its keys in one revision on all members', () => {
    const cluster = new VirtualCluster(3);
    const [follower] = cluster.followers as [VirtualMember];
    const grantedMs = cluster.nowMs;
    follower.grant(LEASE, 5);
    for (const key of ['c', 'a', 'b']) follower.put(key, 'x', LEASE);
    follower.put('d', 'stays');
    cluster.until(() => !isThere(follower));
    const lastedMs = cluster.nowMs - grantedMs;
    assert.ok(lastedMs >= 5_000 && lastedMs <= 5_000 + PROMPT_MS, `lasted ${lastedMs} ms`);
    cluster.catchUp();
    for (const { store } of cluster.members) {
      assert.deepEqual([store.revision, store.keyCount, store.leaseCount], [6, 1, 0]);
      assert.deepEqual(store.hash(), follower.store.hash());
    }
  });

  it('a lease stays alive while it is renewed through any member', () => {
    const cluster = new VirtualCluster(3);
    cluster.theLeader.grant(LEASE, 2);
    for (let n = 0; n < 10; n++) {
      cluster.run(1_500);
      const member = cluster.members[n % 3] as VirtualMember;
      assert.equal(member.ask({ kind: 'lease-renew', lease: LEASE, timeMs: 0 }).kind, 'lease');
    }
    const renewedMs = cluster.nowMs;
    cluster.until(() => !isThere(cluster.theLeader));
    const lastedMs = cluster.nowMs - renewedMs - renewalSlackMs(2);
    assert.ok(lastedMs >= 2_000 && lastedMs <= 2_000 + PROMPT_MS, `lasted ${lastedMs} ms and the slack`);
    const refusal = cluster.theLeader.ask({ kind: 'lease-renew', lease: LEASE, timeMs: 0 });
    assert.deepEqual(refusal, { kind: 'error', code: 'lease-not-found' });
  });

  it('a new leader never reports a revoked lease as alive', () => {
    let unaware = 0;
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new VirtualCluster(3, {}, seed);
      const former = cluster.theLeader;
      former.grant(LEASE, 9);
      cluster.catchUp();
      const executors = cluster.members.map(({ id, replica }) => {
        assert.ok(replica !== undefined);
        const options = { clusterId: 1, memberId: id, quotaBytes: -1, faulted: assert.ifError };
        return new ReplicaExecutor(replica, options);
      });
      const asked = former.execute({ kind: 'lease-revoke', lease: LEASE });
      former.replica?.administer({ kind: 'transfer', target: 0 }, () => {});
      cluster.until(() => {
        for (const [index, member] of cluster.members.entries()) {
          if (asked.result === undefined || !isThere(member)) continue;
          assert.equal(executors[index]?.isCurrentLeader(), false);
          if (member.replica?.raft.role === 'leader') unaware += 1;
        }
        return cluster.members.some((member, index) => member !== former && executors[index]?.isCurrentLeader());
      });
    }
    assert.ok(unaware > 0, 'no new leader still had the lease');
  });

  it('each renewal is counted in the metrics of exactly one member', () => {
    const cluster = new VirtualCluster(3);
    cluster.theLeader.grant(LEASE, 9);
    for (const member of cluster.members) member.ask({ kind: 'lease-renew', lease: LEASE, timeMs: 0 });
    cluster.catchUp();
    const renewed = cluster.members.map(({ replica }) => replica?.counters.leasesRenewed ?? 0);
    assert.deepEqual(
      renewed.toSorted((a, b) => a - b),
      [0, 0, 3],
    );
  });

  it('a lease survives leader changes without its TTL being reset', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new VirtualCluster(5, {}, seed);
      const grantedMs = cluster.nowMs;
      cluster.theLeader.grant(LEASE, 12);
      for (const change of ['kill', 'transfer', 'kill', 'transfer']) {
        cluster.run(2_000);
        const leader = cluster.theLeader;
        if (change === 'kill') leader.kill();
        else leader.replica?.administer({ kind: 'transfer', target: 0 }, () => {});
        cluster.until(() => cluster.leader !== undefined && cluster.leader !== leader);
      }
      cluster.until(() => !isThere(cluster.theLeader));
      const lastedMs = cluster.nowMs - grantedMs;
      assert.ok(lastedMs >= 12_000 && lastedMs <= 12_000 + LATE_MS, `lasted ${lastedMs} ms with seed ${seed}`);
    }
  });

  it("a leader that has just restarted delays a lease's expiry by at most one checkpoint interval", () => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new VirtualCluster(3, {}, seed);
      const grantedMs = cluster.nowMs;
      cluster.theLeader.grant(LEASE, 20);
      cluster.run(12_000);
      for (const member of cluster.followers) {
        member.kill();
        member.start();
      }
      cluster.run(200);
      cluster.theLeader.kill();
      cluster.until(() => cluster.leader !== undefined);
      cluster.until(() => !isThere(cluster.theLeader));
      const lastedMs = cluster.nowMs - grantedMs;
      assert.ok(
        lastedMs >= 20_000 && lastedMs <= 20_000 + TIME_CHECKPOINT_MS + LATE_MS,
        `lasted ${lastedMs} ms, seed ${seed}`,
      );
    }
  });

  it('a lease gets its full TTL when it is renewed during a leader change', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const cluster = new VirtualCluster(3, {}, seed);
      cluster.theLeader.grant(LEASE, 3);
      cluster.run(1_000);
      const leader = cluster.theLeader;
      const [follower] = cluster.followers as [VirtualMember];
      const renewedMs = cluster.nowMs;
      const answer = follower.execute({ kind: 'lease-renew', lease: LEASE, timeMs: 0 });
      cluster.run(seed);
      leader.kill();
      cluster.until(() => cluster.leader !== undefined && !isThere(cluster.leader));
      const isRenewed = answer.result?.ok === true && answer.result.value.kind === 'lease';
      if (isRenewed) {
        assert.ok(cluster.nowMs - renewedMs >= 3_000, `lasted ${cluster.nowMs - renewedMs} ms, seed ${seed}`);
      }
    }
  });

  it('a leader that was deposed while paused does not expire leases', () => {
    const cluster = new VirtualCluster(3);
    const former = cluster.theLeader;
    former.grant(LEASE, 5);
    former.put('key', 'x', LEASE);
    former.pause();
    cluster.until(() => cluster.leader !== undefined && cluster.leader !== former);
    const successor = cluster.members.find((member) => member !== former && member.replica?.raft.role === 'leader');
    for (let n = 0; n < 10; n++) {
      assert.equal(successor?.ask({ kind: 'lease-renew', lease: LEASE, timeMs: 0 }).kind, 'lease');
      cluster.run(2_000);
    }
    former.release();
    cluster.run(1_000);
    renew(cluster);
    cluster.run(3_000);
    assert.ok(cluster.members.every(isThere));
    assert.equal(expiredTotal(cluster), 0);
  });

  it('[L2] a lease is kept alive by a renewal that arrives during a long pause of the leader', () => {
    for (const stillMs of [4_000, 60_000]) {
      const cluster = new VirtualCluster(1);
      const [member] = cluster.members as [VirtualMember];
      member.grant(LEASE, 3);
      cluster.run(2_000);
      member.pause();
      cluster.run(stillMs / 2);
      const answer = member.execute({ kind: 'lease-renew', lease: LEASE, timeMs: 0 });
      cluster.run(stillMs / 2);
      member.release();
      cluster.run(ELECTION_MS);
      assert.equal(answer.result?.ok === true && answer.result.value.kind, 'lease');
      cluster.run(2_000);
      assert.ok(isThere(member));
      const endedMs = cluster.until(() => !isThere(member));
      assert.ok(endedMs <= 1_000 + LATE_MS);
    }
  });

  it('a lease keeps roughly its remaining TTL across a full cluster restart', () => {
    const cluster = new VirtualCluster(3);
    cluster.theLeader.grant(LEASE, 60);
    cluster.run(40_000);
    for (const member of cluster.members) member.kill();
    cluster.run(100_000);
    for (const member of cluster.members) member.start();
    cluster.until(() => cluster.leader !== undefined);
    const leftMs = cluster.until(() => !isThere(cluster.theLeader));
    assert.ok(leftMs >= 19_000 && leftMs <= 20_000 + TIME_CHECKPOINT_MS + LATE_MS, `had ${leftMs} ms left`);
  });

  it('an idle leader periodically records the time in the log while a lease exists', () => {
    const cluster = new VirtualCluster(1);
    const [member] = cluster.members as [VirtualMember];
    const before = member.replica?.state.appliedIndex ?? 0;
    cluster.run(60_000);
    assert.equal(member.replica?.state.appliedIndex, before);
    member.grant(LEASE, 60);
    cluster.run(30_000);
    const marks = (member.replica?.state.appliedIndex ?? 0) - before - 1;
    assert.ok(marks >= 5 && marks <= 6, `${marks} marks`);
  });
});

describe('mass lease expiry', () => {
  it('expired leases are removed quickly without blocking writes', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    // The latency is the mean of the random default, with which the order of any two messages would shift the total.
    cluster.network.setLatency(3, 3);
    const LEASES = 10_000;
    for (let n = 1; n <= LEASES; n++) {
      leader.execute({ kind: 'lease-grant', lease: BigInt(n), ttlSeconds: 5, timeMs: 0 });
      leader.execute(putOf(`key${n}`, Buffer.alloc(1), { lease: BigInt(n) }));
    }
    cluster.until(() => leader.store.leaseCount === LEASES && leader.store.keyCount === LEASES);
    cluster.until(() => leader.store.leaseCount < LEASES);
    const beganMs = cluster.nowMs;
    let slowestMs = 0;
    while (leader.store.leaseCount > 0) {
      const askedMs = cluster.nowMs;
      assert.equal(leader.put('other', 'x').kind, 'put');
      slowestMs = Math.max(slowestMs, cluster.nowMs - askedMs);
    }
    // The leader expires leases in batches. It can meet this time limit only if it does not wait for a tick between
    // batches.
    assert.ok(cluster.nowMs - beganMs < 500, `${cluster.nowMs - beganMs} ms`);
    assert.ok(slowestMs < 50, `a put took ${slowestMs} ms`);
    assert.equal(leader.store.keyCount, 1);
  });

  it('expired leases do not pile up when clients keep creating short-lived keys at a high rate', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    cluster.network.setLatency(20, 20);
    const update = { computation: undefined, ttlMs: 1 };
    let created = 0;
    const put = () => putOf(`key${++created}`, Buffer.alloc(1), { lease: BigInt(created), update });
    for (let round = 0; round < 30; round++) {
      leader.ask({ kind: 'txn', compares: [], success: Array.from({ length: 600 }, put), failure: [] });
    }
    assert.ok(leader.store.keyCount <= 3_000, `${leader.store.keyCount} of ${created} keys are left`);
  });

  it('expired leases do not cause a busy loop while the CORRUPT alarm blocks their removal', () => {
    const cluster = new VirtualCluster(1);
    const { theLeader: member } = cluster;
    member.grant(LEASE, 2);
    member.ask({ kind: 'alarm', action: 'activate', alarm: 'corrupt', member: 1 });
    cluster.run(4_000);
    const turnsBefore = member.turns;
    cluster.run(1_000);
    assert.ok(member.turns - turnsBefore < 200, `${member.turns - turnsBefore} turns in a second`);
    member.ask({ kind: 'alarm', action: 'deactivate', alarm: 'corrupt', member: 1 });
    cluster.run(100);
    assert.equal(isThere(member), false);
  });
});
