/**
 * Tests users and password logins with etcdctl and the npm package etcd3.
 *
 * To compare the responses with etcd's, run `ETCD=<path of etcd 3.7> node --test
 * packages/server/dist/test/foreign/users.slow.test.js`. The comparison covers every combination of caller and request
 * in servers/permission-table.ts. Older etcd versions lack some permission checks, so CI builds 3.7.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { Client } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { newEtcdTool } from '@quorate/testkit/common/new-etcd';
import { storeOf } from '@quorate/testkit/common/store-of';
import { optionalTool } from '@quorate/testkit/common/tools';
import { PASSWORD, startWithCertificates, startWithPasswords } from '@quorate/testkit/servers/auth-server';
import { type PermissionRow, ROWS } from '@quorate/testkit/servers/permission-table';
import { Etcd3 } from 'etcd3';

function etcdctl(address: string, line: string): string {
  const args = ['--endpoints', address, '--dial-timeout=30s', '--command-timeout=30s', ...line.split(' ')];
  return execFileSync('etcdctl', args, { env: { ...process.env, ETCDCTL_API: '3' }, stdio: 'pipe' }).toString();
}

describe('third-party clients with password authentication', () => {
  let servers: EtcdServers;
  let address = '';

  before(async () => {
    servers = await EtcdServers.start({ command: QUORATE_ETCD, flags: { 'log-level': 'debug' } });
    [address = ''] = servers.endpoints;
  });
  after(() => servers?.stop());

  it('etcdctl can manage users and log in with a password', async (t) => {
    if (!optionalTool(t, 'etcdctl')) return;
    for (const line of ['user add root:r', 'user add anna:a', 'role add worker', 'user grant-role anna worker']) {
      etcdctl(address, line);
    }
    etcdctl(address, 'role grant-permission worker readwrite jobs/ --prefix=true');
    // This command relies on the exact text of an error message. The user root lacks the root role, so the first
    // AuthEnable call fails. etcdctl must recognize the error text, grant the role and try again.
    assert.match(etcdctl(address, 'auth enable'), /Authentication Enabled/u);
    assert.equal(etcdctl(address, '--user anna:a put jobs/1 x'), 'OK\n');
    assert.equal(etcdctl(address, '--user anna:a get jobs/ --prefix'), 'jobs/1\nx\n');
    assert.match(etcdctl(address, '--user anna:a lock jobs/lock echo held'), /held/u);
    assert.throws(() => etcdctl(address, 'put jobs/1 x'), /user name is empty/u);
    assert.throws(() => etcdctl(address, '--user anna:a get other'), /permission denied/u);
    assert.throws(() => etcdctl(address, '--user anna:wrong get jobs/1'), /invalid user ID or password/u);
    etcdctl(address, '--user root:r auth disable');
  });

  it("etcd3 reads, writes and watches within its user's permissions", async () => {
    const client = new Client({ endpoints: [address] });
    const { auth } = client;
    await auth.addUser('boss', PASSWORD);
    await auth.grantRole('boss', 'root');
    for (const name of ['root', 'bert']) if (!(await auth.users()).includes(name)) await auth.addUser(name, PASSWORD);
    await auth.grantRole('root', 'root');
    await auth.addRole('reader');
    await auth.grantPermission('reader', 'readwrite', { prefix: 'a/' });
    await auth.grantRole('bert', 'reader');
    await auth.enable();
    const bert = new Etcd3({ hosts: address, auth: { username: 'bert', password: PASSWORD } });
    const boss = new Client({ endpoints: [address], auth: { user: 'boss', password: PASSWORD } });
    try {
      await bert.put('a/1').value('one');
      assert.equal(await bert.get('a/1').string(), 'one');
      await assert.rejects(Promise.resolve(bert.put('b').value('x')), /permission denied/u);
      const watcher = await bert.watch().prefix('a/').create();
      const seen = new Promise((resolve) => watcher.once('put', ({ value }) => resolve(value.toString())));
      await storeOf(boss).kv.put('a/2', 'two');
      assert.equal(await seen, 'two');
      // Cancel the watcher, or etcd3 keeps trying to reconnect after the server stops.
      await watcher.cancel();
      await boss.auth.disable();
    } finally {
      bert.close();
      await Promise.all([client.close(), boss.close()]);
    }
  });

  it('GHSA-528j-9r78-wffx: the data directory contains user names, but no plaintext passwords', () => {
    const stored = readdirSync(servers.folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => readFileSync(path.join(entry.parentPath, entry.name)));
    assert.deepEqual(
      ['bert', PASSWORD].map((text) => stored.some((file) => file.includes(text))),
      [true, false],
    );
  });

  it('CVE-2021-28235: the debug log contains no passwords', () => {
    const log = servers.member(0).logText(100_000);
    assert.deepEqual([log.includes(address), log.includes(PASSWORD)], [true, false]);
  });
});

function isKnownDifference({ method }: PermissionRow, ours: string, etcds: string): boolean {
  // etcd ends a refused Observe stream without an error.
  if (method.name === 'Observe') return etcds === 'no response' && ours.includes('etcdserver: ');
  // etcd's lock and election services report this error as UNKNOWN instead of UNAUTHENTICATED.
  if (etcds === 'UNKNOWN etcdserver: invalid auth token') {
    return ours === 'UNAUTHENTICATED etcdserver: invalid auth token';
  }
  // etcd accepts an outdated JWT for lease, member list, status and alarm calls.
  return /^(?:Lease|MemberList|Status|Alarm)/u.test(method.name) && ours.endsWith('revision of auth store is old');
}

for (const [name, start] of [
  ['tokens', startWithPasswords],
  ['certificates and JWTs', startWithCertificates],
] as const) {
  it(`Quorate makes the same access decisions as etcd 3.7 for clients that use ${name}`, async (t) => {
    const etcd = newEtcdTool(t, 'etcd');
    if (etcd === undefined) return;
    const [ours, theirs] = [await start(t, QUORATE_ETCD), await start(t, [etcd])];
    assert.equal(ours.revision, theirs.revision);
    const differences: string[] = [];
    for (const row of ROWS.filter(({ isOurs }) => !isOurs)) {
      for (const [caller, clients] of ours.callers) {
        const [found, expected = ''] = await Promise.all([clients.grpc(row), theirs.callers.get(caller)?.grpc(row)]);
        if (found === expected || isKnownDifference(row, found, expected)) continue;
        differences.push(`${row.name ?? row.method.name} by ${caller}: ${found}; etcd: ${expected}`);
      }
    }
    assert.deepEqual(differences, []);
  });
}
