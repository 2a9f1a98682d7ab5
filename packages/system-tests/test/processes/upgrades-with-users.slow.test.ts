/**
 * Tests a rolling upgrade from release 0.3.0, of a cluster with users, queues and keys that expire, while a client
 * writes.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Client, connect } from '@quorate/client';
import { type ProcessMember, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';
import { VERSIONS } from '@quorate/transport/wire';
import { Programs } from './programs.js';
import { SteadyWriter } from './steady-writer.js';
import { expectStatus } from './support.js';

const ROOT = { user: 'root', password: 'the password of root' };
const ANNA = { user: 'anna', password: 'the password of anna' };

async function versionAt(member: ProcessMember): Promise<number | undefined> {
  const authorization = `Basic ${Buffer.from(`${ROOT.user}:${ROOT.password}`).toString('base64')}`;
  const response = await fetch(`http://${member.address}/cluster/status`, { headers: { authorization } });
  return ((await response.json()) as { clusterVersion?: number }).clusterVersion;
}

it('a 0.3.0 cluster keeps its users, jobs, expiring keys and writes through a rolling upgrade', async (t) => {
  const programs = new Programs();
  const env = { ...STEADY_ENV, QUORATE_JOIN_TOKEN: 'the-token-of-all-members' };
  const cluster = await programs.cluster(['0.3.0', '0.3.0', '0.3.0'], env);
  const ends: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    await Promise.allSettled(ends.map((end) => end()));
    await cluster.stop();
    programs.remove();
  });
  const [first] = cluster.members as [ProcessMember];
  for (const member of cluster.members) member.start();
  await cluster.waitReady();
  await waitUntil(async () => (await first.status())?.clusterVersion === 3, 'the old release knows users');

  const endpoints = cluster.addresses();
  const anonymous = new Client({ endpoints: [first.address] });
  ends.push(() => anonymous.close());
  await anonymous.auth.addUser(ROOT.user, ROOT.password);
  await anonymous.auth.grantRole('root', 'root');
  await anonymous.auth.addRole('app');
  await anonymous.auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
  await anonymous.auth.addUser(ANNA.user, ANNA.password);
  await anonymous.auth.grantRole('anna', 'app');
  await anonymous.auth.enable();

  const anna = await connect({ endpoints, auth: ANNA });
  ends.push(() => anna.close());
  const jobs = anna.queue<string>('app/jobs');
  await jobs.add('before', { id: 'first' });
  await anna.kv.put('app/lasting', 'kept', { ttlMs: 600_000 });
  const writer = new SteadyWriter(anna.client, 'app/written/');
  ends.push(() => writer.stop());

  for (const member of cluster.members) {
    await writer.goesOn();
    assert.equal(await versionAt(member), 3);
    await anna.kv.put(`app/brief/${member.name}`, 'gone', { ttlMs: 3_000 });
    await jobs.add(member.name);
    await member.kill('SIGTERM');
    programs.use(member, 'present');
    member.start();
    await member.waitReady();
    expectStatus(await member.call({ method: 'GET', path: '/key/app%2Flasting' }), 401);
  }
  for (const member of cluster.members) {
    await waitUntil(async () => (await versionAt(member)) === VERSIONS.highest, `${member.name} has the new version`);
  }
  const checkAs = ({ user, password }: typeof ROOT): Promise<CliResult> =>
    quorate(['check', '-e', first.address], { QUORATE_USER: `${user}:${password}` });
  assert.match((await checkAs(ANNA)).err, /permission denied/);
  assert.match((await checkAs(ROOT)).out, /all 3 members are equal/);
  await writer.goesOn();
  await writer.stop();

  for (const endpoint of endpoints) {
    const client = new Client({ endpoints: [endpoint], auth: ANNA });
    ends.push(() => client.close());
    assert.deepEqual(await writer.missingAt(client), []);
    await assert.rejects(client.kv.put('other', 'x'), /permission denied/);
  }
  await waitUntil(async () => (await anna.kv.range({ prefix: 'app/brief/' })).count === 0, 'the brief keys expire');
  assert.equal((await anna.kv.get('app/lasting'))?.value.toString(), 'kept');
  assert.equal((await jobs.add('again', { id: 'first' })).added, false);
  const worked: string[] = [];
  const done = new AbortController();
  const work = ({ value }: { readonly value: string }): void => {
    if (worked.push(value) === 4) done.abort();
  };
  await jobs.work(work, { signal: done.signal });
  assert.deepEqual(worked.toSorted(), ['before', 'node1', 'node2', 'node3']);
});
