/** Tests replacing, adding and removing the members of one cluster while clients write. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import { memberIdText } from '@quorate/server/common';
import { type ProcessCluster, type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import {
  bringAllBack,
  expectStatus,
  membersOf,
  removeMember,
  startCluster,
  statusOf,
  underLoad,
  writesGoOn,
} from '../common/support.js';

describe('membership changes', () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await startCluster({ size: 3, env: STEADY_ENV });
  });
  after(() => cluster?.stop());
  beforeEach(() => bringAllBack(cluster));

  it('a change that would break quorum is rejected with the same error as in etcd', async () => {
    const leader = await cluster.leader();
    const [lost, left] = cluster.members.filter((member) => member !== leader) as [ProcessMember, ProcessMember];
    await lost.kill('SIGKILL');
    const ID = String((await statusOf(left)).id);
    const unhealthy = 'etcdserver: unhealthy cluster';
    assert.equal(await refusal(leader, 'remove', { ID }), unhealthy);
    assert.equal(await refusal(left, 'remove', { ID }), unhealthy);
    assert.equal(await refusal(leader, 'add', { peerURLs: ['http://127.0.0.1:1'] }), unhealthy);
    assert.equal(await refusal(leader, 'remove', { ID: '4711' }), 'etcdserver: member not found');
  });

  it('a follower that is wiped and immediately restarted rejoins the cluster', async () => {
    await underLoad(cluster, async () => {
      await wipeAndReturn(cluster, await cluster.follower(), () => Promise.resolve());
    });
  });

  it('the member that bootstrapped the cluster can rejoin after its disk is wiped', async () => {
    await underLoad(cluster, async (workload) => {
      await wipeAndReturn(cluster, cluster.member('node1'), () => writesGoOn(cluster, workload));
    });
  });

  it('a /register-follower request sent to a follower adds the new member as a learner', async () => {
    await underLoad(cluster, async (workload) => {
      const follower = await cluster.follower();
      const fourth = await cluster.addMember({ env: { SERVICE_RAFT_JOIN_ADDR: follower.address } });
      const registration = {
        method: 'POST',
        path: '/register-follower',
        body: { follower_id: fourth.name, follower_addr: fourth.peerAddress },
      } as const;
      for (const attempt of ['first', 'again']) {
        const answer = await follower.call(registration);
        assert.deepEqual(answer, { kind: 'answer', status: 200, body: 'registered' }, attempt);
      }
      assert.equal((await membersOf(await cluster.leader())).get(fourth.name)?.voter, false);
      // The cluster survives the loss of one voter even though the new learner is not running. Learners do not count
      // toward the quorum.
      await follower.kill('SIGKILL');
      await writesGoOn(cluster, workload);
      follower.start();
      fourth.start();
      await cluster.waitReady();
      const members = await membersOf(await cluster.leader());
      assert.equal(members.get(fourth.name)?.voter, true);
      assert.equal(members.size, 4);
    });
  });

  it('the cluster keeps working after a dead member is removed', async () => {
    await underLoad(cluster, async (workload) => {
      const dead = await cluster.follower();
      await dead.kill('SIGKILL');
      const leader = await cluster.leader();
      expectStatus(await removeMember(leader, dead.name), 200);
      await writesGoOn(cluster, workload);
      assert.equal((await statusOf(leader)).members.length, 3);
      const since = dead.logPosition;
      dead.start();
      await dead.waitExit();
      assert.match(dead.logLines(since).join('\n'), /removed from the cluster/i);
      cluster.members.splice(cluster.members.indexOf(dead), 1);
    });
  });

  it('the leader can remove itself from the cluster', async () => {
    const leader = await cluster.leader();
    expectStatus(await removeMember(leader, leader.name), 200);
    await leader.waitExit();
    cluster.members.splice(cluster.members.indexOf(leader), 1);
    assert.equal((await membersOf(await cluster.leader())).has(leader.name), false);
  });
});

it('a single-member cluster stays writable after requests to remove its member or add an unreachable voter', async () => {
  const cluster = await startCluster({ size: 1 });
  try {
    const only = await cluster.leader();
    const ID = String((await statusOf(only)).id);
    const expected = 'etcdserver: re-configuration failed due to not enough started members';
    assert.equal(await refusal(only, 'remove', { ID }), expected);
    const call = { method: 'POST' } as const;
    const body = { peerURLs: ['http://127.0.0.1:1'] };
    expectStatus(await only.call({ ...call, path: '/v3/cluster/member/add', body }), 200);
    expectStatus(await only.call({ ...call, path: '/key', body: { key: 'a', value: 'b' } }), 201);
  } finally {
    await cluster.stop();
  }
});

/** Requests a membership change through etcd's API and expects a refusal. Returns the error message. */
async function refusal(via: ProcessMember, path: string, body: unknown): Promise<string> {
  const answer = await via.call({ method: 'POST', path: `/v3/cluster/member/${path}`, body, timeoutMs: 20_000 });
  assert.ok(answer.kind === 'answer' && answer.status !== 200, JSON.stringify(answer));
  return (JSON.parse(answer.body) as { readonly message: string }).message;
}

async function wipeAndReturn(
  cluster: ProcessCluster,
  wiped: ProcessMember,
  meanwhile: () => Promise<void>,
): Promise<void> {
  const before = await statusOf(wiped);
  await wiped.kill('SIGKILL');
  wiped.wipe();
  const leader = await cluster.leader();
  await meanwhile();
  const since = leader.logPosition;
  wiped.start();
  await cluster.waitReady();
  const now = await statusOf(wiped);
  assert.equal(now.clusterId, before.clusterId);
  assert.notEqual(now.id, before.id);
  assert.deepEqual(
    now.members.map((member) => member.name).toSorted(),
    before.members.map((member) => member.name).toSorted(),
  );
  assert.equal(
    now.members.some((member) => member.id === before.id),
    false,
  );
  const line = await leader.waitLog(/member-replaced/, since);
  for (const id of [before.id, now.id]) assert.ok(line.includes(memberIdText(id)), line);
}
