/**
 * Tests that removed members bootstrap no second cluster when they return, and that they rejoin only if their removal
 * allows it.
 */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { it } from 'node:test';
import { type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { expectStatus, removeMember, startCluster, statusOf } from '../common/support.js';

/** A removed member may wait for sixty election timeouts before it believes the others. */
const HASTY = 'QUORATE_HEARTBEAT_INTERVAL=20ms\nQUORATE_ELECTION_TIMEOUT=100ms\n';

function configure(member: ProcessMember, lines: string): void {
  appendFileSync(`${member.dataDirectory}.env`, lines);
}

it('[M9] members removed with "?rejoin=true" do not bootstrap a second cluster when they restart', async (t) => {
  const env = { ...STEADY_ENV, QUORATE_BOOTSTRAP_EXPECT: '2', SERVICE_RAFT_LEADER: 'false', QUORATE_REJOIN: 'true' };
  const cluster = await startCluster({ size: 2, env });
  t.after(() => cluster.stop());
  const [first, second] = cluster.members as [ProcessMember, ProcessMember];
  const last = await cluster.addMember();
  last.start();
  await cluster.waitReady();
  const { clusterId } = await statusOf(last);
  for (const founder of [first, second]) {
    expectStatus(await removeMember(last, `${founder.name}?rejoin=true`), 200);
    await founder.waitExit();
    configure(founder, HASTY);
  }
  for (const founder of [first, second]) founder.start();
  for (const founder of [first, second]) await founder.waitLog(/has belonged to a cluster, so it only joins/);
  const asked = await first.call({ method: 'GET', path: '/cluster/status' });
  assert.doesNotMatch(asked.kind === 'answer' ? asked.body : 'no-cluster', /no-cluster/);

  await Promise.all([first.kill(), second.kill()]);
  configure(first, `SERVICE_RAFT_JOIN_ADDR=${first.address},${second.address},${last.address}\n`);
  first.start();
  await first.waitReady();
  const metrics = await first.call({ method: 'GET', path: '/metrics' });
  const lines = metrics.kind === 'answer' ? metrics.body.split('\n') : [];
  assert.ok(lines.includes(`quorate_cluster_info{cluster_id="${clusterId.toString(16)}"} 1`));
  assert.ok(lines.includes('quorate_second_cluster 0'));

  await cluster.waitReady();
  expectStatus(await removeMember(last, `${first.name}?rejoin=perhaps`), 400);
  expectStatus(await removeMember(last, first.name), 200);
  await first.waitExit();
  first.start();
  await first.waitLog(/node1 was removed by an operator/);
  assert.equal((await first.waitExit()).code, 1);
  assert.equal((await statusOf(last)).members.length, 1);
});
