/** Three members with identical settings must create exactly one cluster. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { ProcessCluster } from '@quorate/testkit';
import { ProcessCluster as Cluster, STEADY_ENV } from '@quorate/testkit';
import { expectStatus, shortLivedCommand } from '../common/support.js';

const SETTINGS = { ...STEADY_ENV, QUORATE_BOOTSTRAP_EXPECT: '3', SERVICE_RAFT_LEADER: 'false' };

describe('bootstrap with QUORATE_BOOTSTRAP_EXPECT=3', () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await Cluster.create({ size: 3, command: shortLivedCommand, env: SETTINGS });
  });
  after(async () => {
    await cluster?.stop();
  });

  it('the members wait for each other and then form one cluster', async () => {
    const [first, second, third] = cluster.members;
    first?.start();
    second?.start();
    await first?.waitLog(/waiting for 3 members to bootstrap a cluster/);
    third?.start();
    await cluster.waitReady();
    const clusterIds = new Set([...(await cluster.statuses()).values()].map((status) => status?.clusterId));
    assert.equal(clusterIds.size, 1);
    const write = await cluster.member('node1').call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } });
    expectStatus(write, 201);
  });

  it('a wiped member that restarts before its peers does not form a new cluster', async () => {
    const clusterId = (await cluster.member('node1').status())?.clusterId;
    const member = cluster.member('node1');
    await Promise.all(cluster.members.map((each) => each.kill('SIGKILL')));
    member.wipe();
    member.start();
    await member.waitLog(/waiting for 3 members to bootstrap a cluster/);
    for (const other of cluster.members) if (other !== member) other.start();
    await cluster.waitReady();
    assert.equal((await member.status())?.clusterId, clusterId);
    const read = await member.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
  });

  it('a new cluster is formed after all three initial members are wiped', async () => {
    const founders = [...cluster.members];
    const former = await cluster.addMember({ env: SETTINGS });
    former.start();
    await cluster.waitReady();
    const clusterId = (await former.status())?.clusterId;
    await Promise.all(cluster.members.map((each) => each.kill('SIGKILL')));
    for (const founder of founders) {
      founder.wipe();
      founder.start();
    }
    await cluster.waitReady();
    expectStatus(await cluster.member('node1').call({ method: 'PUT', path: '/key/b', body: { value: 'new' } }), 201);
    former.start();
    await former.waitLog(/refused-by-peer/);
    await Promise.all(founders.map((founder) => founder.kill('SIGKILL')));
    for (const founder of founders) founder.start();
    await Promise.all(founders.map((founder) => founder.waitReady()));
    for (const founder of founders) {
      assert.notEqual((await founder.status())?.clusterId, clusterId);
      const read = await founder.call({ method: 'GET', path: '/key/b' });
      assert.equal(read.kind === 'answer' && read.body, '{ "b" : "new" }');
    }
  });
});
