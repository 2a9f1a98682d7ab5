/**
 * Tests what happens when the member that created a cluster loses its data while all members are down. That member
 * waits for those in --join. Without them it creates a second cluster, and must notice when the other members return.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { it } from 'node:test';
import { quorate, unusedAddress } from '@quorate/testkit/servers/command-line';
import { expectStatus, startCluster } from '../common/support.js';

it('a wiped member with --bootstrap serves nothing until its old peers return, and then has their keys', async (t) => {
  const cluster = await startCluster({ size: 3 });
  t.after(() => cluster.stop());
  const [founder, second] = [cluster.member('node1'), cluster.member('node2')];
  expectStatus(await founder.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
  await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
  founder.wipe();

  // The reminder comes after six seconds, which is long after the time limit of a member that only joins.
  founder.start('--service-raft-timeout', '2s');
  await founder.waitLog(new RegExp(`waiting for the members in --join.*no member responds at ${second.address}`));
  expectStatus(await founder.call({ method: 'PUT', path: '/key/b', body: { value: 'x' } }), 503);

  for (const other of cluster.members) if (other !== founder) other.start();
  await cluster.waitReady();
  const read = await founder.call({ method: 'GET', path: '/key/a' });
  assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
});

it('three wiped members of five that expect three wait for the other two', async (t) => {
  const cluster = await startCluster({ size: 5 });
  t.after(() => cluster.stop());
  const [wiped, kept] = [cluster.members.slice(0, 3), cluster.members.slice(3)];
  await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
  const join = cluster.members.map(({ address }) => address).join();
  for (const member of wiped) {
    member.wipe();
    member.start('--bootstrap=false', '--bootstrap-expect', '3', '--join', join);
  }

  const absent = kept.map(({ address }) => address).join(', ');
  for (const member of wiped) {
    await member.waitLog(new RegExp(`waiting for the members in --join.*no member responds at ${absent}`));
    expectStatus(await member.call({ method: 'GET', path: '/readyz' }), 503);
  }

  // A first start of five is the same, until the other two turn out to be empty.
  for (const member of kept) {
    member.wipe();
    member.start();
  }
  await cluster.waitReady();
});

it('a wiped member that bootstrapped beside --join-also stops reporting ready when its old peers return', async () => {
  const cluster = await startCluster({ size: 3 });
  try {
    const founder = cluster.member('node1');
    expectStatus(await founder.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    founder.wipe();
    const envFile = `${founder.dataDirectory}.env`;
    writeFileSync(envFile, readFileSync(envFile, 'utf8').replace('SERVICE_RAFT_JOIN_ADDR', 'QUORATE_JOIN_ALSO'));
    founder.start();
    await founder.waitReady();
    expectStatus(await founder.call({ method: 'GET', path: '/readyz' }), 200);
    for (const other of cluster.members) if (other !== founder) other.start();
    await founder.waitLog(/node1 is a cluster of its own, .* lists it as a member/);
    const probe = await founder.call({ method: 'GET', path: '/readyz' });
    expectStatus(probe, 503);
    assert.match(probe.kind === 'answer' ? probe.body : '', /own_cluster failed/);
    const { out } = await quorate(['status', '-e', founder.address]);
    assert.match(out, /^node1 refuses clients because of a second cluster: node1 is a cluster of its own/m);
    // The bootstrap member's log tells the operator to restart it with an empty data directory. Check that this advice
    // works.
    await founder.kill('SIGTERM');
    founder.wipe();
    founder.start();
    await cluster.waitReady();
    const read = await founder.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
  } finally {
    await cluster.stop();
  }
});

it('a wiped member that formed a new cluster rejects requests while its old peers are contacting it', async () => {
  const cluster = await startCluster({ size: 3 });
  try {
    const founder = cluster.member('node1');
    const others = cluster.members.filter((member) => member !== founder);
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    founder.wipe();
    const envFile = `${founder.dataDirectory}.env`;
    writeFileSync(envFile, readFileSync(envFile, 'utf8').replace(/^SERVICE_RAFT_JOIN_ADDR=.*\n/m, ''));
    founder.start();
    await founder.waitReady();
    for (const other of others) other.start();
    await founder.waitLog(/node1 is a cluster of its own, .* dials its peer address/);
    expectStatus(await founder.call({ method: 'GET', path: '/readyz' }), 503);
    const put = { method: 'PUT', path: '/key/a', body: { value: 'x' } } as const;
    expectStatus(await founder.call(put), 503);
    expectStatus(await founder.call({ method: 'GET', path: '/key/a' }), 503);
    // With a second member, the bootstrap member's cluster would stop giving way.
    const body = { follower_id: 'node4', follower_addr: '127.0.0.1:1' };
    const joined = await founder.call({ method: 'POST', path: '/register-follower', body });
    assert.notEqual(joined.kind === 'answer' && joined.status, 200);
    await Promise.all(others.map((member) => member.kill('SIGKILL')));
    await founder.waitReady();
    expectStatus(await founder.call(put), 201);
  } finally {
    await cluster.stop();
  }
});

it('a wiped member without join addresses does not bootstrap again while its old cluster is running', async (t) => {
  const cluster = await startCluster({ size: 1 });
  t.after(() => cluster.stop());
  const first = cluster.member('node1');
  const others = [await cluster.addMember(), await cluster.addMember()];
  for (const other of others) other.start();
  await cluster.waitReady();
  const put = { method: 'PUT', path: '/key/a', body: { value: 'kept' } } as const;
  expectStatus(await first.call(put), 201);
  assert.match((await quorate(['status', '-e', first.address])).out, /^node1 has no join address/m);
  await first.kill('SIGKILL');
  first.wipe();
  const outdated = `${first.address},${await unusedAddress()}`;
  for (const flags of [[], ['--join-also', outdated]]) {
    first.start(...flags);
    await first.waitLog(/a running cluster dials this peer address.*--join/);
    expectStatus(await first.call(put), 503);
    await first.kill('SIGTERM');
  }
  first.start('--join', others.map(({ address }) => address).join(','));
  await cluster.waitReady();
  expectStatus(await first.call({ method: 'GET', path: '/key/a' }), 200);
});
